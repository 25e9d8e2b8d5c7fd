//! The checksum and the digest of a single version.

/// CRC of all fields of a version.
pub(super) fn checksum(key: &[u8], main: i64, sub: u32, numbers: &[i64; 3], value: &[u8]) -> u32 {
    let key_len = u32::try_from(key.len()).expect("keys are far smaller than 4 GiB");
    let mut head = [0_u8; 40];
    head[0..8].copy_from_slice(&main.to_le_bytes());
    head[8..12].copy_from_slice(&sub.to_le_bytes());
    head[12..16].copy_from_slice(&key_len.to_le_bytes());
    for (place, number) in head[16..].as_chunks_mut().0.iter_mut().zip(numbers) {
        *place = number.to_le_bytes();
    }
    crc32c::crc32c_append(crc32c::crc32c_append(crc32c::crc32c(&head), key), value)
}

/// Spreads a CRC over 64 bits, so that different sets have different sums of digests. The constants are those of
/// SplitMix64 (Steele, Lea, Flood: "Fast splittable pseudorandom number generators", 2014).
pub(super) fn digest(main: i64, crc: u32) -> u64 {
    let mut x = main.cast_unsigned().rotate_left(32) ^ u64::from(crc);
    x = x.wrapping_add(0x9e37_79b9_7f4a_7c15);
    x = (x ^ (x >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    x = (x ^ (x >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    x ^ (x >> 31)
}
