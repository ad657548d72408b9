//! Reads and patches the status of pods, with the credentials of a service account.

use std::net::IpAddr;
use std::time::Duration;

use http::header::{CONTENT_TYPE, USER_AGENT};
use http::{Method, StatusCode};
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::{Value, json};
use tokio::time::Instant;

use crate::client::transport::first_of_repeated;
use crate::client::{AGENT, Client, Response};
use crate::ctl::Failure;
use crate::ctl::args::Sidecar;
use crate::time::clock::{Clock, rfc3339};

/// The reason in the `Ready` condition of a marked pod.
const REASON: &str = "ReplicaUnreachable";
const TIMEOUT: Duration = Duration::from_secs(3);

/// The manifest of a pod.
pub(super) struct Pod(Value);

impl Pod {
    fn text(&self, pointer: &str) -> Option<&str> {
        self.0.pointer(pointer)?.as_str()
    }

    fn ready_condition(&self, field: &str) -> Option<&str> {
        let mut conditions = self.0.pointer("/status/conditions")?.as_array()?.iter();
        conditions.find(|it| it["type"] == "Ready")?.get(field)?.as_str()
    }

    /// Its address, if a Service sends requests there.
    pub(super) fn serving_address(&self) -> Option<IpAddr> {
        let serves = self.ready_condition("status") == Some("True")
            && self.text("/metadata/deletionTimestamp").is_none();
        self.text("/status/podIP").filter(|_| serves)?.parse().ok()
    }
}

pub(super) struct ApiServer<'a> {
    pub(super) args: &'a Sidecar,
}

impl<'a> ApiServer<'a> {
    /// Reads a pod, on the first new connection that responds: an API server may have died with the node.
    pub(super) async fn connect(
        &self,
        pod: &str,
    ) -> Result<(Connection<'a>, Option<Pod>), Failure> {
        let file = |name| Some(self.args.service_account.join(name));
        let server = self.args.api_server.clone().load_access(file("ca.crt"), file("token"));
        let server = &server.map_err(Failure::local)?;
        let attempt = || async move {
            let mut connection =
                Connection { client: Client::new(server.clone()), args: self.args };
            Some((connection.send(Method::GET, pod, "", String::new()).await, connection))
        };
        let (response, connection) = first_of_repeated(attempt).await;
        let found = Some(response?).filter(|it| it.status != StatusCode::NOT_FOUND);
        Ok((connection, found.as_ref().map(parse).transpose()?))
    }

    /// Checks the network path and the permissions, with a dry run on this pod.
    pub(super) async fn check_access(&self) -> Result<(), Failure> {
        let (mut connection, _) = self.connect(&self.args.pod).await?;
        let sent = connection.send(Method::PATCH, &self.args.pod, "?dryRun=All", "{}".to_owned());
        parse(&sent.await?).map(drop)
    }
}

pub(super) struct Connection<'a> {
    client: Client,
    args: &'a Sidecar,
}

impl Connection<'_> {
    /// A member that the Role does not name cannot have a mark.
    pub(super) async fn is_marked(&mut self, name: &str) -> Result<bool, Failure> {
        let response = self.send(Method::GET, name, "", String::new()).await?;
        let is_foreign = matches!(response.status, StatusCode::NOT_FOUND | StatusCode::FORBIDDEN);
        Ok(!is_foreign && parse(&response)?.ready_condition("reason") == Some(REASON))
    }

    /// Fails if the pod has changed or was replaced since it was read.
    pub(super) async fn mark(&mut self, name: &str, pod: &Pod) -> Result<(), Failure> {
        let patch = json!({
            "metadata": {
                "uid": pod.text("/metadata/uid"),
                "resourceVersion": pod.text("/metadata/resourceVersion"),
            },
            "status": {"conditions": [{
                "type": "Ready",
                "status": "False",
                "reason": REASON,
                "message": format!("The leader {} gets no response from this pod.", self.args.pod),
                "lastTransitionTime": rfc3339(Clock::System.now()),
            }]},
        });
        parse(&self.send(Method::PATCH, name, "", patch.to_string()).await?).map(drop)
    }

    async fn send(
        &mut self,
        method: Method,
        pod: &str,
        query: &str,
        body: String,
    ) -> Result<Response, Failure> {
        let client = &mut self.client;
        let [namespace, pod] =
            [&self.args.namespace, pod].map(|it| utf8_percent_encode(it, NON_ALPHANUMERIC));
        let path = format!("/api/v1/namespaces/{namespace}/pods/{pod}/status{query}");
        let headers =
            [(CONTENT_TYPE, "application/strategic-merge-patch+json"), (USER_AGENT, AGENT)];
        let response =
            client.exchange(method, &path, &headers, body, Instant::now() + TIMEOUT).await;
        response.map_err(|err| Failure::NoResponse(format!("{}: {err}", client.endpoint.url)))
    }
}

fn parse(response: &Response) -> Result<Pod, Failure> {
    let body: Value = serde_json::from_slice(&response.body).unwrap_or_default();
    if response.status.is_success() && body.is_object() {
        return Ok(Pod(body));
    }
    let message = body.get("message").and_then(Value::as_str);
    Err(response.rejection(message.map_or_else(|| response.summary(), str::to_owned)).into())
}
