//! A simulated DNS server behind the real resolver. The name of an IP address is `ADDRESS.test`.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;

use crate::peers::Resolver;
use crate::peers::resolver::Done;

const LOOKUP_TIME: Duration = Duration::from_millis(2);
/// How often a hung lookup checks whether DNS works again.
const HUNG_PAUSE: Duration = Duration::from_millis(200);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum DnsFault {
    Fails,
    Hangs,
}

/// DNS as one replica sees it. Clones share their state.
#[derive(Clone, Default)]
pub(super) struct Dns(Arc<Mutex<Option<DnsFault>>>);

pub(super) fn to_name(address: &str) -> String {
    address.replace(':', ".test:")
}

/// The socket address of a name; a socket address is returned unchanged.
pub(super) fn to_socket(name: &str) -> String {
    name.replace(".test:", ":")
}

impl Dns {
    pub(super) fn set_fault(&self, fault: Option<DnsFault>) {
        *self.0.lock() = fault;
    }

    /// The resolver for a new process.
    pub(super) fn resolver(&self) -> Resolver {
        let dns = self.clone();
        Resolver::with_lookup(Arc::new(move |name: &str, done: Done| {
            tokio::spawn(dns.clone().respond(to_socket(name), done));
        }))
    }

    async fn respond(self, socket: String, done: Done) {
        tokio::time::sleep(LOOKUP_TIME).await;
        while *self.0.lock() == Some(DnsFault::Hangs) {
            tokio::time::sleep(HUNG_PAUSE).await;
        }
        let found = socket.parse().ok().filter(|_| self.0.lock().is_none());
        done(found.map(|socket| vec![socket]).ok_or_else(|| io::Error::other("no such name")));
    }
}
