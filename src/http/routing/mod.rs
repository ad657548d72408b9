//! Builds an axum router from a table of routes, with the Pushgateway's path rules around it.

mod group_path;
mod paths;
mod pattern;
mod spec;
pub(crate) mod url;

use std::collections::BTreeMap;
use std::convert::Infallible;

use axum::Router;
use axum::extract::Request;
use axum::response::Response;
use axum::routing::{MethodFilter, any_service};
use http::Method;
use tower::Service;

pub(super) use self::group_path::{GroupPath, PathKind};
pub(super) use self::paths::{Miss, Paths, is_change, normalized, without_doubled_slash};
pub(super) use self::pattern::Pattern;
pub(super) use self::spec::{Permission, RouteSpec, Slot};

/// One line of the route table.
pub(super) struct Route<H> {
    pub(super) method: Method,
    pub(super) pattern: Pattern,
    pub(super) spec: RouteSpec,
    pub(super) handler: H,
}

/// The methods and paths of these routes.
pub(super) fn paths<H>(route_prefix: &str, routes: &[Route<H>]) -> Paths {
    let routes = routes.iter().map(|route| (route.method.clone(), route.pattern.clone()));
    Paths::new(route_prefix, routes.collect())
}

/// A router that sends each route's requests to `service(route)`, and all others to `unmatched`.
///
/// Of two routes for the same method and path, the first wins.
pub(super) fn router<H, T>(
    routes: &[Route<H>],
    service: impl Fn(&Route<H>) -> T,
    unmatched: &T,
) -> Router
where
    T: Service<Request, Response = Response, Error = Infallible> + Clone + Send + Sync + 'static,
    T::Future: Send,
{
    let mut by_path = BTreeMap::<String, Vec<&Route<H>>>::new();
    for route in routes {
        // axum picks the path first and then the method, so a path also needs the wildcards above it.
        let covers = |other: &&Route<H>| {
            let is_wildcard = !matches!(other.pattern, Pattern::Exact(_));
            other.pattern == route.pattern
                || (is_wildcard && other.pattern.matches(route.pattern.root().as_bytes()))
        };
        for path in route.pattern.axum_paths() {
            by_path.entry(path).or_default().extend(routes.iter().filter(covers));
        }
    }
    let mut app = Router::new().fallback_service(unmatched.clone());
    for (path, routes) in by_path {
        let services = routes.iter().map(|route| (route.method.clone(), service(route)));
        let mut methods = any_service(unmatched.clone());
        let mut added = Vec::new();
        // Without a HEAD route, axum would use the GET route. The Pushgateway responds with 405.
        for (method, service) in services.chain([(Method::HEAD, unmatched.clone())]) {
            if let Ok(filter) = MethodFilter::try_from(method)
                && !added.contains(&filter)
            {
                methods = methods.on_service(filter, service);
                added.push(filter);
            }
        }
        app = app.route(&path, methods);
    }
    app
}
