//! `up` under a real `systemd --user`.
