//! Metrics of the list of problems.

use std::collections::BTreeMap;

use kith_base::text::variant_name;
use kith_health::Verdict;
use kith_text::escape;

use super::Scrape;
use super::sheet::{Labels, MetricSheet, plain};
use crate::health::{NetworkHealth, Problem};

pub(super) fn add_to(sheet: &mut MetricSheet, seen: &Scrape) {
    let Some(NetworkHealth { devices, problems }) = &seen.health else { return };
    let counted = problems.iter().filter(|problem| problem.counts()).count();
    let about = "Problems of all devices that need attention; see kith status";
    sheet.gauge(plain("problems", about), counted as f64);
    let mut series = BTreeMap::new();
    for problem in problems {
        *series.entry(labels(problem)).or_insert(0.0) += 1.0;
    }
    sheet.gauges_of(plain("problem", "Each problem, muted problem and note"), series);
    let verdicts = [Verdict::Ok, Verdict::Degraded, Verdict::Unknown];
    let counts = verdicts.map(|verdict| {
        (
            variant_name(verdict),
            devices.iter().filter(|device| device.health == verdict).count() as f64,
        )
    });
    sheet.gauges(plain("devices", "Devices by their health"), "health", counts);
}

fn labels(problem: &Problem) -> Labels {
    vec![
        ("kind", problem.kind.clone()),
        ("severity", variant_name(problem.severity).to_owned()),
        ("device", escape(&problem.device.label)),
        ("folder", problem.folder.as_ref().map(|one| escape(&one.name)).unwrap_or_default()),
        ("muted", problem.muted.to_string()),
    ]
}
