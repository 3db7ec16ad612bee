//! Chooses the seeds of a simulation. All four simulators include this file.

use std::env;

/// The seeds of a test that runs `long` of them with `KITH_SIM_LONG`, and otherwise a twentieth.
/// `KITH_SIM_SEEDS` sets another number, and `share` divides either. `KITH_SIM_SEED` replays one.
pub fn chosen(long: u64, share: u64) -> Vec<u64> {
    if let Some(seed) = number("KITH_SIM_SEED") {
        return vec![seed];
    }
    let default = if env::var_os("KITH_SIM_LONG").is_some() { long } else { long.div_ceil(20) };
    (1..=(number("KITH_SIM_SEEDS").unwrap_or(default) / share).max(1)).collect()
}

fn number(variable: &str) -> Option<u64> {
    let text = env::var_os(variable)?;
    let number = text.to_str().and_then(|text| text.parse().ok());
    Some(number.unwrap_or_else(|| panic!("{variable} must be a number, not {text:?}")))
}
