//! The header: identity and health of the daemon.

use kith_api::shapes::{Health, Status};
use kith_text::program::KITH;
use ratatui::text::{Line, Span};
use unicode_width::UnicodeWidthStr;

use super::words::{Theme, foreign, or_dash};
use crate::cli::base::layout::fit;
use crate::cli::base::vocabulary::reach;
use crate::cli::base::words::age;
use crate::cli::top::model::Model;
use crate::cli::top::screen::Screen;

const LABEL_COLUMNS_MAX: usize = 24;

/// The identity, followed by the problems.
pub fn lines(
    model: &Model,
    screen: &Screen,
    columns: usize,
    theme: Theme,
    now_ms: u64,
) -> Vec<Line<'static>> {
    let mut first = Vec::new();
    if screen.paused {
        first.extend([Span::styled(" paused, p resumes ", theme.focus()), Span::raw(" ")]);
    }
    match &model.status {
        Some(status) => first.extend(ourselves(status, theme)),
        None => first.push(Span::raw("waiting for the daemon's status")),
    }
    let mut lines = vec![Line::from(first)];
    if let Some((since_ms, why)) = &model.lost {
        let begin =
            format!("NOT CONNECTED for {}, retrying: ", age(now_ms.saturating_sub(*since_ms)));
        let why = foreign(why, columns.saturating_sub(begin.width()));
        lines.push(Line::styled(begin + &why, theme.bad()));
    } else if let Some(problem) = model.status.as_ref().and_then(|status| problems(status, columns))
    {
        lines.push(Line::styled(problem, theme.bad()));
    } else if let Some(note) =
        model.status.iter().flat_map(|all| &all.problem_list).find(|one| !one.muted)
    {
        lines.push(Line::raw(foreign(&format!("note: {}", note.line), columns)));
    }
    lines
}

fn ourselves(status: &Status, theme: Theme) -> Vec<Span<'static>> {
    let health = match status.health {
        Health::Ok if status.unknown_devices > 0 => {
            Span::raw(format!("ok ({} unknown)", status.unknown_devices))
        }
        Health::Ok => Span::styled("ok", theme.good()),
        Health::Degraded => Span::styled("degraded", theme.bad()),
    };
    let up = age(status.uptime_s.saturating_mul(1000));
    let rest = format!(", {}, up {up}, version {}", reach(status), foreign(&status.version, 16));
    vec![
        Span::styled(or_dash(&status.label, LABEL_COLUMNS_MAX), theme.head()),
        Span::raw(format!(" ({}) is ", status.id.0.short())),
        health,
        Span::raw(rest),
    ]
}

fn problems(status: &Status, columns: usize) -> Option<String> {
    let (first, more) = (status.problems.first()?, status.problems.len() - 1);
    let more = if more > 0 { format!(" (and {more} more: {KITH} status)") } else { String::new() };
    let room = columns.saturating_sub(more.width() + 2);
    Some(fit(&format!("! {}{more}", foreign(first, room)), columns))
}
