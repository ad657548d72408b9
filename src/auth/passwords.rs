//! Verifies bcrypt passwords, which is deliberately slow, without blocking other clients.
//!
//! Results are cached. Uncached logins queue first per address and user name, then per address, so
//! a client that guesses passwords mostly waits behind its own attempts.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{BuildHasher as _, RandomState};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::RwLock;
use ring::hmac;
use tokio::sync::{Mutex, MutexGuard, Semaphore};

use super::denial::Denial;
use super::hash::BcryptHash;
use crate::limits::{PASSWORD_CHECKS_MAX, PASSWORD_LANES, PASSWORDS_REMEMBERED_MAX};

/// bcrypt ignores any further bytes.
const PASSWORD_BYTES: usize = 72;

/// A basic-auth login attempt.
pub(super) struct Login<'a> {
    pub(super) name: &'a str,
    pub(super) password: &'a [u8],
    pub(super) from: Option<IpAddr>,
}

/// Verifies passwords, with a result cache and a limit on concurrent bcrypt runs.
pub(super) struct PasswordVerifier {
    key: hmac::Key,
    cache: Arc<ResultCache>,
    names: ShardedLocks,
    addresses: ShardedLocks,
    permits: Arc<Semaphore>,
}

impl PasswordVerifier {
    pub(super) fn new() -> PasswordVerifier {
        let cores = std::thread::available_parallelism().map_or(1, usize::from);
        PasswordVerifier {
            key: hmac::Key::new(hmac::HMAC_SHA256, &rand::random::<[u8; 32]>()),
            cache: Arc::default(),
            names: ShardedLocks::new(),
            addresses: ShardedLocks::new(),
            permits: Arc::new(Semaphore::new((cores / 2).clamp(1, PASSWORD_CHECKS_MAX))),
        }
    }

    /// Whether the password is correct for the user. Fails if it cannot be verified within `timeout`.
    pub(super) async fn check(
        &self,
        users: &BTreeMap<String, BcryptHash>,
        mut login: Login<'_>,
        timeout: Duration,
    ) -> Result<bool, Denial> {
        let user_hash = users.get(login.name);
        // Verify unknown users against some hash too, so that timing does not reveal which users exist.
        let Some(hash) = user_hash.or_else(|| users.values().next()) else { return Ok(false) };
        login.password = login.password.get(..PASSWORD_BYTES).unwrap_or(login.password);
        let exists = user_hash.is_some();
        let mut tag = hmac::Context::with_key(&self.key);
        let Login { name, password, .. } = login;
        for part in [&[u8::from(exists)], hash.as_bytes(), name.as_bytes(), b":", password] {
            tag.update(part);
        }
        let tag = tag.sign();
        if let Some(is_correct) = self.cache.get(&tag) {
            return Ok(is_correct);
        }
        let hash = hash.clone();
        let password = password.to_vec();
        let checked = self.verify_queued(&login, tag, move || hash.verify(&password) && exists);
        let checked = Box::pin(tokio::time::timeout(timeout, checked)).await;
        checked.ok().flatten().ok_or(Denial::PasswordsBusy)
    }

    /// Waits in the queues, then runs `compare` on a blocking thread unless the result is cached.
    async fn verify_queued(
        &self,
        login: &Login<'_>,
        tag: hmac::Tag,
        compare: impl FnOnce() -> bool + Send + 'static,
    ) -> Option<bool> {
        let _name_lock = self.names.lock((login.from, login.name)).await;
        // Jobs that start together send the same password, which may be cached by now.
        if let cached @ Some(_) = self.cache.get(&tag) {
            return cached;
        }
        let _address_lock = self.addresses.lock(login.from).await;
        let permit = Arc::clone(&self.permits).acquire_owned().await.ok()?;
        let cache = Arc::clone(&self.cache);
        let work = move || {
            // Hold the permit until the work ends, even if the request is cancelled.
            let _permit = permit;
            cache.get(&tag).unwrap_or_else(|| cache.insert(&tag, compare()))
        };
        tokio::task::spawn_blocking(work).await.ok()
    }
}

/// Results by HMAC of the login. Failures are kept separately, so they cannot evict successes.
#[derive(Default)]
struct ResultCache {
    right: RwLock<BTreeSet<Vec<u8>>>,
    wrong: RwLock<BTreeSet<Vec<u8>>>,
}

