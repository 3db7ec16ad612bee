//! The routes of hooks.

use super::route_group::routes;

routes![];
