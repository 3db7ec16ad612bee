//! The web UI of another node, and sign-ins.
