//! Temporary links by which a browser on the local network downloads or uploads files.
