//! HPACK header compression: a complete decoder, and an encoder that puts repeated headers into the dynamic table.
//! Source: RFC 7541.

use super::huffman::Huffman;
use std::collections::VecDeque;

/// Initial size of each side's dynamic table, in bytes as counted by section 4.1.
pub(crate) const TABLE_BYTES_DEFAULT: usize = 4096;
/// Overhead of a table entry beside its name and value, in bytes.
const ENTRY_BYTES: usize = 32;

/// The static table; its indexes begin at 1. Source: RFC 7541, appendix A.
#[rustfmt::skip]
const STATIC: [(&str, &str); 61] = [
    (":authority", ""), (":method", "GET"), (":method", "POST"), (":path", "/"), (":path", "/index.html"),
    (":scheme", "http"), (":scheme", "https"), (":status", "200"), (":status", "204"), (":status", "206"),
    (":status", "304"), (":status", "400"), (":status", "404"), (":status", "500"), ("accept-charset", ""),
    ("accept-encoding", "gzip, deflate"), ("accept-language", ""), ("accept-ranges", ""), ("accept", ""),
    ("access-control-allow-origin", ""), ("age", ""), ("allow", ""), ("authorization", ""), ("cache-control", ""),
    ("content-disposition", ""), ("content-encoding", ""), ("content-language", ""), ("content-length", ""),
    ("content-location", ""), ("content-range", ""), ("content-type", ""), ("cookie", ""), ("date", ""), ("etag", ""),
    ("expect", ""), ("expires", ""), ("from", ""), ("host", ""), ("if-match", ""), ("if-modified-since", ""),
    ("if-none-match", ""), ("if-range", ""), ("if-unmodified-since", ""), ("last-modified", ""), ("link", ""),
    ("location", ""), ("max-forwards", ""), ("proxy-authenticate", ""), ("proxy-authorization", ""), ("range", ""),
    ("referer", ""), ("refresh", ""), ("retry-after", ""), ("server", ""), ("set-cookie", ""),
    ("strict-transport-security", ""), ("transfer-encoding", ""), ("user-agent", ""), ("vary", ""), ("via", ""),
    ("www-authenticate", ""),
];

/// A malformed header block: a connection error.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Malformed;

/// A name and its value.
type Entry = (Vec<u8>, Vec<u8>);

/// Decodes header blocks, which must be passed in the order of their arrival.
#[derive(Debug)]
pub struct Decoder {
    huffman: Huffman,
    /// Newest first.
    table: VecDeque<Entry>,
    table_bytes: usize,
    table_bytes_max: usize,
    changes: u64,
    name: Vec<u8>,
    value: Vec<u8>,
}

impl Default for Decoder {
    fn default() -> Decoder {
        Decoder::new()
    }
}

impl Decoder {
    /// Creates a decoder for a peer that was not told of any table size other than the default one.
    pub fn new() -> Decoder {
        Decoder {
            huffman: Huffman::new(),
            table: VecDeque::new(),
            table_bytes: 0,
            table_bytes_max: TABLE_BYTES_DEFAULT,
            changes: 0,
            name: Vec::new(),
            value: Vec::new(),
        }
    }

    /// Changes whenever the dynamic table changes. While it is the same, equal blocks decode to equal headers.
    pub fn changes(&self) -> u64 {
        self.changes
    }

