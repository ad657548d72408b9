//! Checking passwords, which is slow on purpose, without keeping anybody else waiting.
//!
//! What was checked before is answered at once. The rest takes turns: the names of one address among
//! each other, then the addresses, so that who guesses mostly waits behind their own guesses.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{BuildHasher as _, RandomState};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::RwLock;
use ring::hmac;
use tokio::sync::{Mutex, MutexGuard, Semaphore};

use super::hash::Hash;
use crate::http::answer::denial::Denial;
use crate::limits::{PASSWORD_CHECKS_MAX, PASSWORD_LANES, PASSWORDS_REMEMBERED_MAX};

/// bcrypt looks at no more.
const PASSWORD_BYTES: usize = 72;

/// Somebody's claim to be a user.
pub(super) struct Login<'a> {
    pub(super) name: &'a str,
    pub(super) password: &'a [u8],
    pub(super) from: Option<IpAddr>,
}

pub(super) struct Passwords {
    key: hmac::Key,
    memory: Arc<Memory>,
    names: Lanes,
    addresses: Lanes,
    turns: Arc<Semaphore>,
}

impl Passwords {
    pub(super) fn new() -> Passwords {
        let processors = std::thread::available_parallelism().map_or(1, usize::from);
        Passwords {
            key: hmac::Key::new(hmac::HMAC_SHA256, &rand::random::<[u8; 32]>()),
            memory: Arc::default(),
            names: Lanes::new(),
            addresses: Lanes::new(),
            turns: Arc::new(Semaphore::new((processors / 2).clamp(1, PASSWORD_CHECKS_MAX))),
        }
    }

    /// Whether the password is that of the user.
    pub(super) async fn check(
        &self,
        users: &BTreeMap<String, Hash>,
        mut login: Login<'_>,
        patience: Duration,
    ) -> Result<bool, Denial> {
        let own = users.get(login.name);
        // An unknown name takes as long as a user's, or time would tell who exists.
        let Some(hash) = own.or_else(|| users.values().next()) else { return Ok(false) };
        login.password = login.password.get(..PASSWORD_BYTES).unwrap_or(login.password);
        let exists = own.is_some();
        let mut tag = hmac::Context::with_key(&self.key);
        for part in
            [&[u8::from(exists)], hash.as_bytes(), login.name.as_bytes(), b":", login.password]
        {
            tag.update(part);
        }
        let tag = tag.sign();
        if let Some(is_right) = self.memory.recall(&tag) {
            return Ok(is_right);
        }
        let (hash, password) = (hash.clone(), login.password.to_vec());
        let checked = self.in_turn(&login, tag, move || hash.is_of(&password) && exists);
        let checked = Box::pin(tokio::time::timeout(patience, checked)).await;
        checked.ok().flatten().ok_or(Denial::PasswordsBusy)
    }

    async fn in_turn(
        &self,
        login: &Login<'_>,
        tag: hmac::Tag,
        compare: impl FnOnce() -> bool + Send + 'static,
    ) -> Option<bool> {
        let _of_name = self.names.enter((login.from, login.name)).await;
        // Jobs that start in the same minute bring the same password.
        if let known @ Some(_) = self.memory.recall(&tag) {
            return known;
        }
        let _of_address = self.addresses.enter(login.from).await;
        let turn = Arc::clone(&self.turns).acquire_owned().await.ok()?;
        let memory = Arc::clone(&self.memory);
        let work = move || {
            // The turn lasts as long as the work, also when nobody waits for it any more.
            let _turn = turn;
            memory.recall(&tag).unwrap_or_else(|| memory.note(&tag, compare()))
        };
        tokio::task::spawn_blocking(work).await.ok()
    }
}

/// Results under a keyed hash; the wrong ones apart, so that they cannot push out the right ones.
#[derive(Default)]
struct Memory {
    right: RwLock<BTreeSet<Vec<u8>>>,
    wrong: RwLock<BTreeSet<Vec<u8>>>,
}

impl Memory {
    fn of(&self, is_right: bool) -> &RwLock<BTreeSet<Vec<u8>>> {
        if is_right { &self.right } else { &self.wrong }
    }

