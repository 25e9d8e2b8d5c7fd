//! The macro that marks a planted bug.

/// One planted bug, on one line. It acts if the `Mutation` is set in the node's configuration and the
/// condition holds. Without the feature `plant` the line is not compiled.
///
/// ```text
/// planted!(node, CommitsOldTerm => return true);             a wrong statement
/// planted!(node, ReadTooEarly => let early = false);         a wrong value for a variable
/// planted!(node, NoFirstEntry if is_empty => return leader); either of them, under a condition
/// planted!(node => return);                                  a statement for every bug
/// ```
macro_rules! planted {
    (@ $acts:expr => let $variable:ident = $wrong:expr) => {
        #[cfg(feature = "plant")]
        let $variable = if $acts { $wrong } else { $variable };
    };
    (@ $acts:expr => $wrong:expr) => {
        #[cfg(feature = "plant")]
        if $acts {
            $wrong;
        }
    };
    ($node:expr => $wrong:expr) => {
        planted!(@ $node.config.mutation.is_some() => $wrong)
    };
    ($node:expr, $bug:ident $(if $when:expr)? => $($wrong:tt)+) => {
        planted!(@ $node.config.mutation == Some(crate::Mutation::$bug) $(&& $when)? => $($wrong)+)
    };
}
