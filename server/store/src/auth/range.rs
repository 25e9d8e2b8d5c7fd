//! Checks whether permissions cover a range of keys.

use crate::proto::etcdserverpb::Permission;
use crate::proto::etcdserverpb::permission::Type;

/// The keys from `start` to `end` (exclusive), or to the last key if `end` is `None`.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Span<'a> {
    start: &'a [u8],
    end: Option<&'a [u8]>,
}

/// The span of a key and a range end from a request or permission. A single key ends directly after itself; `buffer`
/// holds that end.
fn span<'a>(key: &'a [u8], range_end: &'a [u8], buffer: &'a mut Vec<u8>) -> Span<'a> {
    match range_end {
        [] => {
            buffer.extend_from_slice(key);
            buffer.push(0);
            Span { start: key, end: Some(buffer) }
        }
        [0] => Span { start: key, end: None },
        end => Span { start: key, end: Some(end) },
    }
}

/// Whether a permission's range is valid: it has a key, and its end follows the key.
pub(super) fn is_valid(key: &[u8], range_end: &[u8]) -> bool {
    !key.is_empty() && (range_end.is_empty() || range_end == [0] || key < range_end)
}

/// Whether the read or write permissions together cover a range.
pub(super) fn covers<'a>(
    permissions: impl Iterator<Item = &'a Permission>,
    write: bool,
    key: &[u8],
    range_end: &[u8],
) -> bool {
    let mut buffer = Vec::new();
    let wanted = span(key, range_end, &mut buffer);
    // An empty range needs permission for its first key; otherwise the response could reveal information.
    let mut buffer = Vec::new();
    let wanted = match wanted.end {
        Some(end) if end <= wanted.start => span(key, &[], &mut buffer),
        _ => wanted,
    };
    let kind = if write { Type::Write } else { Type::Read };
    let permits = |permission: &&Permission| {
        permission.perm_type == i32::from(kind) || permission.perm_type == i32::from(Type::Readwrite)
    };
    let permissions: Vec<&Permission> = permissions.filter(permits).collect();
    let mut buffers = vec![Vec::new(); permissions.len()];
    let mut spans: Vec<Span<'_>> = permissions
        .iter()
        .zip(&mut buffers)
        .map(|(permission, buffer)| span(&permission.key, &permission.range_end, buffer))
        .collect();
    spans.sort_by_key(|span| span.start);
    // All keys before `covered` are permitted.
    let mut covered = wanted.start;
    for span in spans {
        if span.start > covered {
            return false;
        }
        match (span.end, wanted.end) {
            (None, _) => return true,
            (Some(end), Some(wanted)) if end >= wanted => return true,
            (Some(end), _) if end > covered => covered = end,
            (Some(_), _) => {}
        }
    }
    false
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn adjacent_permissions_cover_a_joint_range() {
        let permission = |kind: Type, key: &str, end: &str| Permission {
            perm_type: kind.into(),
            key: key.to_string().into(),
            range_end: end.to_string().into(),
        };
        let permissions = [
            permission(Type::Read, "m", "p"),
            permission(Type::Readwrite, "c", "f"),
            permission(Type::Read, "f", "h"),
            permission(Type::Read, "x", ""),
            permission(Type::Write, "z", "\0"),
        ];
        for (write, key, end, want) in [
            (false, "c", "", true),
            (true, "c", "", true),
            (true, "f", "", false),
            (false, "c", "h", true),
            (true, "c", "f", true),
            (true, "c", "g", false),
            (false, "c", "i", false),
            (false, "b", "d", false),
            (false, "g", "n", false),
            (false, "x", "", true),
            (false, "x", "x\0", true),
            (false, "x", "x\0\0", false),
            (false, "x", "\0", false),
            (true, "z", "\0", true),
            (true, "zz", "", true),
            (false, "z", "", false),
            (false, "d", "a", true),
            (false, "i", "a", false),
        ] {
            let covered = covers(permissions.iter(), write, key.as_bytes(), end.as_bytes());
            assert_eq!(covered, want, "write {write}, {key:?} to {end:?}");
        }
        assert!(!covers([].iter(), false, b"a", b""));
    }

    #[test]
    fn single_key_is_a_range() {
        for (key, end, want) in [
            ("", "", false),
            ("", "a", false),
            ("a", "", true),
            ("a", "b", true),
            ("b", "a", false),
            ("b", "\0", true),
        ] {
            assert_eq!(is_valid(key.as_bytes(), end.as_bytes()), want, "{key:?} to {end:?}");
        }
    }
}