    /// Decodes a whole block and calls `header` with each name and value.
    ///
    /// # Errors
    /// [`Malformed`].
    pub fn decode(&mut self, block: &[u8], mut header: impl FnMut(&[u8], &[u8])) -> Result<(), Malformed> {
        let mut rest = block;
        let mut begun = false;
        while let Some(&first) = rest.first() {
            if first & 0x80 != 0 {
                let index = integer(&mut rest, 7)?;
                let (name, value) = self.entry(index)?;
                header(name, value);
            } else if first & 0xc0 == 0x40 {
                let index = integer(&mut rest, 6)?;
                self.literal(&mut rest, index)?;
                header(&self.name, &self.value);
                self.insert();
            } else if first & 0xe0 == 0x20 {
                // A size update is allowed only before the first header and only up to this side's limit.
                let size = integer(&mut rest, 5)?;
                if begun || size > TABLE_BYTES_DEFAULT {
                    return Err(Malformed);
                }
                self.table_bytes_max = size;
                self.changes += 1;
                self.evict(0);
                continue;
            } else {
                // A literal that must not enter the table. The "never indexed" form concerns only intermediaries.
                let index = integer(&mut rest, 4)?;
                self.literal(&mut rest, index)?;
                header(&self.name, &self.value);
            }
            begun = true;
        }
        Ok(())
    }

    /// Reads a literal header into `name` and `value`; index 0 means that the name is a literal too.
    fn literal(&mut self, rest: &mut &[u8], index: usize) -> Result<(), Malformed> {
        let mut name = std::mem::take(&mut self.name);
        name.clear();
        if index == 0 {
            self.string(rest, &mut name)?;
        } else {
            name.extend_from_slice(self.entry(index)?.0);
        }
        self.name = name;
        let mut value = std::mem::take(&mut self.value);
        value.clear();
        self.string(rest, &mut value)?;
        self.value = value;
        Ok(())
    }

    fn string(&self, rest: &mut &[u8], out: &mut Vec<u8>) -> Result<(), Malformed> {
        let huffman = rest.first().ok_or(Malformed)? & 0x80 != 0;
        let length = integer(rest, 7)?;
        let (coded, after) = rest.split_at_checked(length).ok_or(Malformed)?;
        *rest = after;
        if huffman {
            self.huffman.decode(coded, out).ok_or(Malformed)
        } else {
            out.extend_from_slice(coded);
            Ok(())
        }
    }

    fn entry(&self, index: usize) -> Result<(&[u8], &[u8]), Malformed> {
        let at = index.checked_sub(1).ok_or(Malformed)?;
        if let Some((name, value)) = STATIC.get(at) {
            return Ok((name.as_bytes(), value.as_bytes()));
        }
        let (name, value) = self.table.get(at - STATIC.len()).ok_or(Malformed)?;
        Ok((name, value))
    }

    /// Puts the last literal into the table. An entry larger than the table empties it.
    fn insert(&mut self) {
        let bytes = self.name.len() + self.value.len() + ENTRY_BYTES;
        self.changes += 1;
        self.evict(bytes);
        if bytes <= self.table_bytes_max {
            self.table_bytes += bytes;
            self.table.push_front((self.name.clone(), self.value.clone()));
        }
    }

    /// Evicts the oldest entries until `bytes` more fit.
    fn evict(&mut self, bytes: usize) {
        while self.table_bytes + bytes > self.table_bytes_max {
            let Some((name, value)) = self.table.pop_back() else { return };
            self.table_bytes -= name.len() + value.len() + ENTRY_BYTES;
        }
    }
}

/// Reads an integer that begins in the low `prefix` bits of the first byte. Source: section 5.1.
fn integer(rest: &mut &[u8], prefix: u8) -> Result<usize, Malformed> {
    let (&first, mut after) = rest.split_first().ok_or(Malformed)?;
    let mask = (1u8 << prefix) - 1;
    let mut value = usize::from(first & mask);
    if first & mask == mask {
        for shift in [0, 7, 14, 21] {
            let (&octet, more) = after.split_first().ok_or(Malformed)?;
            after = more;
            value += usize::from(octet & 0x7f) << shift;
            if octet & 0x80 == 0 {
                *rest = after;
                return Ok(value);
            }
        }
        // Larger than any valid size.
        return Err(Malformed);
    }
    *rest = after;
    Ok(value)
}

