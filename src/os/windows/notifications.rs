//! Notifications of an icon in the notification area. Windows shows them as toasts, and they need no registered
//! application.

use std::io;
use std::ptr::null_mut;

use windows_sys::Win32::UI::Shell::{
    NIF_ICON, NIF_INFO, NIF_TIP, NIIF_ERROR, NIM_ADD, NIM_MODIFY, NOTIFYICONDATAW,
    Shell_NotifyIconW,
};
use windows_sys::Win32::UI::WindowsAndMessaging::{IDI_APPLICATION, LoadIconW};

use super::window;
use crate::notifications::Urgency;

#[derive(Clone)]
pub(crate) struct Desktop;

impl Desktop {
    pub(crate) fn find() -> io::Result<Desktop> {
        update(&icon()?).map(|()| Desktop)
    }

    pub(crate) fn show(&self, title: &str, text: &str, urgency: Urgency) -> io::Result<()> {
        let mut icon = icon()?;
        icon.uFlags |= NIF_INFO;
        if urgency == Urgency::Critical {
            icon.dwInfoFlags = NIIF_ERROR;
        }
        icon.szInfoTitle = truncated(title);
        // An empty text would remove the notification.
        icon.szInfo = truncated(if text.is_empty() { " " } else { text });
        update(&icon)
    }
}

fn icon() -> io::Result<NOTIFYICONDATAW> {
    Ok(NOTIFYICONDATAW {
        cbSize: size_of::<NOTIFYICONDATAW>() as u32,
        hWnd: window::handle()?,
        uFlags: NIF_ICON | NIF_TIP,
        // SAFETY: without a module, this loads a shared icon of the system.
        hIcon: unsafe { LoadIconW(null_mut(), IDI_APPLICATION) },
        szTip: truncated("kith"),
        ..Default::default()
    })
}

/// Changes the icon, or adds it at first and after a restart of Explorer.
fn update(icon: &NOTIFYICONDATAW) -> io::Result<()> {
    // SAFETY: the structure states its size, and its strings are terminated.
    let is_done = unsafe {
        Shell_NotifyIconW(NIM_MODIFY, icon) != 0 || Shell_NotifyIconW(NIM_ADD, icon) != 0
    };
    if is_done { Ok(()) } else { Err(io::Error::other("this session has no notification area")) }
}

/// As many whole characters as fit before a final NUL.
fn truncated<const UNITS: usize>(text: &str) -> [u16; UNITS] {
    let mut buffer = [0; UNITS];
    let mut used = 0;
    for character in text.chars() {
        if used + character.len_utf16() >= UNITS {
            break;
        }
        used += character.encode_utf16(&mut buffer[used..]).len();
    }
    buffer
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_text_is_cut_between_characters_and_stays_terminated() {
        assert_eq!(truncated::<3>("abc"), [97, 98, 0]);
        assert_eq!(truncated::<3>("a😀"), [97, 0, 0]);
    }
}
