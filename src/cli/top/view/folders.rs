//! A line for each synced folder.

use kith_api::folders::{Folder, FolderActivity};
use kith_text::program::KITH;
use ratatui::text::Line;

use super::words::Theme;
use crate::cli::base::layout::fit;
use crate::cli::folders::table::{by_name, folder};

/// One line for each folder, but at most `room` lines. Folders with a problem come first, then those that are not up to
/// date yet.
pub fn lines(folders: &[Folder], room: usize, columns: usize, theme: Theme) -> Vec<Line<'static>> {
    let mut all = by_name(folders);
    all.sort_by_key(|folder| rank(folder));
    let shown = if all.len() > room { room.saturating_sub(1) } else { all.len() };
    let line = |one: &&Folder| {
        let style = if rank(one) == 0 { theme.bad() } else { theme.quiet() };
        Line::styled(fit(&format!("folder {}", folder(one)), columns), style)
    };
    let mut lines: Vec<Line> = all[..shown].iter().map(line).collect();
    if shown < all.len() && room > 0 {
        let more = format!("{} more folders: {KITH} folders", all.len() - shown);
        lines.push(Line::styled(fit(&more, columns), theme.quiet()));
    }
    lines
}

fn rank(folder: &Folder) -> u8 {
    match folder.state {
        _ if folder.problem.is_some() || folder.problems().next().is_some() => 0,
        FolderActivity::Missing | FolderActivity::Held => 0,
        FolderActivity::Syncing | FolderActivity::Scanning | FolderActivity::Paused => 1,
        _ if !folder.notices.is_empty() => 1,
        FolderActivity::Alone | FolderActivity::UpToDate => 2,
    }
}
