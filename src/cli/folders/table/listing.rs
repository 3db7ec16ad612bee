//! Formats the files of a folder.

use jiff::tz::TimeZone;
use kith_api::folders::{FolderListing, Here, ListedEntry, SyncRule, UnaskedMember};
use kith_api::times::local_time;
use kith_store::local_files::page::LocalItemKind;
use kith_text::{first_few, quantity, size};

use crate::cli::base::layout::{Cell, Column, Table};
use crate::cli::base::terminal_style::TerminalStyle;
use crate::cli::base::words::{folder_path, sentence};

const LISTING: [Column; 5] = [
    Column::new("NAME").cut_front(16),
    Column::new("SIZE"),
    Column::new("MODIFIED").spare(0),
    Column::new("WHERE").cut(8),
    Column::new("RULE").spare(1),
];

/// `kith folder ls`, page by page.
pub struct ListingTable {
    table: Table,
    zone: TimeZone,
    has_rows: bool,
    /// Whether an excluded directory has files here, which need not be those that members have.
    is_mixed: bool,
}

impl ListingTable {
    pub fn new(zone: TimeZone, style: TerminalStyle) -> ListingTable {
        ListingTable { table: Table::new(&LISTING, style), zone, has_rows: false, is_mixed: false }
    }

    /// Adds the entries of a page. Returns the lines of the page before it.
    pub fn add(&mut self, page: &FolderListing) -> String {
        let lines = if self.has_rows { self.table.take_lines() } else { String::new() };
        let dir = format!("{}/", page.dir);
        for entry in &page.entries {
            self.has_rows = true;
            self.is_mixed |= entry.here == Here::Some && entry.sync == SyncRule::Excluded;
            let inside = entry.relative.strip_prefix(&dir);
            let slash = if entry.kind == LocalItemKind::Directory { "/" } else { "" };
            let modified =
                (entry.modified_ms != 0).then(|| local_time(entry.modified_ms, &self.zone));
            let sync = match entry.sync {
                SyncRule::Included => "included",
                SyncRule::Partly => "partly",
                SyncRule::OnDemand => "on demand",
                SyncRule::Excluded => "excluded",
                SyncRule::Ignored => "ignored",
            };
            self.table.row([
                (folder_path(inside.unwrap_or(&entry.relative)) + slash).into(),
                Cell::number(size(entry.bytes)),
                modified.unwrap_or_default().into(),
                sentence(&place(entry)).into(),
                sync.to_owned().into(),
            ]);
        }
        lines
    }

    /// The remaining lines, and the totals of the whole listing.
    pub fn finish(self, all: &FolderListing) -> String {
        let mut text = if self.has_rows { self.table.lines() } else { String::new() };
        let known = if all.unasked.is_empty() && !self.is_mixed { "" } else { "at least " };
        let (files, bytes, here) =
            (quantity(all.files, "file"), size(all.bytes), size(all.here_bytes));
        text += &format!("{known}{files}, {bytes}; {here} on this device\n");
        if all.next.is_some() {
            text += "there are more entries; choose a smaller directory, or use --find\n";
        }
        for UnaskedMember { member, why } in &all.unasked {
            text += &(sentence(&format!("{} {why}, so files may be missing", member.label)) + "\n");
        }
        text
    }
}

fn place(entry: &ListedEntry) -> String {
    let holders = first_few(&Vec::from_iter(entry.holders.iter().map(|one| one.label.clone())));
    match entry.here {
        Here::All => "here".into(),
        Here::Some => {
            format!("{} here, {} on {holders}", size(entry.here_bytes), size(entry.held_bytes))
        }
        Here::None => holders,
    }
}
