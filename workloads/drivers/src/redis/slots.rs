//! Which primary of Redis Cluster has a key. Source: the cluster specification, "Key distribution model".

use super::resp::{Reply, unexpected};
use crate::error::Error;
use crate::settings::{Address, Settings};
use std::ops::RangeInclusive;

const SLOTS: u16 = 16384;

/// CRC-16/XMODEM of each byte.
const CRC_TABLE: [u16; 256] = {
    let mut table = [0; 256];
    let mut byte = 0;
    while byte < 256 {
        let mut crc = (byte as u16) << 8;
        let mut bit = 0;
        while bit < 8 {
            crc = if crc & 0x8000 == 0 { crc << 1 } else { (crc << 1) ^ 0x1021 };
            bit += 1;
        }
        table[byte] = crc;
        byte += 1;
    }
    table
};

fn slot_of(key: &[u8]) -> u16 {
    let tag = key.iter().position(|byte| *byte == b'{').and_then(|open| {
        let rest = &key[open + 1..];
        Some(&rest[..rest.iter().position(|byte| *byte == b'}')?]).filter(|tag| !tag.is_empty())
    });
    let add = |crc: u16, byte: &u8| (crc << 8) ^ CRC_TABLE[usize::from((crc >> 8) as u8 ^ byte)];
    tag.unwrap_or(key).iter().fold(0, add) % SLOTS
}

#[derive(Debug, Default)]
pub(super) struct SlotMap {
    pub(super) primaries: Vec<Address>,
    /// In order, each with the index of its primary.
    ranges: Vec<(RangeInclusive<i64>, usize)>,
}

impl SlotMap {
    /// Reads the answer of `asked` to `CLUSTER SLOTS`.
    pub(super) fn read(reply: &Reply<'_>, asked: &Address, settings: &Settings) -> Result<SlotMap, Error> {
        let mut map = SlotMap::default();
        for range in reply.list()? {
            let primary = range.at(2)?;
            let port = u16::try_from(primary.at(1)?.integer()?).map_err(|_| unexpected())?;
            // A server that does not know its address leaves it out.
            let host = primary.at(0)?.text().ok().filter(|host| !host.is_empty());
            let address = settings.announced(host.unwrap_or(&asked.host), port);
            let index = map.primaries.iter().position(|known| *known == address).unwrap_or_else(|| {
                map.primaries.push(address);
                map.primaries.len() - 1
            });
            map.ranges.push((range.at(0)?.integer()?..=range.at(1)?.integer()?, index));
        }
        map.ranges.sort_by_key(|(range, _)| *range.start());
        if map.primaries.is_empty() {
            return Err(Error::unavailable(
                "the cluster has no slots; `redis-cli --cluster create` forms it",
            )
            .at(asked));
        }
        Ok(map)
    }

    pub(super) fn primary_of(&self, key: &[u8]) -> Result<usize, Error> {
        let slot = i64::from(slot_of(key));
        let found = self.ranges.get(self.ranges.partition_point(|(range, _)| *range.end() < slot));
        let found = found.filter(|(range, _)| range.contains(&slot));
        found
            .map(|(_, primary)| *primary)
            .ok_or_else(|| Error::unavailable(format!("no primary has slot {slot}")))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn slots_follow_the_specification() {
        assert_eq!(slot_of(b"123456789"), 0x31C3);
        assert_eq!(slot_of(b"{user1000}.following"), slot_of(b"user1000"));
        assert_eq!(slot_of(b"foo{{bar}}zap"), slot_of(b"{bar"));
        assert_ne!(slot_of(b"foo{}{bar}"), slot_of(b"bar"));
    }
}
