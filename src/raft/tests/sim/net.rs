//! A simulated network that delays, drops, duplicates, reorders and holds back peer messages.
//!
//! Calls can be reordered. As over TCP, the messages of one stream cannot, and a lost message ends
//! its stream. A duplicate of an append can arrive later on a new stream.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures_util::{FutureExt, Stream, StreamExt, stream};
use parking_lot::Mutex;
use prost::Message;

use super::disk::Process;
use super::random::Random;
use crate::pb::links::{CheckRequest, CheckResponse};
use crate::pb::v1;
use crate::raft::service::Service;
use crate::raft::transport::{
    Call, CallError, Lane, Peer, RequestStream, ResponseFuture, ResponseStream, Route, Transport,
};

/// How often a held message checks whether its link has reopened.
const HELD_PAUSE: Duration = Duration::from_millis(25);

/// What happens to messages on a closed link.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Closed {
    /// They are lost.
    Cut,
    /// They are delivered when the link reopens.
    Held,
}

/// Network fault rates, in permille, and latency.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct NetConditions {
    pub(super) lost: u64,
    pub(super) repeated: u64,
    /// Messages that take much longer than others.
    pub(super) late: u64,
    pub(super) corrupted: u64,
    /// The range of extra latency for every message, in milliseconds.
    pub(super) latency_ms: Option<(u64, u64)>,
}

/// A vote as (term, node id), which is also its sort order.
pub(super) type Promise = (u64, u64);

#[derive(Clone)]
pub(super) struct SimNet {
    random: Arc<Random>,
    inner: Arc<Mutex<Inner>>,
}

#[derive(Default)]
struct Inner {
    services: BTreeMap<String, (Service, Process)>,
    closed: BTreeMap<(String, String), Closed>,
    conditions: NetConditions,
    /// The highest vote that each node has granted or acknowledged to a peer.
    promised: BTreeMap<u64, Promise>,
    calls: u64,
}

impl SimNet {
    pub(super) fn new(random: Arc<Random>) -> SimNet {
        SimNet { random, inner: Arc::default() }
    }

    pub(super) fn at(&self, address: &str, process: &Process) -> Arc<dyn Transport> {
        Arc::new(Endpoint {
            net: self.clone(),
            address: address.to_owned(),
            process: process.clone(),
        })
    }

    pub(super) fn serve(&self, address: &str, service: Service, process: &Process) {
        self.inner.lock().services.insert(address.to_owned(), (service, process.clone()));
    }

    pub(super) fn leave(&self, address: &str) {
        self.inner.lock().services.remove(address);
    }

    pub(super) fn close(&self, from: &str, to: &str, how: Closed) {
        self.inner.lock().closed.insert((from.to_owned(), to.to_owned()), how);
    }

    pub(super) fn heal(&self) {
        self.inner.lock().closed.clear();
    }

    pub(super) fn duplicates_messages(&self) -> bool {
        self.inner.lock().conditions.repeated > 0
    }

    pub(super) fn set_conditions(&self, weather: NetConditions) {
        self.inner.lock().conditions = weather;
    }

    pub(super) fn calls(&self) -> u64 {
        self.inner.lock().calls
    }

    /// The highest vote that the node has granted or acknowledged to a peer.
    pub(super) fn promised(&self, node: u64) -> Option<Promise> {
        self.inner.lock().promised.get(&node).copied()
    }

    fn promise(&self, node: u64, vote: Option<&v1::Vote>) {
        let Some(vote) = vote else { return };
        let promise = (vote.term, vote.node_id);
        let mut inner = self.inner.lock();
        let known = inner.promised.entry(node).or_default();
        *known = promise.max(*known);
    }

    /// Whether all links are open.
    pub(super) fn is_open(&self) -> bool {
        self.inner.lock().closed.is_empty()
    }

    fn closed(&self, from: &str, to: &str) -> Option<Closed> {
        self.inner.lock().closed.get(&(from.to_owned(), to.to_owned())).copied()
    }

    /// A random extra latency for one message, if one is configured.
    fn extra_latency(&self) -> Duration {
        let far = self.inner.lock().conditions.latency_ms;
        far.map_or(Duration::ZERO, |(from, to)| self.random.millis(from, to))
    }

    /// Delays one message, and fails if it is lost.
    async fn pass(&self, from: &str, to: &str) -> Result<(), CallError> {
        let weather = self.inner.lock().conditions;
        let late = self.random.permille(weather.late);
        let delay = if late { self.random.millis(10, 400) } else { self.random.micros(50, 3000) };
        tokio::time::sleep(delay + self.extra_latency()).await;
        if self.random.permille(weather.lost) {
            return Err(CallError::Lost("message lost".to_owned()));
        }
        loop {
            match self.closed(from, to) {
                None => return Ok(()),
                Some(Closed::Cut) => return Err(CallError::Lost("the link is cut".to_owned())),
                Some(Closed::Held) => tokio::time::sleep(HELD_PAUSE).await,
            }
        }
    }
}

struct Endpoint {
    net: SimNet,
    address: String,
    process: Process,
}

