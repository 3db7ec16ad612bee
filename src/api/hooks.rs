//! The routes of hooks.

use super::route_group::routes;

routes![];

/// Whether a request waits for hooks, which have timeouts of their own.
pub(super) fn may_take_long(path: &str) -> bool {
    path == "/api/v1/hooks/test"
}