fn write_integer(out: &mut Vec<u8>, bits: u8, prefix: u8, value: usize) {
    let max = (1usize << prefix) - 1;
    if value < max {
        out.push(bits | u8::try_from(value).unwrap_or(u8::MAX));
        return;
    }
    out.push(bits | u8::try_from(max).unwrap_or(u8::MAX));
    let mut rest = value - max;
    while rest >= 0x80 {
        out.push(u8::try_from(rest & 0x7f).unwrap_or(0) | 0x80);
        rest >>= 7;
    }
    out.push(u8::try_from(rest).unwrap_or(0));
}

fn write_string(out: &mut Vec<u8>, text: &[u8]) {
    write_integer(out, 0, 7, text.len());
    out.extend_from_slice(text);
}

/// Encodes header blocks. A header marked `keep` enters the peer's dynamic table when it is first sent, and takes one
/// byte from then on.
#[derive(Debug)]
pub struct Encoder {
    /// Oldest first. Entries are only added while they fit, so none is ever evicted.
    table: Vec<Entry>,
    table_bytes: usize,
    /// False if the peer's table is smaller than the default; then the table is not used.
    uses_table: bool,
    /// Whether the next block must tell the peer that its table is no longer used.
    size_update_due: bool,
}

impl Default for Encoder {
    fn default() -> Encoder {
        Encoder::new()
    }
}

impl Encoder {
    /// Creates an encoder for a peer that has not announced any table size other than the default one.
    pub fn new() -> Encoder {
        Encoder { table: Vec::new(), table_bytes: 0, uses_table: true, size_update_due: false }
    }

    /// Applies the peer's table size setting. The table is not used if it is smaller than the default.
    pub fn table_size(&mut self, bytes: u32) {
        if self.uses_table && (bytes as usize) < TABLE_BYTES_DEFAULT {
            (self.uses_table, self.size_update_due) = (false, true);
            self.table.clear();
        }
    }

    /// Appends a header block. Returns whether the next block with the same headers will be encoded differently,
    /// because the table changed or a size update had to be sent.
    pub fn encode(&mut self, out: &mut Vec<u8>, headers: &[(&str, &str)]) -> bool {
        let mut changed = self.begin(out);
        for &(name, value) in headers {
            changed |= self.header(out, name.as_bytes(), value.as_bytes(), true);
        }
        changed
    }

    /// Begins a block. Returns whether it had to begin with a table size update.
    pub fn begin(&mut self, out: &mut Vec<u8>) -> bool {
        let size_update_due = std::mem::take(&mut self.size_update_due);
        if size_update_due {
            write_integer(out, 0x20, 5, 0);
        }
        size_update_due
    }

