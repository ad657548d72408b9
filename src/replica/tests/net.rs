//! An in-process network whose links can be cut per direction. Every message is really encoded
//! and decoded.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use futures_util::{FutureExt, StreamExt};
use parking_lot::Mutex;
use prost::Message;
use tokio::sync::Semaphore;

use crate::group::BatchFormat;
use crate::pb::links::{CheckRequest, CheckResponse};
use crate::pb::v1;
use crate::peers::{
    Call, CallError, Lane, Peer, RequestStream, ResponseFuture, ResponseStream, Route, Transport,
};
use crate::replica::service::Service;

/// The replicas by address, and the state of the links between them. Cheap to clone.
#[derive(Clone, Default)]
pub(super) struct Net {
    inner: Arc<Mutex<Inner>>,
}

#[derive(Default)]
struct Inner {
    services: BTreeMap<String, Service>,
    /// Addresses of services that are not replicas, and the error that calls to them return.
    non_replicas: BTreeMap<String, CallError>,
    /// DNS: the address that each name resolves to at connect time.
    names: BTreeMap<String, String>,
    /// The number of connections made, by target.
    connections: BTreeMap<String, usize>,
    /// Links (from, to) that drop everything.
    cut: BTreeSet<(String, String)>,
    /// Addresses that reject all calls, and get the responses to their own.
    blocked: BTreeSet<String>,
    /// Links that drop only log entries and snapshots.
    starved: BTreeSet<(String, String)>,
    /// Links on which probes time out.
    without_probes: BTreeSet<(String, String)>,
    /// Links on which each append response waits for a permit.
    held: BTreeMap<(String, String), Arc<Semaphore>>,
    loses_next_proposal_response: bool,
    /// The number of dropped messages, by link and lane.
    stopped: BTreeMap<(String, String, Lane), usize>,
    /// The number of calls to addresses where nothing listens.
    unreachable_calls: usize,
    /// The newest log format that each of these replicas reports.
    formats: BTreeMap<String, BatchFormat>,
}

impl Net {
    /// The transport for the replica at `address`.
    pub(super) fn at(&self, address: &str) -> Arc<dyn Transport> {
        Arc::new(Endpoint { net: self.clone(), address: address.to_owned() })
    }

    pub(super) fn serve(&self, address: &str, service: Service) {
        self.inner.lock().services.insert(address.to_owned(), service);
    }

    pub(super) fn leave(&self, address: &str) {
        self.inner.lock().services.remove(address);
    }

    /// Puts a service that is not a replica at `address`. Every call to it returns `error`.
    pub(super) fn add_non_replica(&self, address: &str, error: CallError) {
        self.inner.lock().non_replicas.insert(address.to_owned(), error);
    }

    /// Makes a replica report this as the newest log format that it supports, like another version.
    pub(super) fn set_newest_format(&self, address: &str, format: BatchFormat) {
        self.inner.lock().formats.insert(address.to_owned(), format);
    }

    /// Cuts one direction.
    pub(super) fn cut(&self, from: &str, to: &str) {
        self.inner.lock().cut.insert((from.to_owned(), to.to_owned()));
    }

    /// Cuts one direction for log entries and snapshots only.
    pub(super) fn cut_replication(&self, from: &str, to: &str) {
        self.inner.lock().starved.insert((from.to_owned(), to.to_owned()));
    }

    /// Rejects the calls to a replica, as a firewall does. Its own calls pass.
    pub(super) fn block(&self, address: &str) {
        self.inner.lock().blocked.insert(address.to_owned());
    }

    /// Makes probes in one direction time out.
    pub(super) fn lose_probes(&self, from: &str, to: &str) {
        self.inner.lock().without_probes.insert((from.to_owned(), to.to_owned()));
    }

    /// Drops the response to the next forwarded batch, on any link.
    pub(super) fn lose_next_proposal_response(&self) {
        self.inner.lock().loses_next_proposal_response = true;
    }

    pub(super) fn loses_next_proposal_response(&self) -> bool {
        self.inner.lock().loses_next_proposal_response
    }

    /// Holds back append responses. They count as in flight, so cutting the link does not drop them.
    pub(super) fn hold(&self, from: &str, to: &str) {
        let link = (from.to_owned(), to.to_owned());
        self.inner.lock().held.insert(link, Arc::new(Semaphore::new(0)));
    }

    /// Delivers the next held response.
    pub(super) fn release(&self, from: &str, to: &str) {
        self.inner.lock().held[&(from.to_owned(), to.to_owned())].add_permits(1);
    }

    /// Makes `name` resolve to `address` for new connections.
    pub(super) fn set_dns(&self, name: &str, address: &str) {
        self.inner.lock().names.insert(name.to_owned(), address.to_owned());
    }

