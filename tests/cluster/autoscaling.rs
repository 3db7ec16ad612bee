//! The manual's recipe for short-lived machines.

use crate::common::{Node, Setup, node, wait_until};

fn instance(name: &str, seed: Option<&Node>) -> Setup {
    let (_, section) = include_str!("../../docs/cluster.md").split_once("## Autoscaling").unwrap();
    let recipe = section.split("```").nth(1).unwrap().strip_prefix("toml").unwrap();
    let seeds = seed.map_or(String::new(), |seed| format!("\"{}\"", seed.addr));
    let recipe = recipe.replace(r#""seed-1.example:8100", "seed-2.example:8100""#, &seeds);
    assert!(!recipe.contains("example") && recipe.contains("\"2m\""));
    node(name).configured(&recipe.replace("\"2m\"", "2"))
}

#[test]
#[ignore = "full: slow"]
fn instances_join_unattended_are_forgotten_and_free_their_names() {
    let seed = instance("seed-1", None).start();
    for end in ["KILL", "TERM", "STOP"] {
        let web = instance("web-1", Some(&seed)).start();
        wait_until("the instance joins", || seed.sees(&web.id) == "alive");
        assert!(seed.tell(&["ping", "web-1"]).contains(web.short()));
        web.signal(end);
        wait_until("it is forgotten", || {
            ["devices", "graph"].iter().all(|list| !seed.tell(&[list]).contains("web-1"))
        });
        assert!(!seed.ask(&["query", "load"]).stdout.contains("web-1"));
    }
}