impl Transport for Endpoint {
    fn connect(&self, address: &str, _lane: Lane) -> Arc<dyn Peer> {
        let (net, from, to) = (self.net.clone(), self.address.clone(), address.to_owned());
        Arc::new(Link { net, from, to, process: self.process.clone() })
    }
}

#[derive(Clone)]
struct Link {
    net: SimNet,
    from: String,
    to: String,
    /// The sender's process.
    process: Process,
}

fn round_trip<T: Message + Default>(message: &T) -> T {
    T::decode(message.encode_to_vec().as_slice()).unwrap()
}

fn unreachable() -> CallError {
    CallError::Unreachable("connection refused".to_owned())
}

impl Link {
    fn target(&self) -> Result<(Service, Process), CallError> {
        let target = self.net.inner.lock().services.get(&self.to).cloned();
        target.filter(|(_, process)| process.is_alive()).ok_or_else(unreachable)
    }

    /// Decides whether to duplicate a message, and returns the delay of the duplicate. A crashed
    /// process sends nothing.
    fn repeats(&self) -> Option<Duration> {
        let (random, weather) = (&self.net.random, self.net.inner.lock().conditions);
        let again = random.permille(weather.repeated) && self.process.is_alive();
        again.then(|| random.millis(1, 1500))
    }

    /// Delivers a request and its response, unless the target crashes in between.
    async fn deliver<A, F>(self, handler: impl FnOnce(Service) -> F) -> Result<A, CallError>
    where
        A: Message + Default,
        F: Future<Output = Result<A, CallError>>,
    {
        if !self.process.is_alive() {
            return Err(unreachable());
        }
        self.net.pass(&self.from, &self.to).await?;
        let (service, process) = self.target()?;
        let response = handler(service).await;
        if !process.is_alive() {
            return Err(CallError::Lost("the peer crashed".to_owned()));
        }
        self.net.pass(&self.to, &self.from).await?;
        response.map(|response| round_trip(&response))
    }

    fn unary<Q, A, F, H>(
        &self,
        call: Call,
        request: &Q,
        repeatable: bool,
        handler: H,
    ) -> ResponseFuture<A>
    where
        Q: Message + Default + 'static,
        A: Message + Default + 'static,
        F: Future<Output = Result<A, CallError>> + Send + 'static,
        H: Fn(Service, Route, Q) -> F + Clone + Send + 'static,
    {
        self.net.inner.lock().calls += 1;
        let route = call.route;
        if repeatable && let Some(after) = self.repeats() {
            let (link, request, handler) = (self.clone(), round_trip(request), handler.clone());
            tokio::spawn(async move {
                tokio::time::sleep(after).await;
                drop(link.deliver(move |service| handler(service, route, request)).await);
            });
        }
        let (link, request) = (self.clone(), round_trip(request));
        // Spawned, so that the target keeps handling the request after the caller times out.
        let task = tokio::spawn(link.deliver(move |service| handler(service, route, request)));
        async move {
            match tokio::time::timeout(call.timeout, task).await {
                Ok(result) => result.unwrap_or_else(|_| Err(unreachable())),
                Err(_) => Err(CallError::Timeout),
            }
        }
        .boxed()
    }

    /// Passes messages through the link. The first lost message ends the stream.
    fn transmit<T: Message + Default + 'static>(
        &self,
        messages: RequestStream<T>,
        may_corrupt: bool,
    ) -> impl Stream<Item = Result<T, CallError>> + Send + Unpin + 'static + use<T> {
        let link = self.clone();
        let arrived = messages.then(move |message| {
            let link = link.clone();
            async move {
                if !link.process.is_alive() {
                    return Err(unreachable());
                }
                link.net.pass(&link.from, &link.to).await?;
                let spoiled = link.net.inner.lock().conditions.corrupted;
                if may_corrupt && link.net.random.permille(spoiled) {
                    let mut bytes = message.encode_to_vec();
                    let at = link.net.random.index(bytes.len());
                    bytes[at] ^= 1;
                    return T::decode(bytes.as_slice())
                        .map_err(|_| CallError::Lost("corrupt message".to_owned()));
                }
                Ok(round_trip(&message))
            }
        });
        until_error(arrived)
    }

    fn repeat_append(&self, route: Route, request: &v1::AppendRequest) {
        let Some(after) = self.repeats() else { return };
        let (link, request) = (self.clone(), round_trip(request));
        tokio::spawn(async move {
            tokio::time::sleep(after).await;
            if let Ok((service, _)) = link.target()
                && let Ok(responses) = service.append(route, stream::iter([Ok(request)]))
            {
                responses.for_each(|_| std::future::ready(())).await;
            }
        });
    }
}

/// The items up to the first error, which is the last.
fn until_error<T: Send + 'static>(
    items: impl Stream<Item = Result<T, CallError>> + Send + 'static,
) -> impl Stream<Item = Result<T, CallError>> + Send + Unpin + 'static {
    items
        .scan(false, |ended, item| {
            let over = std::mem::replace(ended, item.is_err());
            std::future::ready((!over).then_some(item))
        })
        .boxed()
}