    /// How many connections to a name or an address were made so far.
    pub(super) fn connections_to(&self, name: &str) -> usize {
        self.inner.lock().connections.get(name).copied().unwrap_or(0)
    }

    /// Cuts a replica off from all others.
    pub(super) fn isolate(&self, address: &str) {
        let others: Vec<String> = self.inner.lock().services.keys().cloned().collect();
        for other in others.iter().filter(|other| *other != address) {
            self.cut(address, other);
            self.cut(other, address);
        }
    }

    pub(super) fn heal(&self) {
        let mut inner = self.inner.lock();
        inner.cut.clear();
        inner.starved.clear();
        for gate in std::mem::take(&mut inner.held).values() {
            gate.close();
        }
    }

    /// The number of calls to addresses where nothing listens.
    pub(super) fn unreachable_calls(&self) -> usize {
        self.inner.lock().unreachable_calls
    }

    /// The number of messages dropped on a link and lane.
    pub(super) fn dropped(&self, from: &str, to: &str, lane: Lane) -> usize {
        let link = (from.to_owned(), to.to_owned(), lane);
        self.inner.lock().stopped.get(&link).copied().unwrap_or(0)
    }

    fn check_link(&self, from: &str, to: &str, lane: Lane) -> Result<(), CallError> {
        let (mut inner, link) = (self.inner.lock(), (from.to_owned(), to.to_owned()));
        let starved = lane != Lane::Control && inner.starved.contains(&link);
        if starved || inner.cut.contains(&link) {
            *inner.stopped.entry((link.0, link.1, lane)).or_default() += 1;
            Err(CallError::Unreachable("the link is cut".to_owned()))
        } else {
            Ok(())
        }
    }
}

struct Endpoint {
    net: Net,
    address: String,
}

impl Transport for Endpoint {
    fn connect(&self, address: &str, lane: Lane) -> Arc<dyn Peer> {
        let mut inner = self.net.inner.lock();
        *inner.connections.entry(address.to_owned()).or_default() += 1;
        let to = inner.names.get(address).map_or(address, String::as_str).to_owned();
        Arc::new(Link { net: self.net.clone(), from: self.address.clone(), to, lane })
    }
}

#[derive(Clone)]
struct Link {
    net: Net,
    from: String,
    to: String,
    lane: Lane,
}

/// Encodes and decodes a message, as the real transport does.
fn round_trip<T: Message + Default>(message: &T) -> T {
    T::decode(message.encode_to_vec().as_slice()).unwrap()
}

impl Link {
    fn check_outbound(&self) -> Result<(), CallError> {
        if self.net.inner.lock().blocked.contains(&self.to) {
            return Err(CallError::Unreachable("the port is blocked".to_owned()));
        }
        self.net.check_link(&self.from, &self.to, self.lane)
    }

    /// The request has arrived, so the error must not say that it was never sent.
    fn check_inbound(&self) -> Result<(), CallError> {
        let checked = self.net.check_link(&self.to, &self.from, self.lane);
        checked.map_err(|_| CallError::Lost("the link is cut".to_owned()))
    }

    /// Carries an append response back to the caller, waiting while it is held.
    async fn deliver_response(&self) -> Result<(), CallError> {
        let link = (self.to.clone(), self.from.clone());
        let gate = self.net.inner.lock().held.get(&link).cloned();
        let Some(gate) = gate.filter(|_| self.lane == Lane::Log) else {
            return self.check_inbound();
        };
        let passed = gate.acquire().await.map_err(|_| CallError::Lost("held back".to_owned()))?;
        passed.forget();
        Ok(())
    }

    fn target(&self) -> Result<Service, CallError> {
        self.check_outbound()?;
        let mut inner = self.net.inner.lock();
        if let Some(error) = inner.non_replicas.get(&self.to) {
            return Err(error.clone());
        }
        let service = inner.services.get(&self.to).cloned();
        inner.unreachable_calls += usize::from(service.is_none());
        service.ok_or_else(|| CallError::Unreachable("connection refused".to_owned()))
    }

    fn unary<Q, A, F>(
        &self,
        call: Call,
        request: &Q,
        handler: impl FnOnce(Service, Route, Q) -> F + Send + 'static,
    ) -> ResponseFuture<A>
    where
        Q: Message + Default + 'static,
        A: Message + Default,
        F: Future<Output = Result<A, CallError>> + Send + 'static,
    {
        let (link, request) = (self.clone(), round_trip(request));
        async move {
            let handling = handler(link.target()?, call.route, request);
            let response = tokio::time::timeout(call.timeout, handling).await;
            // The call has taken effect even if its response is lost.
            link.check_inbound()?;
            response.unwrap_or(Err(CallError::Timeout)).map(|response| round_trip(&response))
        }
        .boxed()
    }

