//! The calls of the peer protocol over the simulated network.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use futures_util::{FutureExt, Stream, StreamExt, stream};
use parking_lot::Mutex;
use prost::Message;

use super::SimNet;
use crate::pb::links::{CheckRequest, CheckResponse};
use crate::pb::v1;
use crate::peers::{
    Call, CallError, Lane, Peer, RequestStream, Resolver, ResponseFuture, ResponseStream, Route,
    Transport,
};
use crate::replica::service::Service;
use crate::replica::tests::sim::disk::Process;
use crate::replica::tests::sim::dns::to_socket;
use crate::replica::tests::sim::tcp::{Connection, Direction};

impl SimNet {
    pub(in super::super) fn at(
        &self,
        address: &str,
        process: &Process,
        resolver: Resolver,
    ) -> Arc<dyn Transport> {
        Arc::new(Endpoint {
            net: self.clone(),
            address: to_socket(address),
            resolver,
            process: process.clone(),
        })
    }
}

struct Endpoint {
    net: SimNet,
    address: String,
    resolver: Resolver,
    process: Process,
}

impl Transport for Endpoint {
    fn resolver(&self) -> Resolver {
        self.resolver.clone()
    }

    fn connect(&self, address: &str, _lane: Lane) -> Arc<dyn Peer> {
        let (net, from, to) = (self.net.clone(), self.address.clone(), to_socket(address));
        let tcp = Connection::new(address, self.resolver.clone());
        Arc::new(Link { net, from, to, process: self.process.clone(), tcp })
    }
}

#[derive(Clone)]
struct Link {
    net: SimNet,
    from: String,
    to: String,
    /// The sender's process.
    process: Process,
    tcp: Connection,
}

fn round_trip<T: Message + Default>(message: &T) -> T {
    T::decode(message.encode_to_vec().as_slice()).unwrap()
}

fn unreachable() -> CallError {
    CallError::Unreachable("no route to host".to_owned())
}

fn refused() -> CallError {
    CallError::NotListening("connection refused".to_owned())
}

impl Link {
    fn for_new_call(&self) -> Link {
        Link { tcp: self.tcp.for_new_call(), ..self.clone() }
    }

    async fn dial(&self) -> Result<(), CallError> {
        if self.net.inner.lock().refused.contains(&(self.from.clone(), self.to.clone())) {
            return Err(refused());
        }
        self.tcp.dial(|| self.target().ok().map(|(_, process)| process)).await
    }

    /// Delays one message of this size, and fails if it is lost.
    async fn pass(&self, direction: Direction, bytes: usize) -> Result<(), CallError> {
        let link = match direction {
            Direction::Request => (self.from.clone(), self.to.clone()),
            Direction::Response => (self.to.clone(), self.from.clone()),
        };
        self.tcp.send(direction, bytes, || self.net.inner.lock().mtu.get(&link).copied()).await?;
        self.net.pass(&link.0, &link.1).await
    }

    fn target(&self) -> Result<(Service, Process), CallError> {
        let net = self.net.inner.lock();
        let target = net.services.get(&self.to).filter(|(_, process)| process.is_alive());
        target.cloned().ok_or_else(if net.silent.contains(&self.to) {
            unreachable
        } else {
            refused
        })
    }

    /// Decides whether to duplicate a message, and returns the delay of the duplicate. A crashed
    /// process sends nothing.
    fn repeats(&self) -> Option<Duration> {
        let (random, weather) = (&self.net.random, self.net.inner.lock().conditions);
        let again = random.permille(weather.repeated) && self.process.is_alive();
        again.then(|| random.millis(1, 1500))
    }

    /// Delivers a request and its response, unless the target crashes in between.
    async fn deliver<A, F>(
        self,
        bytes: usize,
        handler: impl FnOnce(Service) -> F,
    ) -> Result<A, CallError>
    where
        A: Message + Default,
        F: Future<Output = Result<A, CallError>>,
    {
        if !self.process.is_alive() {
            return Err(unreachable());
        }
        self.dial().await?;
        self.pass(Direction::Request, bytes).await?;
        let (service, process) = self.target()?;
        let response = handler(service).await;
        if !process.is_alive() {
            return Err(CallError::Lost("the peer crashed".to_owned()));
        }
        self.pass(Direction::Response, response.as_ref().map_or(0, A::encoded_len)).await?;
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
        let (route, bytes) = (call.route, request.encoded_len());
        if repeatable && let Some(after) = self.repeats() {
            let (link, request, handler) =
                (self.for_new_call(), round_trip(request), handler.clone());
            tokio::spawn(async move {
                tokio::time::sleep(after).await;
                drop(link.deliver(bytes, move |service| handler(service, route, request)).await);
            });
        }
        let (link, request) = (self.for_new_call(), round_trip(request));
        // Spawned, so that the target keeps handling the request after the caller times out.
        let task =
            tokio::spawn(link.deliver(bytes, move |service| handler(service, route, request)));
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
                link.pass(Direction::Request, message.encoded_len()).await?;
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
        let (link, request) = (self.for_new_call(), round_trip(request));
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
            service.identify(route, &request)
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
                        link.net.promises.record(route.to, vote.unwrap());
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
        let link = self.for_new_call();
        let timeout = call.timeout;
        let opening = async move {
            // As in HTTP/2, opening a stream takes a round trip, but requests are sent without waiting.
            if link.net.extra_latency() + link.net.extra_latency() > timeout {
                tokio::time::sleep(timeout).await;
                return Err(CallError::Timeout);
            }
            link.dial().await?;
            let (service, process) = link.target()?;
            link.net.inner.lock().calls += 1;
            let (repeats, route) = (link.clone(), call.route);
            let votes = Arc::new(Mutex::new(VecDeque::new()));
            let sent = Arc::clone(&votes);
            let requests = requests.inspect(move |request: &v1::AppendRequest| {
                sent.lock()
                    .push_back((request.vote.unwrap(), repeats.net.promises.highest(route.to)));
                repeats.repeat_append(route, request);
            });
            let responses = service.append(call.route, link.transmit(requests.boxed(), false))?;
            let responses = responses.then(move |response| {
                let (link, process, vote) =
                    (link.clone(), process.clone(), votes.lock().pop_front());
                async move {
                    let response = response?;
                    if !process.is_alive() {
                        return Err(CallError::Lost("the peer crashed".to_owned()));
                    }
                    link.net.promises.check_append(route.to, vote.unwrap(), &response);
                    link.pass(Direction::Response, response.encoded_len()).await?;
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
        let link = self.for_new_call();
        let sent = async move {
            link.dial().await?;
            let (service, process) = link.target()?;
            let chunks = link.transmit(chunks, true);
            let response = service.install_snapshot(call.route, chunks).await?;
            if !process.is_alive() {
                return Err(CallError::Lost("the peer crashed".to_owned()));
            }
            link.pass(Direction::Response, response.encoded_len()).await?;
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
