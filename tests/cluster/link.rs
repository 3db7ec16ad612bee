//! `share --link` and `receive --link`.
