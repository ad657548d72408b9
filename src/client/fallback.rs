//! Connects directly if the proxy fails, rejects a request or is silent. Many hosts have a proxy
//! variable for the internet, and a gateway that this proxy cannot reach.

use std::time::Duration;

use http::Method;
use http_body_util::Full;
use hyper::body::Body as _;
use tokio::sync::Notify;
use tokio::time::sleep;

use super::IDEMPOTENCY_KEY;
use super::connections::{Connections, Head, Outcome, Request, send_via};
use super::endpoint::{Endpoint, Scheme};
use super::error::RequestError::{NotSent, Unanswered};
use super::proxy::Proxy;
use super::response::is_html;
use super::transport::Timeout;

/// How long the proxy may be silent before the direct attempt joins; at most ¼ of the timeout.
const HEAD_START: Duration = Duration::from_secs(2);

pub(super) async fn send(
    endpoint: &Endpoint,
    idle: Option<Connections>,
    request: http::Result<Request>,
    timeout: Timeout,
) -> Outcome {
    let request = request.map_err(|err| NotSent(err.to_string()))?;
    let proxy = endpoint.access.proxy.as_deref();
    // A proxy's 5xx or silence would leave the outcome unknown, so a read finds the route first.
    if let Some(proxy) = proxy.filter(|it| it.is_bypassed.get().is_none())
        && !is_repeatable(&request)
        && let Ok(probe) = endpoint.request(&Method::GET, "/-/healthy", &[], Full::default())
    {
        let outcome = Box::pin(race(proxy, endpoint, None, probe, timeout)).await;
        outcome.map_err(|err| NotSent(err.to_string()))?;
    }
    match proxy.filter(|it| it.is_bypassed.get() != Some(&true)) {
        Some(proxy) => Box::pin(race(proxy, endpoint, idle, request, timeout)).await,
        None => send_via(None, endpoint, idle, request, timeout).await,
    }
}

async fn race(
    proxy: &Proxy,
    endpoint: &Endpoint,
    idle: Option<Connections>,
    request: Request,
    timeout: Timeout,
) -> Outcome {
    let proxy_failed = Notify::new();
    let is_read = request.method().is_safe();
    // An attempt returns `Err` with a final outcome, which cancels the other attempt.
    let attempt = |via, idle| {
        let sent = send_via(via, endpoint, idle, request.clone(), timeout);
        async move {
            let outcome = sent.await;
            if outcome.as_ref().is_ok_and(|(head, _)| is_from_endpoint(endpoint, head, is_read)) {
                proxy.is_bypassed.get_or_init(|| via.is_none());
                return Err(outcome);
            }
            Ok(outcome)
        }
    };
    let proxied = async {
        let outcome = attempt(Some(proxy), idle).await?;
        if may_be_applied(&outcome) && !is_repeatable(&request) {
            let direct = NotSent("not tried, because the change may have been applied".to_owned());
            return Err(combine(proxy, outcome, Err(direct)));
        }
        proxy_failed.notify_one();
        Ok(outcome)
    };
    let direct = async {
        let head_start = timeout.left().map_or(HEAD_START, |left| HEAD_START.min(left / 4));
        tokio::select! {
            () = proxy_failed.notified() => {}
            () = sleep(head_start), if is_repeatable(&request) => {}
        }
        attempt(None, None).await
    };
    match tokio::try_join!(proxied, direct) {
        Ok((proxied, direct)) => combine(proxy, proxied, direct),
        Err(outcome) => outcome,
    }
}

/// The outcome if neither attempt is known to have reached the gateway.
fn combine(proxy: &Proxy, proxied: Outcome, direct: Outcome) -> Outcome {
    let error =
        if may_be_applied(&proxied) || may_be_applied(&direct) { Unanswered } else { NotSent };
    let Err(direct) = direct else { return direct };
    let why = match &proxied {
        // A Pushgateway does not mark its errors.
        Ok((head, _)) if !is_proxy_error(head) && matches!(direct, NotSent(_)) => return proxied,
        Ok((head, _)) => format!("returned {}", head.status()),
        Err(err) => err.to_string(),
    };
    Err(error(format!("through {}: {why}; directly: {direct}", proxy.variable)))
}

fn is_repeatable(request: &Request) -> bool {
    request.method().is_safe() || request.headers().contains_key(IDEMPOTENCY_KEY)
}

fn may_be_applied(outcome: &Outcome) -> bool {
    match outcome {
        Ok((head, _)) => head.status().is_success() || head.status().is_server_error(),
        Err(err) => matches!(err, Unanswered(_)),
    }
}

/// False if the response may be a proxy's error or login page. A Pushgateway accepts a change
/// with an empty body.
fn is_from_endpoint(endpoint: &Endpoint, head: &Head, is_read: bool) -> bool {
    let is_plausible = !is_html(head.headers()) && (is_read || head.body().is_end_stream());
    endpoint.scheme == Scheme::Https
        || head.headers().keys().any(|name| name.as_str().starts_with("x-quorumgate-"))
        || (head.status().is_success() && is_plausible)
}

fn is_proxy_error(head: &Head) -> bool {
    match head.status().as_u16() {
        200..=299 | 403 | 407 => true,
        // tinyproxy rejects a wrong password with 401.
        300..=399 | 401 | 500.. => is_html(head.headers()),
        _ => false,
    }
}
