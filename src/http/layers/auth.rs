//! The authentication layer: identifies the client, and checks the route's permission.

use axum::response::IntoResponse as _;
use http::Uri;
use tokio::time::Instant;

use super::{RouteContext, admission};
use crate::auth::{RequiredAccess, Verb, has_certificate};
use crate::http::request::path::decoded_job;
use crate::http::response::error::ApiError;
use crate::http::response::reply::Reply;
use crate::http::routing::Permission;
use crate::http::state::RequestContext;
use crate::telemetry::audit;

pub(super) async fn authorize(route: &RouteContext, ctx: &mut RequestContext) -> Reply {
    let Some(guard) = &route.state.options.guard else { return admission::admit(route, ctx).await };
    let required_access = || required_access(route, &ctx.head.uri);
    let start = (!ctx.head.method.is_safe()).then(Instant::now);
    let (caller, verdict) =
        Box::pin(guard.check(&ctx.head, ctx.peer, required_access, ctx.timeout)).await;
    let verdict = verdict.and_then(|()| match route.spec.permission {
        Permission::Read => caller.check_read_all(),
        _ => Ok(()),
    });
    // Record it now, because the client may disconnect before the response.
    audit::update_current(|line| {
        line.set_principal(&caller.principal.to_string());
        line.set_subject(caller.subject());
    });
    let mut reply = match verdict {
        Ok(()) => {
            (ctx.caller, ctx.waited) = (caller, start.map(|it| it.elapsed()).unwrap_or_default());
            admission::admit(route, ctx).await
        }
        Err(denial) => ApiError::Denied(denial).into_response(),
    };
    guard.add_response_headers(has_certificate(&ctx.head.extensions), &mut reply);
    reply
}

/// The permission that this request requires; `None` for a public route.
fn required_access(route: &RouteContext, uri: &Uri) -> Option<RequiredAccess> {
    let verb = match route.spec.permission {
        Permission::Public => return None,
        Permission::Read | Permission::ReadGroups => Verb::Read,
        Permission::PushJob | Permission::PushNamed => Verb::Push,
        Permission::DeleteJob | Permission::DeleteSelected => Verb::Delete,
        Permission::Admin => Verb::Admin,
    };
    // The handler changes nothing if the job is not valid base64 or UTF-8.
    let job = route.spec.has_group().then(|| {
        let job = route.group(uri).and_then(|group| decoded_job(&group).ok());
        String::from_utf8_lossy(&job.unwrap_or_default()).into_owned()
    });
    Some(RequiredAccess { verb, job })
}