impl Peer for Link {
    fn identify(
        &self,
        call: Call,
        request: v1::IdentifyRequest,
    ) -> ResponseFuture<v1::IdentifyResponse> {
        let handler = |service: Service, route, request: v1::IdentifyRequest| async move {
            Ok(service.identify(route, &request))
        };
        self.unary(call, &request, false, handler)
    }

    fn vote(&self, call: Call, request: v1::VoteRequest) -> ResponseFuture<v1::VoteResponse> {
        let link = self.clone();
        self.unary(
            call,
            &request,
            true,
            move |service: Service, route, request: v1::VoteRequest| {
                let link = link.clone();
                async move {
                    let (vote, pre_vote) = (request.vote, request.pre_vote);
                    let response = service.vote(route, request).await?;
                    // A vote counts as granted only if the voter is still alive to respond.
                    if response.granted && !pre_vote && link.target().is_ok() {
                        link.net.promise(route.to, vote.as_ref());
                    }
                    Ok(response)
                }
            },
        )
    }

    fn append(
        &self,
        call: Call,
        requests: RequestStream<v1::AppendRequest>,
    ) -> ResponseFuture<ResponseStream<v1::AppendResponse>> {
        let link = self.clone();
        let timeout = call.timeout;
        let opening = async move {
            // As in HTTP/2, opening a stream takes a round trip, but requests are sent without waiting.
            if link.net.extra_latency() + link.net.extra_latency() > timeout {
                tokio::time::sleep(timeout).await;
                return Err(CallError::Timeout);
            }
            let (service, process) = link.target()?;
            link.net.inner.lock().calls += 1;
            let (repeats, route) = (link.clone(), call.route);
            let vote = Arc::new(Mutex::new(None));
            let last_vote = Arc::clone(&vote);
            let requests = requests.inspect(move |request: &v1::AppendRequest| {
                *last_vote.lock() = request.vote;
                repeats.repeat_append(route, request);
            });
            let responses = service.append(call.route, link.transmit(requests.boxed(), false))?;
            let responses = responses.then(move |response| {
                let (link, process, vote) = (link.clone(), process.clone(), Arc::clone(&vote));
                async move {
                    let response = response?;
                    if !process.is_alive() {
                        return Err(CallError::Lost("the peer crashed".to_owned()));
                    }
                    if let Some(v1::append_response::Result::Matched(_)) = response.result {
                        link.net.promise(route.to, vote.lock().as_ref());
                    }
                    link.net.pass(&link.to, &link.from).await?;
                    Ok(round_trip(&response))
                }
            });
            Ok(until_error(responses).boxed())
        };
        opening.boxed()
    }

    fn install_snapshot(
        &self,
        call: Call,
        chunks: RequestStream<v1::SnapshotChunk>,
    ) -> ResponseFuture<v1::InstallSnapshotResponse> {
        let link = self.clone();
        let sent = async move {
            let (service, process) = link.target()?;
            let chunks = link.transmit(chunks, true);
            let response = service.install_snapshot(call.route, chunks).await?;
            if !process.is_alive() {
                return Err(CallError::Lost("the peer crashed".to_owned()));
            }
            link.net.pass(&link.to, &link.from).await?;
            Ok(round_trip(&response))
        };
        let timeout = call.timeout;
        async move { tokio::time::timeout(timeout, sent).await.unwrap_or(Err(CallError::Timeout)) }
            .boxed()
    }

    fn transfer_leader(
        &self,
        call: Call,
        request: v1::TransferLeaderRequest,
    ) -> ResponseFuture<v1::TransferLeaderResponse> {
        self.unary(call, &request, false, |service: Service, route, request| async move {
            service.transfer_leader(route, request).await
        })
    }

    fn propose(&self, call: Call, request: v1::ProposeRequest) -> ResponseFuture<v1::ProposeReply> {
        self.unary(call, &request, true, |service: Service, route, request| async move {
            service.propose(route, request).await
        })
    }

    fn check_link(&self, call: Call, request: CheckRequest) -> ResponseFuture<CheckResponse> {
        self.unary(call, &request, true, |service: Service, route, request| async move {
            service.check_link(route, &request)
        })
    }

    fn read_index(
        &self,
        call: Call,
        request: v1::ReadIndexRequest,
    ) -> ResponseFuture<v1::ReadIndexResponse> {
        self.unary(call, &request, true, |service: Service, route, request| async move {
            service.read_index(route, request).await
        })
    }

    fn change_members(
        &self,
        call: Call,
        request: v1::ChangeMembersRequest,
    ) -> ResponseFuture<v1::ChangeMembersResponse> {
        self.unary(call, &request, false, |service: Service, route, request| async move {
            service.change_members(route, request).await
        })
    }
}

/// All links (from, to) from one set of addresses to another.
pub(super) fn between(some: &BTreeSet<String>, others: &BTreeSet<String>) -> Vec<(String, String)> {
    let pairs = some.iter().flat_map(|a| others.iter().map(move |b| (a.clone(), b.clone())));
    pairs.filter(|(a, b)| a != b).collect()
}
