//! Reads the environment file of a system service.

use std::path::Path;

use super::config_file::content;
use super::error::CliError;

/// The variables in the environment file of a system service. A missing file has none.
pub fn environment_variables(file: &Path) -> Result<Vec<(String, String)>, CliError> {
    let text = content(file).map_err(|error| {
        let (exit, why, _) = error.words();
        CliError::new(exit, "cannot read the service's variables", why, "repeat this as root")
    })?;
    Ok(variables(&text.unwrap_or_default()))
}

/// The variables in a systemd environment file.
pub fn variables(text: &str) -> Vec<(String, String)> {
    text.lines().filter_map(variable).collect()
}

pub fn variable(line: &str) -> Option<(String, String)> {
    let (name, value) = line.split_once('=')?;
    let name = name.trim();
    let plain = name.bytes().all(|b| b.is_ascii_alphanumeric() || b == b'_');
    (plain && !name.is_empty()).then(|| (name.into(), unquoted(value.trim())))
}

/// Removes quotes and escaping backslashes.
fn unquoted(value: &str) -> String {
    let inside = |quote| value.strip_circumfix(quote, quote);
    if let Some(inside) = inside('\'') {
        return inside.into();
    }
    let mut plain = String::new();
    let mut chars = inside('"').unwrap_or(value).chars();
    while let Some(c) = chars.next() {
        plain.extend(if c == '\\' { chars.next() } else { Some(c) });
    }
    plain
}
