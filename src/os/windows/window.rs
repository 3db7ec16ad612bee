//! The hidden window of this process. Windows announces a logoff only to windows, and ties notifications to one.

use std::io;
use std::ptr::{null, null_mut};
use std::sync::LazyLock;
use std::sync::mpsc::sync_channel;
use std::time::Duration;

use tokio::sync::watch;
use windows_sys::Win32::Foundation::{HWND, LPARAM, LRESULT, WPARAM};
use windows_sys::Win32::System::LibraryLoader::GetModuleHandleW;
use windows_sys::Win32::UI::WindowsAndMessaging::{
    CreateWindowExW, DefWindowProcW, DispatchMessageW, GetMessageW, MSG, RegisterClassW, WM_CLOSE,
    WM_ENDSESSION, WNDCLASSW,
};

use super::calls::{check, wide};

/// How long the end of the session is delayed. Windows may end the process as soon as the message is answered.
const EXIT_TIMEOUT: Duration = Duration::from_secs(15);

/// The cause of the latest request to stop.
static STOP: LazyLock<watch::Sender<&'static str>> = LazyLock::new(|| watch::Sender::new(""));
/// The address of the window's handle.
static WINDOW: LazyLock<io::Result<usize>> = LazyLock::new(start);

/// The window, which is created at the first call.
pub(super) fn handle() -> io::Result<HWND> {
    match &*WINDOW {
        Ok(address) => Ok(*address as HWND),
        Err(error) => Err(io::Error::new(error.kind(), error.to_string())),
    }
}

/// Changes when the window is asked to stop.
pub(super) fn stop_requests() -> watch::Receiver<&'static str> {
    STOP.subscribe()
}

fn start() -> io::Result<usize> {
    let (sender, receiver) = sync_channel(1);
    std::thread::Builder::new().name("window".into()).spawn(move || {
        let window = create();
        let is_created = window.is_ok();
        if sender.send(window).is_ok() && is_created {
            dispatch_messages();
        }
    })?;
    receiver.recv().map_err(io::Error::other)?
}

/// A message-only window would get no broadcasts, so this is a top-level window that is never shown.
fn create() -> io::Result<usize> {
    let name = wide("kith");
    let name = name.as_ptr();
    // SAFETY: the name is terminated and outlives the calls, which copy it. The null pointers are optional.
    let window = unsafe {
        let module = GetModuleHandleW(null());
        let class = WNDCLASSW {
            lpfnWndProc: Some(on_message),
            hInstance: module,
            lpszClassName: name,
            ..Default::default()
        };
        check(RegisterClassW(&class).into())?;
        CreateWindowExW(0, name, name, 0, 0, 0, 0, 0, null_mut(), null_mut(), module, null())
    };
    // Without a desktop, the call fails but sets no error code.
    if window.is_null() {
        Err(io::Error::other("cannot create a window"))
    } else {
        Ok(window as usize)
    }
}

fn dispatch_messages() {
    let mut message = MSG::default();
    // SAFETY: the pointer is valid, and only messages that were received are dispatched.
    unsafe {
        while GetMessageW(&mut message, null_mut(), 0, 0) > 0 {
            DispatchMessageW(&message);
        }
    }
}

/// # Safety
/// The arguments must be those of a message.
pub(super) unsafe extern "system" fn on_message(
    window: HWND,
    message: u32,
    w: WPARAM,
    l: LPARAM,
) -> LRESULT {
    match message {
        WM_ENDSESSION if w != 0 => {
            if STOP.send("logoff").is_ok() {
                std::thread::sleep(EXIT_TIMEOUT);
            }
            0
        }
        // `taskkill` without `/f`.
        WM_CLOSE => {
            if STOP.send("taskkill").is_err() {
                std::process::exit(1);
            }
            0
        }
        // SAFETY: the arguments are those that Windows has passed.
        _ => unsafe { DefWindowProcW(window, message, w, l) },
    }
}