    fn recall(&self, tag: &hmac::Tag) -> Option<bool> {
        [true, false].into_iter().find(|is_right| self.of(*is_right).read().contains(tag.as_ref()))
    }

    fn note(&self, tag: &hmac::Tag, is_right: bool) -> bool {
        let mut tags = self.of(is_right).write();
        if tags.len() >= PASSWORDS_REMEMBERED_MAX {
            tags.clear();
        }
        tags.insert(tag.as_ref().to_vec());
        is_right
    }
}

/// Queues of which each lets one through at a time. Nobody can tell who shares one.
struct Lanes(RandomState, Vec<Mutex<()>>);

impl Lanes {
    fn new() -> Lanes {
        Lanes(RandomState::new(), (0..PASSWORD_LANES).map(|_| Mutex::new(())).collect())
    }

    fn of(&self, who: impl std::hash::Hash) -> Option<&Mutex<()>> {
        self.1.get(usize::try_from(self.0.hash_one(who) % PASSWORD_LANES).ok()?)
    }

    async fn enter(&self, who: impl std::hash::Hash) -> Option<MutexGuard<'_, ()>> {
        Some(self.of(who)?.lock().await)
    }
}

#[cfg(test)]
mod tests {
    use futures_util::future::join_all;

    use super::*;

    const LONG: Duration = Duration::from_mins(1);

    fn with_one_turn() -> Passwords {
        Passwords { turns: Arc::new(Semaphore::new(1)), ..Passwords::new() }
    }

    #[tokio::test]
    async fn a_known_password_needs_no_turn_however_many_were_wrong() {
        let passwords = with_one_turn();
        let users = [("a".to_owned(), Hash::parse(&bcrypt::hash("p", 4).unwrap()).unwrap())].into();
        let check = |name, password, patience| {
            passwords.check(&users, Login { name, password, from: None }, patience)
        };
        assert_eq!(check("a", b"p", LONG).await, Ok(true));
        assert_eq!(check("b", b"p", LONG).await, Ok(false));
        for guess in 0..=PASSWORDS_REMEMBERED_MAX {
            passwords.memory.note(&hmac::sign(&passwords.key, &guess.to_le_bytes()), false);
        }
        assert!(passwords.memory.wrong.read().len() < PASSWORDS_REMEMBERED_MAX);
        let _taken = passwords.turns.acquire().await;
        assert_eq!(check("a", b"p", Duration::ZERO).await, Ok(true));
        for name in ["a", "unknown"] {
            assert_eq!(check(name, b"q", Duration::ZERO).await, Err(Denial::PasswordsBusy));
        }
    }

    #[tokio::test]
    async fn others_overtake_who_guesses_and_equal_logins_are_compared_once() {
        let [here, there] = [1, 2].map(|last| Some(IpAddr::from([127, 0, 0, last])));
        let apart = |p: &Passwords| {
            let names = [(here, "a"), (here, "b"), (there, "a")].map(|who| p.names.of(who));
            let lanes = names.into_iter().chain([here, there].map(|who| p.addresses.of(who)));
            lanes.flatten().map(std::ptr::from_ref).collect::<BTreeSet<_>>().len() == 5
        };
        let passwords = &std::iter::repeat_with(with_one_turn).find(apart).unwrap();
        let (compared, order) = std::sync::mpsc::sync_channel(64);
        let others = [(here, "b", 100), (there, "a", 101), (there, "a", 101)];
        let logins = (0..20).map(|guess| (here, "a", guess)).chain(others);
        let all =
            join_all(
                logins.map(|(from, name, guess)| {
                    let (compared, tag) = (compared.clone(), hmac::sign(&passwords.key, &[guess]));
                    let login = Login { name, password: b"", from };
                    async move {
                        passwords.in_turn(&login, tag, move || compared.send(guess).is_ok()).await
                    }
                }),
            );
        let until_all_wait = passwords.turns.acquire().await;
        tokio::join!(all, async { drop(until_all_wait) });
        let order: Vec<u8> = order.try_iter().collect();
        assert_eq!((&order[..3], order.len()), (&[0, 101, 100][..], 22));
    }
}
