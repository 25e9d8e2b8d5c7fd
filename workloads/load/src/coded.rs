//! Serde's `with` modules for the fields of loads and measurements that travel between processes.

/// A histogram of times, in HdrHistogram's format V2 as base64.
pub(super) mod histogram {
    use crate::interval::{DIGITS, LATENCY_NS_MAX};
    use base64::Engine;
    use base64::engine::general_purpose::STANDARD;
    use hdrhistogram::Histogram;
    use hdrhistogram::serialization::{self, Serializer as _, V2Serializer};
    use serde::{Deserialize, Deserializer, Serializer, de, ser};

    pub(crate) fn serialize<S: Serializer>(histogram: &Histogram<u64>, to: S) -> Result<S::Ok, S::Error> {
        let mut bytes = Vec::new();
        V2Serializer::new().serialize(histogram, &mut bytes).map_err(ser::Error::custom)?;
        to.serialize_str(&STANDARD.encode(bytes))
    }

    pub(crate) fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<Histogram<u64>, D::Error> {
        let bytes = STANDARD.decode(String::deserialize(from)?).map_err(de::Error::custom)?;
        let read: Histogram<u64> =
            serialization::Deserializer::new().deserialize(&mut &bytes[..]).map_err(de::Error::custom)?;
        // Only histograms with equal bounds can be added without an error.
        match (read.low(), read.high(), read.sigfig()) {
            (1, LATENCY_NS_MAX, DIGITS) => Ok(read),
            bounds => Err(de::Error::custom(format!("a histogram has the bounds {bounds:?}"))),
        }
    }
}

/// The content of an `Arc`.
pub(super) mod shared {
    use serde::{Deserialize, Deserializer, Serialize, Serializer};
    use std::sync::Arc;

    pub(crate) fn serialize<T: Serialize, S: Serializer>(value: &Arc<T>, to: S) -> Result<S::Ok, S::Error> {
        T::serialize(value, to)
    }

    pub(crate) fn deserialize<'de, T: Deserialize<'de>, D: Deserializer<'de>>(
        from: D,
    ) -> Result<Arc<T>, D::Error> {
        T::deserialize(from).map(Arc::new)
    }
}

/// Counts of failures as a list of pairs, because keys in JSON must be strings.
pub(super) mod failures {
    use crate::http2::Failure;
    use serde::{Deserialize, Deserializer, Serializer};
    use std::collections::BTreeMap;

    pub(crate) fn serialize<S: Serializer>(
        counts: &BTreeMap<Failure, u64>,
        to: S,
    ) -> Result<S::Ok, S::Error> {
        to.collect_seq(counts)
    }

    pub(crate) fn deserialize<'de, D: Deserializer<'de>>(
        from: D,
    ) -> Result<BTreeMap<Failure, u64>, D::Error> {
        Vec::<(Failure, u64)>::deserialize(from).map(BTreeMap::from_iter)
    }
}