    /// Passes messages through the link. The first dropped message becomes an error.
    fn transmit<T: Message + Default + 'static>(
        &self,
        messages: RequestStream<T>,
    ) -> impl futures_util::Stream<Item = Result<T, CallError>> + Send + Unpin + 'static {
        let link = self.clone();
        messages.map(move |message| {
            link.check_outbound()?;
            Ok(round_trip(&message))
        })
    }
}

impl Peer for Link {
    fn identify(
        &self,
        call: Call,
        request: v1::IdentifyRequest,
    ) -> ResponseFuture<v1::IdentifyResponse> {
        if self.net.inner.lock().without_probes.contains(&(self.from.clone(), self.to.clone())) {
            return Box::pin(std::future::ready(Err(CallError::Timeout)));
        }
        let format_of = |address| self.net.inner.lock().formats.get(address).map(|it| it.number());
        let (of_sender, of_receiver) = (format_of(&self.from), format_of(&self.to));
        self.unary(
            call,
            &request,
            move |service, route, mut request: v1::IdentifyRequest| async move {
                if let Some((sender, format)) = request.sender.as_mut().zip(of_sender) {
                    sender.batch_format_max = format;
                }
                let mut response = service.identify(route, &request)?;
                response.batch_format_max = of_receiver.unwrap_or(response.batch_format_max);
                Ok(response)
            },
        )
    }

    fn vote(&self, call: Call, request: v1::VoteRequest) -> ResponseFuture<v1::VoteResponse> {
        self.unary(call, &request, |service, route, request| async move {
            service.vote(route, request).await
        })
    }

    fn append(
        &self,
        call: Call,
        requests: RequestStream<v1::AppendRequest>,
    ) -> ResponseFuture<ResponseStream<v1::AppendResponse>> {
        let link = self.clone();
        async move {
            let mut served = link.target()?.append(call.route, link.transmit(requests))?;
            // Like a real server, this one keeps working while its responses are in flight.
            let (sender, mut sent) = tokio::sync::mpsc::channel(1024);
            tokio::spawn(async move {
                let serve = async {
                    while let Some(response) = served.next().await {
                        drop(sender.send(response).await);
                    }
                };
                tokio::select! { () = serve => {}, () = sender.closed() => {} }
            });
            let responses = futures_util::stream::poll_fn(move |context| sent.poll_recv(context));
            let back = link.clone();
            Ok(responses
                .then(move |response| {
                    let back = back.clone();
                    async move {
                        back.deliver_response().await?;
                        Ok(round_trip(&response?))
                    }
                })
                .boxed())
        }
        .boxed()
    }

    fn install_snapshot(
        &self,
        call: Call,
        chunks: RequestStream<v1::SnapshotChunk>,
    ) -> ResponseFuture<v1::InstallSnapshotResponse> {
        let link = self.clone();
        async move {
            let response =
                link.target()?.install_snapshot(call.route, link.transmit(chunks)).await?;
            link.check_inbound()?;
            Ok(round_trip(&response))
        }
        .boxed()
    }

    fn transfer_leader(
        &self,
        call: Call,
        request: v1::TransferLeaderRequest,
    ) -> ResponseFuture<v1::TransferLeaderResponse> {
        self.unary(call, &request, |service, route, request| async move {
            service.transfer_leader(route, request).await
        })
    }

    fn propose(&self, call: Call, request: v1::ProposeRequest) -> ResponseFuture<v1::ProposeReply> {
        let is_lost = std::mem::take(&mut self.net.inner.lock().loses_next_proposal_response);
        self.unary(call, &request, move |service, route, request| async move {
            let response = service.propose(route, request).await;
            if is_lost { Err(CallError::Lost("dropped".to_owned())) } else { response }
        })
    }

    fn check_link(&self, call: Call, request: CheckRequest) -> ResponseFuture<CheckResponse> {
        self.unary(call, &request, |service: Service, route, request| async move {
            service.check_link(route, &request)
        })
    }

    fn read_index(
        &self,
        call: Call,
        request: v1::ReadIndexRequest,
    ) -> ResponseFuture<v1::ReadIndexResponse> {
        self.unary(call, &request, |service, route, request| async move {
            service.read_index(route, request).await
        })
    }

    fn change_members(
        &self,
        call: Call,
        request: v1::ChangeMembersRequest,
    ) -> ResponseFuture<v1::ChangeMembersResponse> {
        self.unary(call, &request, |service, route, request| async move {
            service.change_members(route, request).await
        })
    }
}
