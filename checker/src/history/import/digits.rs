//! Numbers as people and spreadsheets write them: with a decimal comma, or with separators between thousands.

/// Separators of thousands that are never a decimal mark.
const SPACES: [char; 6] = [' ', '\u{a0}', '\u{202f}', '\'', '’', '_'];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Digits<'a> {
    text: &'a str,
    pub(super) marks: Marks,
}

/// The commas and points in a number.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Marks {
    None,
    /// As in `0,5`.
    Decimal(char),
    /// As in `1,050,000`, and in `1,050.5`. The other character is then the decimal mark.
    Thousands(char),
    /// As in `1,050`, which has both readings.
    Either(char),
}

pub(super) fn other(mark: char) -> char {
    if mark == ',' { '.' } else { ',' }
}

impl<'a> Digits<'a> {
    /// Returns `None` if the text is no number in any reading.
    pub(super) fn new(text: &'a str) -> Option<Digits<'a>> {
        let unsigned = text.strip_prefix('-').unwrap_or(text);
        let is_digits = |part: &str| !part.is_empty() && part.bytes().all(|byte| byte.is_ascii_digit());
        // India groups by two before the last three digits.
        let is_grouped = |whole: &str, marks: &[char]| {
            let mut groups = whole.split(marks);
            let (first, last) = (groups.next().unwrap_or_default(), groups.next_back());
            whole.split(marks).all(is_digits)
                && last.is_some_and(|last| last.len() == 3 && first.len() <= 3 && !first.starts_with('0'))
                && groups.all(|group| matches!(group.len(), 2 | 3))
        };
        let is_whole = |whole: &str| is_digits(whole) || is_grouped(whole, &SPACES);
        let Some(at) = unsigned.rfind([',', '.']) else {
            return is_whole(unsigned).then_some(Digits { text, marks: Marks::None });
        };
        let whole = &unsigned[..at];
        let mark = char::from(unsigned.as_bytes()[at]);
        let parts = &unsigned[at + 1..];
        let marks = match (is_grouped(unsigned, &[mark]), is_digits(parts) && is_whole(whole)) {
            (true, true) => Marks::Either(mark),
            (true, false) => Marks::Thousands(mark),
            (false, true) => Marks::Decimal(mark),
            (false, false) if is_digits(parts) && is_grouped(whole, &[other(mark)]) => {
                Marks::Thousands(other(mark))
            }
            (false, false) => return None,
        };
        Some(Digits { text, marks })
    }

    /// Returns the decimal mark of the usual reading, in which `1,050` is less than 2.
    pub(super) fn decimal_mark(self) -> char {
        match self.marks {
            Marks::None => '.',
            Marks::Decimal(mark) | Marks::Either(mark) => mark,
            Marks::Thousands(mark) => other(mark),
        }
    }

    pub(super) fn allows(self, decimal: char) -> bool {
        matches!(self.marks, Marks::None | Marks::Either(_)) || self.decimal_mark() == decimal
    }

    /// Returns the number as programs write it.
    pub(super) fn plain(self, decimal: char) -> String {
        let kept =
            self.text.chars().filter(|letter| letter.is_ascii_digit() || [decimal, '-'].contains(letter));
        kept.map(|letter| if letter == decimal { '.' } else { letter }).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn marks_have_one_reading_or_two() {
        for (text, marks, plain) in [
            ("950", Marks::None, "950"),
            ("1 050", Marks::None, "1050"),
            ("-1'050.5", Marks::Decimal('.'), "-1050.5"),
            ("0,950", Marks::Decimal(','), "0.950"),
            ("1050,000", Marks::Decimal(','), "1050.000"),
            ("1,05", Marks::Decimal(','), "1.05"),
            ("1,050", Marks::Either(','), "1.050"),
            ("1.050.000", Marks::Thousands('.'), "1050000"),
            ("10,50,000", Marks::Thousands(','), "1050000"),
            ("1.050,250", Marks::Thousands('.'), "1050.250"),
        ] {
            let digits = Digits::new(text).expect(text);
            assert_eq!((digits.marks, &*digits.plain(digits.decimal_mark())), (marks, plain), "{text}");
        }
        for text in ["", "-", ",", "1,", "01.05.2024", "12 30", "1,2,3", "1.0,5", "x"] {
            assert_eq!(Digits::new(text), None, "{text}");
        }
    }
}
