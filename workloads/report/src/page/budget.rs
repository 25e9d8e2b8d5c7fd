//! Size limits for the parts of a page.

/// Operations in the timeline, all workloads together.
pub(super) const OPERATIONS_MAX: usize = 120_000;
/// Total size of the operations' texts, in bytes of JSON.
pub(super) const TEXTS_BYTES: usize = 2_400_000;
/// Maximum length of an operation's text, in characters. Longer ones are cut.
pub(super) const TEXT_CHARS: usize = 100;
/// Total size of all log lines, in bytes of JSON.
pub(super) const LOGS_BYTES: usize = 900_000;
/// Maximum length of a log line, in characters. Longer ones are cut.
pub(super) const LOG_LINE_CHARS: usize = 300;
/// Size of the end of each node's log that is visible without a script, in bytes.
pub(super) const LOG_TAIL_BYTES: usize = 8 * 1024;
/// Total size of embedded witness drawings, in bytes of HTML. Further drawings are linked.
pub(super) const DRAWINGS_BYTES: usize = 1_000_000;
/// Anomalies shown in full. Further ones are only listed.
pub(super) const ANOMALIES_MAX: usize = 20;
/// Anomalies that are shown with the events around them.
pub(super) const CAUSES_MAX: usize = 6;
/// Maximum length of a witness as text, in characters.
pub(super) const WITNESS_CHARS: usize = 8_000;
/// Faults in the table and in the timeline.
pub(super) const FAULTS_MAX: usize = 1000;

/// Changes of role per node in the timeline.
pub(super) const ROLES_MAX: usize = 500;

pub(super) fn json_bytes(text: &str) -> usize {
    let more = |byte: u8| match byte {
        b'"' | b'\\' => 1,
        b'<' | 0..=0x1f => 5,
        _ => 0,
    };
    text.len() + 3 + text.bytes().map(more).sum::<usize>()
}

/// Like `cut`, for a text whose end matters too: a remedy, the last words of a log, or the newest entry of a message.
pub(crate) fn without_middle(text: &str, chars_max: usize) -> String {
    let chars: Vec<char> = text.chars().collect();
    if chars.len() <= chars_max {
        return text.to_owned();
    }
    let at_end = chars_max / 2;
    chars[..chars_max - at_end].iter().chain(&['…']).chain(&chars[chars.len() - at_end..]).collect()
}

/// Divides `max` among several requests. Requests below an equal share are met in full, and the others share the rest
/// evenly.
pub(super) fn shares(wanted: &[usize], max: usize) -> Vec<usize> {
    let mut order: Vec<usize> = (0..wanted.len()).collect();
    order.sort_by_key(|index| wanted[*index]);
    let (mut shares, mut left) = (vec![0; wanted.len()], max);
    for (n, index) in order.into_iter().enumerate() {
        shares[index] = wanted[index].min(left / (wanted.len() - n));
        left -= shares[index];
    }
    shares
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shares_meet_small_requests_first() {
        assert_eq!(shares(&[10, 100, 20], 200), [10, 100, 20]);
        assert_eq!(shares(&[10, 100, 200], 90), [10, 40, 40]);
        assert_eq!(shares(&[], 90), Vec::<usize>::new());
    }

    #[test]
    fn bytes_are_those_of_the_json() {
        for text in ["plain", "a\"b\\", "ü€", "x<y"] {
            let json = serde_json::to_string(text).unwrap().replace('<', "\\u003c");
            assert_eq!(json_bytes(text), json.len() + 1, "{text}");
        }
    }
}
