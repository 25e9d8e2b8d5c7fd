//! The order in which the lines of a result give way when the screen is full.

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Priority {
    /// Is never left out or cut.
    Always,
    High,
    Low,
    /// The events before a wrong answer. The earliest are left out first.
    Story,
    /// Gives way to the end of a story.
    Detail,
    /// A line on the way of a value, with its rank. The highest rank is left out first, after all details.
    Way(usize),
    /// Is shown only with `--verbose`.
    Verbose,
    /// Stands for the lines that only `--verbose` shows.
    Ellipsis,
}
