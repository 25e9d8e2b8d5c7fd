//! Reads a YAML file within limits on size, nesting and the expansion of aliases.

use serde::de::{
    DeserializeSeed, Deserializer, EnumAccess, Error, MapAccess, SeqAccess, VariantAccess as _, Visitor,
};
use serde_yaml_ng::Value;
use std::cell::Cell;
use std::fmt;
use std::fs::File;
use std::io::Read as _;
use std::path::Path;

/// Maximum size of a file in bytes. etcd's sample with all its comments has 5 kB.
const FILE_BYTES_MAX: usize = 256 << 10;
/// Maximum number of `[` and `{`. The parser's time grows with the square of their nesting depth, and it checks that
/// depth only afterwards.
const BRACKETS_MAX: usize = 500;
/// Maximum nesting depth of values. Settings need three levels.
const DEPTH_MAX: usize = 32;
/// Maximum size in bytes of the values after aliases are replaced.
const EXPANDED_BYTES_MAX: usize = 4 << 20;

/// Reads the document in a file.
///
/// # Errors
/// The mistake and its position, or the limit that the file exceeds.
pub(super) fn read(path: &Path) -> Result<Value, String> {
    let mut bytes = Vec::new();
    let read = File::open(path).and_then(|file| file.take(FILE_BYTES_MAX as u64 + 1).read_to_end(&mut bytes));
    if read.map_err(|error| error.to_string())? > FILE_BYTES_MAX {
        return Err(format!("it is larger than {} KiB; name the configuration file", FILE_BYTES_MAX >> 10));
    }
    parse(&bytes)
}

pub(super) fn parse(text: &[u8]) -> Result<Value, String> {
    if text.iter().filter(|byte| b"[{".contains(byte)).count() > BRACKETS_MAX {
        return Err(format!(
            "it has more than {BRACKETS_MAX} opening brackets; write lists and groups as lines"
        ));
    }
    let walk = Walk { depth: 0, bytes: &Cell::new(0) };
    let checked = walk.deserialize(serde_yaml_ng::Deserializer::from_slice(text));
    checked.and_then(|()| serde_yaml_ng::from_slice(text)).map_err(|error| error.to_string())
}

/// Visits a value without building it, and fails at the limits.
#[derive(Clone, Copy)]
struct Walk<'a> {
    depth: usize,
    /// Memory that the values visited so far would take.
    bytes: &'a Cell<usize>,
}

impl Walk<'_> {
    fn count<E: Error>(self, bytes: usize) -> Result<(), E> {
        self.bytes.set(self.bytes.get() + bytes);
        if self.bytes.get() > EXPANDED_BYTES_MAX {
            let mib = EXPANDED_BYTES_MAX >> 20;
            return Err(E::custom(format!(
                "the values and their aliases take more than {mib} MiB; remove some"
            )));
        }
        Ok(())
    }
}

impl<'de> DeserializeSeed<'de> for Walk<'_> {
    type Value = ();

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<(), D::Error> {
        if self.depth == DEPTH_MAX {
            return Err(D::Error::custom(format!(
                "values are nested more than {DEPTH_MAX} deep; settings are flat"
            )));
        }
        self.count(size_of::<Value>())?;
        deserializer.deserialize_any(Walk { depth: self.depth + 1, ..self })
    }
}

/// Methods of [`Visitor`] for values without further memory.
macro_rules! scalars {
    ($($method:ident($($kind:ty)?)),*) => {
        $(fn $method<E: Error>(self $(, _: $kind)?) -> Result<(), E> {
            Ok(())
        })*
    };
}

impl<'de> Visitor<'de> for Walk<'_> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("any value")
    }

    scalars!(visit_unit(), visit_none(), visit_bool(bool), visit_i64(i64), visit_u64(u64), visit_f64(f64));

    fn visit_str<E: Error>(self, text: &str) -> Result<(), E> {
        self.count(text.len())
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<(), A::Error> {
        while items.next_element_seed(self)?.is_some() {}
        Ok(())
    }

    fn visit_map<A: MapAccess<'de>>(self, mut fields: A) -> Result<(), A::Error> {
        while fields.next_entry_seed(self, self)?.is_some() {}
        Ok(())
    }

    /// A value with a tag.
    fn visit_enum<A: EnumAccess<'de>>(self, tagged: A) -> Result<(), A::Error> {
        tagged.variant_seed(self)?.1.newtype_variant_seed(self)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn aliases_and_tags_within_the_limits_are_read() {
        let value = parse(b"a: &urls [x, 1, 1.5, ~, true]\nb: *urls\nc: !tag {d: -1}").expect("a document");
        assert_eq!((&value["b"], &value["b"][0]), (&value["a"], &Value::from("x")));
    }

    #[test]
    fn documents_beyond_a_limit_are_refused() {
        let doubled = (1..40).map(|n| format!("a{n}: &a{n} [*a{0}, *a{0}]\n", n - 1)).collect::<String>();
        for (text, want) in [
            (format!("a: {}", "[".repeat(100_000)), "opening brackets"),
            (format!("a: {}{}", "[".repeat(40), "]".repeat(40)), "nested more than 32 deep"),
            (format!("a:\n {}x", "- ".repeat(20_000)), "nested more than 32 deep"),
            ("a: &a [*a]".into(), "nested more than 32 deep"),
            (format!("a0: &a0 {}\n{doubled}", "x".repeat(1000)), "more than 4 MiB"),
            (format!("a: &a {}\nb: [{}]", "x".repeat(50_000), "*a,".repeat(100)), "more than 4 MiB"),
        ] {
            let error = parse(text.as_bytes()).expect_err(want);
            assert!(error.contains(want), "{error}");
        }
        let error = read(Path::new("/dev/zero")).expect_err("it has no end");
        assert!(error.contains("larger than 256 KiB"), "{error}");
    }
}
