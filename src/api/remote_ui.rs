//! The routes of the remote web UI.

use super::route_group::routes;

routes![];
