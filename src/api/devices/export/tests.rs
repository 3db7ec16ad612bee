use super::*;
use crate::samples::{relabel, view};

/// Labels that try to break out of their quotes.
const HOSTILE: [&str; 9] = [
    "\"]; evil -> x; #",
    "a: b {c}",
    "</text><script>alert(1)</script>",
    "${x} \\",
    "x\ny: z",
    "\u{202e}evil",
    "]] --> n0 %% click n0 href",
    "|md # hi |",
    "&amp;'",
];

#[test]
fn d2_is_what_area_net_wrote() {
    insta::assert_snapshot!(d2(&view()), @r#"
    1111111111111111111111111111111111111111111111111111111111111111: alice \n (9001)
    2222222222222222222222222222222222222222222222222222222222222222: bob \n (9002)
    3333333333333333333333333333333333333333333333333333333333333333: carol \n (9003)
    5555555555555555555555555555555555555555555555555555555555555555: twin \n (9005)
    6666666666666666666666666666666666666666666666666666666666666666: twin \n (9006)
    7777777777777777777777777777777777777777777777777777777777777777: 77777777 \n (-)
    1111111111111111111111111111111111111111111111111111111111111111 -> 2222222222222222222222222222222222222222222222222222222222222222: 321
    2222222222222222222222222222222222222222222222222222222222222222 -> 3333333333333333333333333333333333333333333333333333333333333333: 45000
    3333333333333333333333333333333333333333333333333333333333333333 -> 5555555555555555555555555555555555555555555555555555555555555555: 0
    "#);
}

#[test]
fn dot_and_mermaid_show_all_states() {
    insta::assert_snapshot!(dot(&view()), @r#"
    digraph kith {
      "1111111111111111111111111111111111111111111111111111111111111111" [label="alice\n(9001)", tooltip="alive"];
      "2222222222222222222222222222222222222222222222222222222222222222" [label="bob\n(9002)", tooltip="alive"];
      "3333333333333333333333333333333333333333333333333333333333333333" [label="carol\n(9003)", tooltip="suspect"];
      "4444444444444444444444444444444444444444444444444444444444444444" [label="dave\n(9004)", tooltip="failed", style=dashed, color=gray];
      "5555555555555555555555555555555555555555555555555555555555555555" [label="twin\n(9005)", tooltip="alive"];
      "6666666666666666666666666666666666666666666666666666666666666666" [label="twin\n(9006)", tooltip="alive"];
      "7777777777777777777777777777777777777777777777777777777777777777" [label="77777777\n(-)", tooltip="alive"];
      "1111111111111111111111111111111111111111111111111111111111111111" -> "2222222222222222222222222222222222222222222222222222222222222222" [label="321"];
      "2222222222222222222222222222222222222222222222222222222222222222" -> "3333333333333333333333333333333333333333333333333333333333333333" [label="45000"];
      "3333333333333333333333333333333333333333333333333333333333333333" -> "5555555555555555555555555555555555555555555555555555555555555555" [label="0", style=dashed];
    }
    "#);
    insta::assert_snapshot!(mermaid(&view()), @r#"
    graph LR
      n0["alice<br/>(9001)"]
      n1["bob<br/>(9002)"]
      n2["carol<br/>(9003)"]
      n3["dave<br/>(9004)"]
      n4["twin<br/>(9005)"]
      n5["twin<br/>(9006)"]
      n6["77777777<br/>(-)"]
      n0 -->|321| n1
      n1 -->|45000| n2
      n2 -.->|0| n4
      classDef gone stroke-dasharray: 4,color:#666
      class n3 gone
    "#);
}

#[test]
fn hostile_labels_stay_on_their_line_in_every_format() {
    for label in HOSTILE {
        let plain = view();
        let mut hostile = view();
        relabel(&mut hostile.nodes[1], label);
        for (format, render) in
            [("d2", d2 as fn(&View) -> String), ("dot", dot), ("mermaid", mermaid), ("svg", svg)]
        {
            let lines = render(&hostile).lines().count();
            assert_eq!(lines, render(&plain).lines().count(), "{format} {label:?}");
        }
    }
}

#[test]
fn labels_show_as_they_were_written() {
    let mut view = view();
    relabel(&mut view.nodes[1], r#"R&D &amp; "co" \N <b>"#);
    let label = r#"[label="R&amp;D &amp;amp; \"co\" \\N <b>\n(9002)","#;
    assert!(dot(&view).contains(label), "{}", dot(&view));
    assert!(
        svg(&view).contains("R&amp;D &amp;amp; &quot;co&quot; \\N &lt;b&gt;"),
        "{}",
        svg(&view)
    );
}

#[test]
fn mermaid_is_given_no_more_links_than_it_draws() {
    let (alive, link) = (view().nodes[0].clone(), view().links[0]);
    let node = |n: u8| NodeView { id: NodeId([n; 32]), ..alive.clone() };
    let links = |n: u8| (0..n).flat_map(move |from| (0..from).map(move |to| (from, to)));
    // A full mesh. All links of node 0 are slow, but one of them must be drawn, or node 0 has no link.
    let full = |n: u8| View {
        nodes: (0..n).map(node).collect(),
        links: links(n)
            .map(|(from, to)| LinkView {
                from: NodeId([from; 32]),
                to: NodeId([to; 32]),
                rtt_us: if to == 0 { 90_000 } else { 100 },
                ..link
            })
            .collect(),
        ..view()
    };
    let arrows = |text: &str| text.matches("-->").count();
    let small = mermaid(&full(32));
    assert_eq!((arrows(&small), small.contains("%%")), (496, false));
    let large = mermaid(&full(40));
    assert_eq!(arrows(&large), MERMAID_LINKS_MAX);
    assert!(large.contains("  %% 280 of 780 links are omitted"), "{large}");
    assert_eq!(large.matches("| n0\n").count(), 1, "nobody is left without a link");
}

#[test]
fn mermaid_is_given_no_more_text_than_it_reads() {
    let (alive, link) = (view().nodes[0].clone(), view().links[0]);
    let id = |n: u16| {
        let mut id = [0; 32];
        id[..2].copy_from_slice(&n.to_be_bytes());
        NodeId(id)
    };
    let node = |n: u16| {
        let state = if n < 1000 { NodeState::Failed } else { NodeState::Alive };
        let mut node = NodeView { id: id(n), state, ..alive.clone() };
        relabel(&mut node, &format!("a machine called {n}"));
        node
    };
    // Of the online nodes, those with an even number up to 1900 have links.
    let links = (1000..1900).step_by(2).map(|n| LinkView { from: id(n), to: id(n + 2), ..link });
    let large = View { nodes: (0..2000).map(node).collect(), links: links.collect(), ..view() };
    let text = mermaid(&large);
    assert!((49_900..=MERMAID_CHARS_MAX).contains(&text.len()), "{}", text.len());
    assert!(text.contains(" of 2000 nodes are omitted, because Mermaid reads 50000 characters"));
    assert_eq!(text.matches("-->").count(), 450, "nodes with links come first");
    assert!(!text.contains(" gone\n"), "and before them those that are there");
}

#[test]
fn quotes_are_balanced_in_d2_and_dot_whatever_the_label() {
    for label in HOSTILE {
        let mut hostile = view();
        relabel(&mut hostile.nodes[1], label);
        for text in [d2(&hostile), dot(&hostile)] {
            for line in text.lines() {
                let unescaped = line.replace("\\\\", "").replace("\\\"", "").replace("\\$", "");
                assert_eq!(unescaped.matches('"').count() % 2, 0, "{line}");
            }
        }
        // d2 would replace `${x}` by the value of the variable x.
        assert!(!d2(&hostile).replace("\\$", "").contains('$'), "{label}");
    }
}

#[test]
fn the_picture_is_accessible_and_runs_nothing() {
    for label in HOSTILE {
        let mut hostile = view();
        relabel(&mut hostile.nodes[0], label);
        let picture = svg(&hostile);
        assert!(picture.contains("<title id=") && picture.contains("<desc id="));
        assert!(!picture.contains("<script") && !picture.contains("href="));
        for tag in ["g", "text", "title", "svg"] {
            let opened = picture.matches(&format!("<{tag} ")).count()
                + picture.matches(&format!("<{tag}>")).count();
            assert_eq!(opened, picture.matches(&format!("</{tag}>")).count(), "{tag} {label}");
        }
    }
}

#[test]
fn an_empty_network_is_drawn_too() {
    let mut alone = view();
    alone.nodes.truncate(1);
    alone.links.clear();
    for (format, render) in
        [("d2", d2 as fn(&View) -> String), ("dot", dot), ("mermaid", mermaid), ("svg", svg)]
    {
        assert!(!render(&alone).is_empty(), "{format}");
    }
}
