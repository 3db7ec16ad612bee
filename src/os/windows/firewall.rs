//! Reads the rules of Windows Defender Firewall from the registry, where they are not translated as in `netsh`.

use std::io;

use super::processes::Process;
use super::registry::Key;
use crate::inspect::firewall::inbound;
use crate::inspect::{Firewall, Inbound};
use crate::unless_gone;

const LOCAL: &str = r"SYSTEM\CurrentControlSet\Services\SharedAccess\Parameters\FirewallPolicy";
const POLICY_RULES: &str = r"SOFTWARE\Policies\Microsoft\WindowsFirewall\FirewallRules";

pub(super) fn read(pid: u32, port: u16) -> io::Result<Firewall> {
    let program = Process::open(pid)?.program()?.display().to_string();
    let mut rules = Key::of_machine(&format!(r"{LOCAL}\FirewallRules")).strings()?;
    rules.extend(unless_gone(Key::of_machine(POLICY_RULES).strings())?.unwrap_or_default());
    let [private, public] =
        [("Private", "StandardProfile"), ("Public", "PublicProfile")].map(|(profile, key)| {
            match Key::of_machine(&format!(r"{LOCAL}\{key}")).number("EnableFirewall") {
                Ok(0) => Inbound::Allowed,
                _ => inbound(&rules, profile, &program, port),
            }
        });
    Ok(Firewall::Windows { program, private, public })
}
