//! The boot clock.

use windows_sys::Win32::System::SystemInformation::GetTickCount64;

/// The tick count includes sleep and hibernation.
pub(crate) fn boot_ms() -> u64 {
    // SAFETY: the call has no preconditions.
    unsafe { GetTickCount64() }
}
