//! Checks of the synced folders.

use kith_api::folders::{Polling, quantity};

use super::{ok, warning};
use crate::cli::doctor::Check;
use crate::cli::doctor::facts::{DaemonAnswer, Facts};

pub(super) fn checks(facts: &Facts, out: &mut Vec<Check>) {
    let DaemonAnswer::Answers(answers) = &facts.daemon else { return };
    if answers.is_removed {
        // No remedy for a folder works until this device has joined again.
        return;
    }
    let folders = &answers.folders;
    let has_problem = answers.status.problem_list.iter().any(|one| one.folder.is_some())
        || folders.iter().any(|folder| folder.problems().next().is_some());
    if !folders.is_empty() && !has_problem {
        let count = quantity(folders.len() as u64, "synced folder");
        out.push(ok("folders", format!("{count}, no problems")));
    }
    let polled = folders.iter().filter(|folder| folder.polling == Some(Polling::WatchLimit));
    let polled: Vec<&str> = polled.map(|folder| folder.name.as_str()).collect();
    if !polled.is_empty() {
        out.push(warning(
            "folders",
            format!("the inotify watch limit is reached, so changes take up to 30 seconds in {}", polled.join(", ")),
            "raise it: sudo sysctl fs.inotify.max_user_watches=1048576, and add that setting to /etc/sysctl.d",
        ));
    }
}
