//! Encoding helpers for on-disk records. Reads past the end of the input return `None`.

/// A cursor that reads little-endian fields from a byte slice.
pub(super) struct FieldReader<'a>(pub(super) &'a [u8]);

impl<'a> FieldReader<'a> {
    pub(super) fn take(&mut self, len: usize) -> Option<&'a [u8]> {
        self.0.split_off(..len)
    }

    pub(super) fn array<const N: usize>(&mut self) -> Option<[u8; N]> {
        self.take(N)?.try_into().ok()
    }

    pub(super) fn u16(&mut self) -> Option<u16> {
        self.array().map(u16::from_le_bytes)
    }

    pub(super) fn u32(&mut self) -> Option<u32> {
        self.array().map(u32::from_le_bytes)
    }

    pub(super) fn u64(&mut self) -> Option<u64> {
        self.array().map(u64::from_le_bytes)
    }

    pub(super) fn u128(&mut self) -> Option<u128> {
        self.array().map(u128::from_le_bytes)
    }

    /// Reads bytes with a 16-bit length prefix.
    pub(super) fn short_bytes(&mut self) -> Option<&'a [u8]> {
        let len = self.u16()?;
        self.take(usize::from(len))
    }

    /// Reads UTF-8 with a 16-bit length prefix.
    pub(super) fn string(&mut self) -> Option<String> {
        String::from_utf8(self.short_bytes()?.to_vec()).ok()
    }
}

/// Appends bytes with a 16-bit length prefix. Returns `None` if they are too long.
pub(super) fn put_short_bytes(out: &mut Vec<u8>, bytes: &[u8]) -> Option<()> {
    out.extend_from_slice(&u16::try_from(bytes.len()).ok()?.to_le_bytes());
    out.extend_from_slice(bytes);
    Some(())
}

/// Appends the CRC-32 of everything in `out`.
pub(super) fn append_checksum(out: &mut Vec<u8>) {
    let checksum = crc32fast::hash(out);
    out.extend_from_slice(&checksum.to_le_bytes());
}

/// Verifies and strips the checksum that [`append_checksum`] added.
pub(super) fn verify_checksum(record: &[u8]) -> Option<&[u8]> {
    let (body, checksum) = record.split_last_chunk::<4>()?;
    (crc32fast::hash(body) == u32::from_le_bytes(*checksum)).then_some(body)
}
