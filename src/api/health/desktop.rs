//! Shows problems and news on the desktop.

use std::io;

use kith_health::Severity;
use kith_os::notifications::{Desktop, Urgency};
use kith_text::{ITEMS_NAMED, escape, escape_to};

use super::shapes::Problem;

/// Maximum width of a problem in a notification.
const COLUMNS_MAX: usize = 200;

/// Shows one notification for all these problems.
pub(super) async fn show(problems: &[Problem]) -> io::Result<()> {
    let title = match problems {
        [one] => format!("kith: a problem on {}", escape(&one.device.label)),
        _ => format!("kith: {} problems", problems.len()),
    };
    let lines = problems.iter().take(ITEMS_NAMED).map(|one| escape_to(&one.line, COLUMNS_MAX));
    let text = Vec::from_iter(lines).join("\n");
    let is_critical = problems.iter().any(|one| one.severity == Severity::Critical);
    let urgency = if is_critical { Urgency::Critical } else { Urgency::Normal };
    tokio::task::spawn_blocking(move || Desktop::find()?.show(&title, &text, urgency)).await?
}

/// Shows a notification about something that is no problem.
pub(super) async fn show_news(title: &'static str, text: String) -> io::Result<()> {
    tokio::task::spawn_blocking(move || Desktop::find()?.show(title, &text, Urgency::Normal))
        .await?
}
