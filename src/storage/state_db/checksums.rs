//! Integrity checks for the state database: a hash per item, and totals over all items.

use std::collections::BTreeMap;
use std::hash::Hasher as _;

use siphasher::sip::SipHasher13;
use siphasher::sip128::{Hasher128 as _, SipHasher13 as SipHasher13x128};

use super::super::codec::FieldReader;
use super::Unusable::Corrupt;
use super::{Item, Unusable};

/// Key prefixes of the totals record and of the caller's items.
const TOTALS: u8 = 0;
const ITEM: u8 = 1;
const FORMAT: u8 = 1;
/// The hashes only detect accidental corruption, so the key is arbitrary.
const HASH_KEY: [u8; 16] = *b"quorumgate-state";

/// Tracks the count and hash sum of all stored items, to detect lost or altered items at load.
#[derive(Debug, Default)]
pub(super) struct Checksums {
    totals: Totals,
    /// Item hashes and size classes by key hash. A key collision is very unlikely, and would only cause a needless
    /// rebuild at the next start.
    hashes: BTreeMap<u64, ([u8; 16], u8)>,
    /// The number of items, by the logarithm of their size.
    sizes: BTreeMap<u8, u64>,
    /// The totals that were loaded. A new database has no totals record, and no items.
    expected: Totals,
}

#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
struct Totals {
    sequence: u64,
    items: u64,
    sum: u128,
}

impl Checksums {
    /// The sequence number of the last write.
    pub(super) fn sequence(&self) -> u64 {
        self.totals.sequence
    }

    /// Accounts for a new value, and returns the key and value to store.
    pub(super) fn put(&mut self, key: &[u8], value: &[u8]) -> (Vec<u8>, Vec<u8>) {
        self.subtract(key);
        let key_hash = hash_key(key);
        let stored_key = [&[ITEM], key].concat();
        let hash = hash(&stored_key, value);
        self.add(key_hash, hash, key.len() + value.len());
        (stored_key, [&hash.to_le_bytes(), value].concat())
    }

    /// Accounts for a removal, and returns the stored key to remove.
    pub(super) fn remove(&mut self, key: &[u8]) -> Vec<u8> {
        self.subtract(key);
        [&[ITEM], key].concat()
    }

    /// Ends a write, and returns the totals record to store in the same batch.
    pub(super) fn finish_write(&mut self) -> (Vec<u8>, Vec<u8>) {
        self.totals.sequence += 1;
        let key = vec![TOTALS];
        let mut value = vec![FORMAT];
        value.extend_from_slice(&self.totals.sequence.to_le_bytes());
        value.extend_from_slice(&self.totals.items.to_le_bytes());
        value.extend_from_slice(&self.totals.sum.to_le_bytes());
        let mut stored = hash(&key, &value).to_le_bytes().to_vec();
        stored.append(&mut value);
        (key, stored)
    }

    /// Verifies and accounts for a stored record. Returns the caller's item, or `None` for the totals.
    pub(super) fn load(&mut self, key: &[u8], stored: &[u8]) -> Result<Option<Item>, Unusable> {
        let truncated = || Corrupt(format!("item {} is truncated", display_key(key)));
        let mut fields = FieldReader(stored);
        let claimed = fields.u128().ok_or_else(truncated)?;
        if hash(key, fields.0) != claimed {
            return Err(Corrupt(format!("hash mismatch in item {}", display_key(key))));
        }
        match key.split_first() {
            Some((&ITEM, key)) => {
                self.add(hash_key(key), claimed, key.len() + stored.len());
                Ok(Some((key.to_vec(), fields.0.to_vec())))
            }
            Some((&TOTALS, [])) => {
                let unreadable = || Corrupt("its totals record is unreadable".to_owned());
                self.expected = decode(fields.0).ok_or_else(unreadable)?;
                Ok(None)
            }
            _ => Err(Corrupt(format!("it has an unexpected item {}", display_key(key)))),
        }
    }

    /// Checks that the loaded items match the stored totals, and include write number `flushed`.
    pub(super) fn verify(&mut self, flushed: u64) -> Result<(), Unusable> {
        let claimed = self.expected;
        if (claimed.items, claimed.sum) != (self.totals.items, self.totals.sum) {
            let found = self.totals.items;
            let expected = claimed.items;
            return Err(Corrupt(format!(
                "its items do not match the stored totals in count ({found} of {expected}) or in checksum"
            )));
        }
        if claimed.sequence < flushed {
            let last = claimed.sequence;
            return Err(Corrupt(format!(
                "it ends at write {last}, but write {flushed} was flushed"
            )));
        }
        self.totals.sequence = claimed.sequence;
        Ok(())
    }

    /// About the bytes of the `count` largest items.
    pub(super) fn largest(&self, mut count: u64) -> u64 {
        let bytes = self.sizes.iter().rev().map(|(class, items)| {
            let taken = count.min(*items);
            count -= taken;
            (3 * taken) << class >> 1
        });
        bytes.sum()
    }

    fn add(&mut self, key_hash: u64, hash: u128, bytes: usize) {
        let class = u8::try_from(bytes.max(1).ilog2()).unwrap_or_default();
        *self.sizes.entry(class).or_default() += 1;
        self.hashes.insert(key_hash, (hash.to_le_bytes(), class));
        self.totals.items += 1;
        self.totals.sum = self.totals.sum.wrapping_add(hash);
    }

    fn subtract(&mut self, key: &[u8]) {
        if let Some((hash, class)) = self.hashes.remove(&hash_key(key)) {
            *self.sizes.entry(class).or_default() -= 1;
            self.totals.items -= 1;
            self.totals.sum = self.totals.sum.wrapping_sub(u128::from_le_bytes(hash));
        }
    }
}

fn decode(value: &[u8]) -> Option<Totals> {
    let mut fields = FieldReader(value);
    let known = fields.array::<1>()? == [FORMAT];
    let totals = Totals { sequence: fields.u64()?, items: fields.u64()?, sum: fields.u128()? };
    (known && fields.0.is_empty()).then_some(totals)
}

fn hash_key(key: &[u8]) -> u64 {
    SipHasher13::new_with_key(&HASH_KEY).hash(key)
}

/// Hashes an item. The key's length is included, so that the boundary to the value is covered.
fn hash(stored_key: &[u8], value: &[u8]) -> u128 {
    let mut hasher = SipHasher13x128::new_with_key(&HASH_KEY);
    hasher.write(&(stored_key.len() as u64).to_le_bytes());
    hasher.write(stored_key);
    hasher.write(value);
    hasher.finish128().as_u128()
}

/// Shortens and escapes a key for an error message.
fn display_key(key: &[u8]) -> String {
    key.get(..48).unwrap_or(key).escape_ascii().to_string()
}
