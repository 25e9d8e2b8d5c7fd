//! The macro that marks a planted bug.

/// One planted bug, on one line. It acts if its `Plant` is chosen and the condition holds. Without the feature `plant`
/// the line is not compiled. Exported only for `assay-server`.
///
/// ```text
/// planted!(PromotionIgnored => return Ok(()));          a wrong statement
/// planted!(PairHidesLease => let lease = 0);            a wrong value for a variable
/// planted!(GapBetweenPages if more => next += 1);       either of them, under a condition
/// planted!(self, SortIgnored => let order = by_key);    asks `self.planted(..)`, not the thread and the process
/// if !planted!(ImageNotFlushed) { file.sync()?; }       a step is skipped; `false` without the feature
/// ```
#[macro_export]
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
    ($bug:ident) => {{
        let acts = false;
        $crate::planted!($bug => let acts = true);
        acts
    }};
    ($bug:ident $(if $when:expr)? => $($wrong:tt)+) => {
        $crate::planted!(@ $crate::plant::is($crate::plant::Plant::$bug) $(&& $when)? => $($wrong)+)
    };
    ($owner:expr, $bug:ident $(if $when:expr)? => $($wrong:tt)+) => {
        $crate::planted!(@ $owner.planted($crate::plant::Plant::$bug) $(&& $when)? => $($wrong)+)
    };
}