    /// Appends one header to a block. `keep` says that it will be repeated and belongs in the table. Returns whether it
    /// was added to the table.
    pub fn header(&mut self, out: &mut Vec<u8>, name: &[u8], value: &[u8], keep: bool) -> bool {
        let is = |entry: &(&str, &str)| entry.0.as_bytes() == name && entry.1.as_bytes() == value;
        if let Some(at) = STATIC.iter().position(is) {
            write_integer(out, 0x80, 7, at + 1);
            return false;
        }
        if let Some(at) = self.table.iter().rposition(|entry| entry.0 == name && entry.1 == value) {
            write_integer(out, 0x80, 7, STATIC.len() + self.table.len() - at);
            return false;
        }
        let bytes = name.len() + value.len() + ENTRY_BYTES;
        let insert = keep && self.uses_table && self.table_bytes + bytes <= TABLE_BYTES_DEFAULT;
        let (bits, prefix) = if insert { (0x40, 6) } else { (0x00, 4) };
        let name_index = STATIC.iter().position(|entry| entry.0.as_bytes() == name).map_or(0, |at| at + 1);
        write_integer(out, bits, prefix, name_index);
        if name_index == 0 {
            write_string(out, name);
        }
        write_string(out, value);
        if insert {
            self.table.push((name.to_vec(), value.to_vec()));
            self.table_bytes += bytes;
        }
        insert
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn decode(decoder: &mut Decoder, block: &[u8]) -> Result<Vec<(String, String)>, Malformed> {
        let mut headers = Vec::new();
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
        decoder.decode(block, |name, value| headers.push((text(name), text(value))))?;
        Ok(headers)
    }

    fn own(headers: &[(&str, &str)]) -> Vec<(String, String)> {
        headers.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect()
    }

    #[test]
    fn the_request_examples_of_the_rfc_decode() {
        // RFC 7541, appendix C.4: Huffman-coded, three requests on one connection.
        let mut decoder = Decoder::new();
        let first = [
            0x82, 0x86, 0x84, 0x41, 0x8c, 0xf1, 0xe3, 0xc2, 0xe5, 0xf2, 0x3a, 0x6b, 0xa0, 0xab, 0x90, 0xf4,
            0xff,
        ];
        let base =
            [(":method", "GET"), (":scheme", "http"), (":path", "/"), (":authority", "www.example.com")];
        assert_eq!(decode(&mut decoder, &first), Ok(own(&base)));
        let second = [0x82, 0x86, 0x84, 0xbe, 0x58, 0x86, 0xa8, 0xeb, 0x10, 0x64, 0x9c, 0xbf];
        let with_cache = [&base[..], &[("cache-control", "no-cache")]].concat();
        assert_eq!(decode(&mut decoder, &second), Ok(own(&with_cache)));
        assert_eq!(decoder.changes(), 2);
    }

    #[test]
    fn blocks_that_break_the_rules_are_refused() {
        for block in [
            &[0x80][..],                        // index 0
            &[0xbe],                            // nothing there
            &[0x3f, 0xe2, 0x1f],                // a table of 4097
            &[0x82, 0x20],                      // a size behind a header
            &[0x40, 0x05, b'a'],                // cut off
            &[0xff, 0xff, 0xff, 0xff, 0xff, 1], // an endless integer
        ] {
            assert_eq!(decode(&mut Decoder::new(), block), Err(Malformed), "{block:x?}");
        }
    }

    #[test]
    fn full_and_shrunken_tables_evict_the_oldest_entries() {
        let mut decoder = Decoder::new();
        let literal = |value: &str| {
            let mut block = vec![0x40, 1, b'n'];
            write_string(&mut block, value.as_bytes());
            block
        };
        for n in 0..200 {
            decode(&mut decoder, &literal(&format!("value {n:03}"))).expect("a literal");
        }
        // 32 + 1 + 9 octets each.
        assert_eq!(decoder.table.len(), TABLE_BYTES_DEFAULT / 42);
        assert_eq!(decode(&mut decoder, &[0xbe]), Ok(own(&[("n", "value 199")])));
        assert_eq!(decode(&mut decoder, &[0x20, 0xbe]), Err(Malformed));
        assert_eq!(decoder.table_bytes, 0);
    }

    #[test]
    fn encoded_headers_decode_and_repeats_are_short() {
        let headers = [
            (":method", "POST"),
            (":path", "/etcdserverpb.KV/Put"),
            ("te", "trailers"),
            (":authority", "h:1"),
        ];
        let (mut encoder, mut decoder) = (Encoder::new(), Decoder::new());
        let mut lengths = Vec::new();
        for again in 0..3 {
            let mut block = Vec::new();
            assert_eq!(encoder.encode(&mut block, &headers), again == 0);
            assert_eq!(decode(&mut decoder, &block), Ok(own(&headers)));
            lengths.push(block.len());
        }
        assert_eq!(lengths[1..], [4, 4]);
        // A peer with a small table gets literals, after a size update.
        encoder.table_size(100);
        for again in 0..2 {
            let mut block = Vec::new();
            assert_eq!(encoder.encode(&mut block, &headers), again == 0);
            assert_eq!(decode(&mut decoder, &block), Ok(own(&headers)));
            assert_eq!(decoder.table.len(), 0);
        }
    }
}
