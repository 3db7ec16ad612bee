//! Checks of the synced folders.

use super::super::Check;
use super::super::facts::{DaemonAnswer, Facts};
use super::{few, ok, warning};
use crate::api::folders::{PollingReason, quantity};
use crate::text::program::KITH;

pub(super) fn checks(facts: &Facts, out: &mut Vec<Check>) {
    let DaemonAnswer::Answers(answers) = &facts.daemon else { return };
    if answers.is_removed {
        // No remedy for a folder works until this device has joined again.
        return;
    }
    let folders = &answers.folders;
    let mut found = Vec::new();
    for folder in folders {
        for notice in folder.problems() {
            let what = format!("{}: {}", folder.name, notice.text);
            // The commands contain paths, and a line of the report is too short for several.
            let remedy = if notice.fixes.len() > 1 {
                format!("{KITH} folders shows the fixes")
            } else {
                notice.remedy()
            };
            found.push(warning("folders", what, remedy));
        }
    }
    if !folders.is_empty() && found.is_empty() {
        let count = quantity(folders.len() as u64, "synced folder");
        out.push(ok("folders", format!("{count}, no problems")));
    }
    let more = |more| {
        warning(
            "folders",
            format!("{more} more problems"),
            format!("{KITH} folders lists them all"),
        )
    };
    few(&found, Check::clone, more, out);
    let polled = folders.iter().filter(|folder| folder.polling == Some(PollingReason::WatchLimit));
    let polled: Vec<&str> = polled.map(|folder| folder.name.as_str()).collect();
    if !polled.is_empty() {
        out.push(warning(
            "folders",
            format!("the inotify watch limit is reached, so changes take up to 30 seconds in {}", polled.join(", ")),
            "raise it: sudo sysctl fs.inotify.max_user_watches=1048576, and add that setting to /etc/sysctl.d",
        ));
    }
}
