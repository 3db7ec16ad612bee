//! Notifications by the freedesktop specification.

use std::io;

use crate::notifications::Urgency;

#[derive(Clone)]
pub(crate) struct Desktop {
    /// Whether the desktop reads the text as markup.
    has_markup: bool,
}

impl Desktop {
    pub(crate) fn find() -> io::Result<Desktop> {
        let capabilities = notify_rust::get_capabilities().map_err(io::Error::other)?;
        Ok(Desktop { has_markup: capabilities.iter().any(|name| name == "body-markup") })
    }

    pub(crate) fn show(&self, title: &str, text: &str, urgency: Urgency) -> io::Result<()> {
        let body = if self.has_markup { without_markup(text) } else { text.to_owned() };
        let mut notification = notify_rust::Notification::new();
        notification.appname("kith").summary(title).body(&body);
        if urgency == Urgency::Critical {
            // Some desktops ignore the urgency, and others the timeout.
            notification.urgency(notify_rust::Urgency::Critical);
            notification.timeout(notify_rust::Timeout::Never);
        }
        notification.show().map(drop).map_err(io::Error::other)
    }
}

/// Escapes the characters that begin markup.
fn without_markup(text: &str) -> String {
    text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;")
}

#[cfg(test)]
mod tests;
