//! Shows messages as desktop notifications.

use std::io;

use kith_api::shapes::Received;
use kith_os::notifications::{Desktop, Urgency};
use kith_text::{escape, written};

use crate::cli::base::output::print_note;

/// Maximum number of notices for letters that come together.
const NOTICES_AT_ONCE: usize = 10;
/// Maximum number of characters of a letter in its notice.
const TEXT_CHARS_MAX: usize = 300;

/// Shows letters as notices. If there is no desktop, a message says so once, and the letters are only printed.
pub struct Notices {
    desktop: Option<Desktop>,
    told: bool,
}

impl Notices {
    /// Finds the desktop.
    pub fn begin() -> Notices {
        let mut notices = Notices { desktop: None, told: false };
        notices.connect();
        notices
    }

    fn connect(&mut self) {
        match Desktop::find() {
            Ok(desktop) => self.desktop = Some(desktop),
            Err(error) => self.failed(&error),
        }
    }

    fn failed(&mut self, error: &io::Error) {
        self.desktop = None;
        if !std::mem::replace(&mut self.told, true) {
            print_note(&format!(
                "desktop notifications are unavailable ({error}); messages are still printed"
            ));
        }
    }

    /// Shows a notice for each letter. If there are more than `NOTICES_AT_ONCE` letters, a last notice says how many
    /// others came.
    pub fn show(&mut self, letters: &[Received]) {
        if self.desktop.is_none() && !letters.is_empty() {
            // The desktop may have started since the last attempt.
            self.connect();
        }
        let (each, others) = letters.split_at(letters.len().min(NOTICES_AT_ONCE));
        let mut notices: Vec<(String, String)> = each.iter().map(notice).collect();
        if !others.is_empty() {
            notices.push((format!("{} more messages", others.len()), String::new()));
        }
        for (title, text) in notices {
            let Some(desktop) = &self.desktop else { return };
            if let Err(error) = desktop.show(&title, &text, Urgency::Normal) {
                self.failed(&error);
            }
        }
    }
}

/// Title and text of the notice for a letter.
fn notice(letter: &Received) -> (String, String) {
    let from = match letter.label.as_str() {
        "" => letter.from.0.short(),
        label => escape(label),
    };
    let mut text = written(letter.text.as_deref().unwrap_or("[binary data]")).join("\n");
    if let Some((end, _)) = text.char_indices().nth(TEXT_CHARS_MAX) {
        text.truncate(end);
        text.push('…');
    }
    (format!("Message from {from}"), text)
}
