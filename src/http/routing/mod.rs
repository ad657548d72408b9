//! Builds an axum router from a table of routes, with the Pushgateway's path rules around it.

mod paths;
mod pattern;
mod spec;
pub(crate) mod url;

use std::collections::BTreeMap;

use axum::Router;
use axum::handler::Handler;
use axum::routing::{MethodFilter, MethodRouter, any, any_service, on_service};
use http::Method;

pub(super) use self::paths::{GroupPath, Miss, Paths, normalized};
pub(super) use self::pattern::Pattern;
pub(super) use self::spec::{Permission, RouteSpec, Slot};

/// One line of the route table. `S` is the state that the handler extracts.
pub(super) struct Route<S> {
    pub(super) method: Method,
    pub(super) pattern: Pattern,
    pub(super) spec: RouteSpec,
    pub(super) handler: MethodRouter<S>,
}

impl<S: Clone + Send + Sync + 'static> Route<S> {
    /// A `RouteSpec` cannot be made without a permission, so neither can a route.
    pub(super) fn new<T: 'static>(
        method: Method,
        pattern: Pattern,
        handler: impl Handler<T, S>,
        spec: RouteSpec,
    ) -> Route<S> {
        Route { method, pattern, spec, handler: any(handler) }
    }
}

/// The methods and paths of these routes.
pub(super) fn paths_of<S>(route_prefix: &str, routes: &[Route<S>]) -> Paths {
    let routes = routes.iter().map(|route| (route.method.clone(), route.pattern.clone()));
    Paths::new(route_prefix, routes.collect())
}

/// A router for these routes, whose state must be set. `unmatched` gets all other requests.
///
/// Of two routes for the same method and path, the first wins.
pub(super) fn router(routes: &[Route<()>], unmatched: &MethodRouter) -> Router {
    let mut by_path = BTreeMap::<String, Vec<&Route<()>>>::new();
    for own in routes {
        // axum picks the path first and then the method, so a path also needs the wildcards above it.
        let covers = |other: &&Route<()>| {
            let is_wildcard = matches!(other.pattern, Pattern::Below(_));
            other.pattern == own.pattern
                || (is_wildcard && other.pattern.matches(own.pattern.root().as_bytes()))
        };
        for path in own.pattern.axum_paths() {
            by_path.entry(path).or_default().extend(routes.iter().filter(covers));
        }
    }
    let mut app = Router::new().fallback_service(unmatched.clone());
    for (path, routes) in by_path {
        // Without a HEAD route, axum would use the GET route. The Pushgateway responds with 405.
        let handlers = routes.iter().map(|route| (route.method.clone(), &route.handler));
        let (mut methods, mut taken) = (any_service(unmatched.clone()), Vec::new());
        for (method, handler) in handlers.chain([(Method::HEAD, unmatched)]) {
            if let Ok(filter) = MethodFilter::try_from(method)
                && !taken.contains(&filter)
            {
                methods = methods.merge(on_service(filter, handler.clone()));
                taken.push(filter);
            }
        }
        app = app.route(&path, methods);
    }
    app
}
