//! The last step of a recovery: its attributes.

use std::io;
use std::path::Path;

use kith_folders::attributes::{AttributeReport, Attributes, WantedAttributes};
use kith_folders::replica::recovery::Recovery;
use kith_os::{CAPABILITIES, Dir, Faults};

use super::UnfinishedRecovery;
use crate::attributes::AttributeWriter;

const OWNER_BITS: u32 = 0o700;

/// Gives the recovered paths their attributes. `is_complete`: whether the recovery ends with that.
/// Otherwise its directories stay open to their owner, so that it can be repeated.
pub fn finish_recovery(
    dir: &Path,
    recovery: &Recovery,
    is_wanted: impl Fn(&str) -> bool,
    is_complete: bool,
) -> io::Result<AttributeReport> {
    let top = Dir::open(dir, &Faults::from_environment())?;
    let mut writer = AttributeWriter::new(&top, false);
    for mut wanted in recovery.attributes(is_wanted).take_while(|_| CAPABILITIES.modes) {
        if wanted.attributes.is_directory() && !is_complete {
            wanted.attributes.mode |= OWNER_BITS;
        }
        writer.write(&wanted);
    }
    top.sync_file_system()?;
    if is_complete {
        UnfinishedRecovery::end(dir)?;
    }
    if let Some(recorded) = recovery.attributes_of_root().filter(|_| CAPABILITIES.modes) {
        // A directory above the original may have been what kept other users out. So this one never
        // becomes more open than it is, and gets no access list.
        let extended = recorded.extended.iter().filter(|(name, _)| !name.starts_with(b"system."));
        let attributes = Attributes {
            mode: top.meta()?.mode & (recorded.mode | OWNER_BITS),
            extended: extended.cloned().collect(),
            ..recorded
        };
        writer.write(&WantedAttributes {
            path: "".into(),
            attributes,
            version: None,
            twin: None,
            is_new: false,
        });
    }
    Ok(writer.report)
}
