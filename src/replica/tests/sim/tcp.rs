//! A TCP connection, whose link may drop large packets, as with a wrong MTU.
//!
//! A message that does not fit stalls all later ones in its direction, until the link is repaired or
//! the connection times out. Other connections over that link are not affected.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

use super::disk::Process;
use crate::limits::PEER_UNACKNOWLEDGED_TIMEOUT;
use crate::peers::{CallError, Resolver};

const RETRANSMIT_INTERVAL: Duration = Duration::from_millis(200);

#[derive(Clone, Copy)]
pub(super) enum Direction {
    Request,
    Response,
}

/// One call's handle to a connection that is re-established whenever it times out.
#[derive(Clone)]
pub(super) struct Connection {
    address: Arc<str>,
    resolver: Resolver,
    state: Arc<Mutex<State>>,
    /// The number of timeouts before the call began.
    timeouts: u64,
}

#[derive(Default)]
struct State {
    /// The process at the other end.
    peer: Option<Process>,
    /// By [`Direction`].
    stalled_since: [Option<Instant>; 2],
    timeouts: u64,
}

impl State {
    fn expire(&mut self) {
        let mut stalls = self.stalled_since.iter().flatten();
        if stalls.any(|since| since.elapsed() >= PEER_UNACKNOWLEDGED_TIMEOUT) {
            *self = State { timeouts: self.timeouts + 1, ..State::default() };
        }
    }
}

impl Connection {
    pub(super) fn new(address: &str, resolver: Resolver) -> Connection {
        Connection { address: address.into(), resolver, state: Arc::default(), timeouts: 0 }
    }

    /// Resolves the address and connects to `listener`, unless the connection is established.
    pub(super) async fn dial(
        &self,
        listener: impl FnOnce() -> Option<Process>,
    ) -> Result<(), CallError> {
        if !self.state.lock().peer.as_ref().is_some_and(Process::is_alive) {
            self.resolver
                .usable(&self.address)
                .await
                .map_err(|err| CallError::Unreachable(err.to_string()))?;
            let mut state = self.state.lock();
            (state.peer, state.stalled_since) = (listener(), [None; 2]);
        }
        Ok(())
    }

    pub(super) fn for_new_call(&self) -> Connection {
        let mut state = self.state.lock();
        state.expire();
        Connection { timeouts: state.timeouts, ..self.clone() }
    }

    /// Waits until a message has passed. `mtu` returns the link's current limit, if it has one.
    pub(super) async fn send(
        &self,
        direction: Direction,
        bytes: usize,
        mtu: impl Fn() -> Option<usize>,
    ) -> Result<(), CallError> {
        while !self.try_send(direction, bytes, mtu())? {
            tokio::time::sleep(RETRANSMIT_INTERVAL).await;
        }
        Ok(())
    }

    fn try_send(
        &self,
        direction: Direction,
        bytes: usize,
        mtu: Option<usize>,
    ) -> Result<bool, CallError> {
        let mut state = self.state.lock();
        state.expire();
        if state.timeouts != self.timeouts {
            return Err(CallError::Lost("the connection timed out".to_owned()));
        }
        let since = &mut state.stalled_since[direction as usize];
        *since = mtu.and_then(|mtu| since.or_else(|| (bytes > mtu).then(Instant::now)));
        Ok(since.is_none())
    }
}