impl ResultCache {
    fn set(&self, is_correct: bool) -> &RwLock<BTreeSet<Vec<u8>>> {
        if is_correct { &self.right } else { &self.wrong }
    }

    fn get(&self, tag: &hmac::Tag) -> Option<bool> {
        [true, false].into_iter().find(|correct| self.set(*correct).read().contains(tag.as_ref()))
    }

    /// Caches a result and returns `is_correct`. A full set is cleared first.
    fn insert(&self, tag: &hmac::Tag, is_correct: bool) -> bool {
        let mut tags = self.set(is_correct).write();
        if tags.len() >= PASSWORDS_REMEMBERED_MAX {
            tags.clear();
        }
        tags.insert(tag.as_ref().to_vec());
        is_correct
    }
}

/// A fixed set of FIFO locks, chosen by a randomly keyed hash so that collisions are unpredictable.
struct ShardedLocks(RandomState, Vec<Mutex<()>>);

impl ShardedLocks {
    fn new() -> ShardedLocks {
        ShardedLocks(RandomState::new(), (0..PASSWORD_LANES).map(|_| Mutex::new(())).collect())
    }

    fn shard(&self, key: impl std::hash::Hash) -> Option<&Mutex<()>> {
        self.1.get(usize::try_from(self.0.hash_one(key) % PASSWORD_LANES).ok()?)
    }

    async fn lock(&self, key: impl std::hash::Hash) -> Option<MutexGuard<'_, ()>> {
        Some(self.shard(key)?.lock().await)
    }
}

#[cfg(test)]
mod tests {
    use futures_util::future::join_all;

    use super::*;

    const LONG: Duration = Duration::from_mins(1);

    fn with_one_permit() -> PasswordVerifier {
        PasswordVerifier { permits: Arc::new(Semaphore::new(1)), ..PasswordVerifier::new() }
    }

    #[tokio::test]
    async fn cached_password_needs_no_permit_after_many_failures() {
        let passwords = with_one_permit();
        let users =
            [("a".to_owned(), BcryptHash::parse(&bcrypt::hash("p", 4).unwrap()).unwrap())].into();
        let check = |name, password, timeout| {
            passwords.check(&users, Login { name, password, from: None }, timeout)
        };
        assert_eq!(check("a", b"p", LONG).await, Ok(true));
        assert_eq!(check("b", b"p", LONG).await, Ok(false));
        for guess in 0..=PASSWORDS_REMEMBERED_MAX {
            passwords.cache.insert(&hmac::sign(&passwords.key, &guess.to_le_bytes()), false);
        }
        assert!(passwords.cache.wrong.read().len() < PASSWORDS_REMEMBERED_MAX);
        let _taken = passwords.permits.acquire().await;
        assert_eq!(check("a", b"p", Duration::ZERO).await, Ok(true));
        for name in ["a", "unknown"] {
            assert_eq!(check(name, b"q", Duration::ZERO).await, Err(Denial::PasswordsBusy));
        }
    }

    #[tokio::test]
    async fn other_logins_overtake_a_guesser_and_duplicates_are_verified_once() {
        let [here, there] = [1, 2].map(|last| Some(IpAddr::from([127, 0, 0, last])));
        let has_no_collisions = |p: &PasswordVerifier| {
            let names = [(here, "a"), (here, "b"), (there, "a")].map(|key| p.names.shard(key));
            let lanes = names.into_iter().chain([here, there].map(|key| p.addresses.shard(key)));
            lanes.flatten().map(std::ptr::from_ref).collect::<BTreeSet<_>>().len() == 5
        };
        let passwords = &std::iter::repeat_with(with_one_permit).find(has_no_collisions).unwrap();
        let (compared, order) = std::sync::mpsc::sync_channel(64);
        let others = [(here, "b", 100), (there, "a", 101), (there, "a", 101)];
        let logins = (0..20).map(|guess| (here, "a", guess)).chain(others);
        let all = join_all(logins.map(|(from, name, guess)| {
            let (compared, tag) = (compared.clone(), hmac::sign(&passwords.key, &[guess]));
            let login = Login { name, password: b"", from };
            async move {
                passwords.verify_queued(&login, tag, move || compared.send(guess).is_ok()).await
            }
        }));
        let until_all_wait = passwords.permits.acquire().await;
        tokio::join!(all, async { drop(until_all_wait) });
        let order: Vec<u8> = order.try_iter().collect();
        assert_eq!((&order[..3], order.len()), (&[0, 101, 100][..], 22));
    }
}
