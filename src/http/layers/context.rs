//! The state of the layers of one route.

use std::sync::Arc;

use http::Uri;

use crate::http::capacity::concurrency::ConcurrencyLimit;
use crate::http::routing::{GroupPath, Paths, RouteSpec};
use crate::http::state::AppState;

/// What the layers know about the route that they wrap.
pub(super) struct RouteContext {
    pub(super) state: Arc<AppState>,
    pub(super) spec: RouteSpec,
    pub(super) paths: Arc<Paths>,
    /// The concurrency slots that all routes share. Pushes have their own.
    pub(super) slots: Arc<ConcurrencyLimit>,
}

impl RouteContext {
    /// The group in the path, if this route has one.
    pub(super) fn group(&self, uri: &Uri) -> Option<GroupPath> {
        self.spec.has_group().then(|| self.state.options.group_path(uri.path())).flatten()
    }
}
