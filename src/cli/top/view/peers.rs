//! The panel of peers and their links.

use std::cmp::Reverse;

use kith_api::shapes::{NodeState, Peer};
use kith_mesh::peers::LinkPhase;
use kith_text::program::KITH;
use ratatui::text::{Line, Span};
use ratatui::widgets::Row as TableRow;
use unicode_width::UnicodeWidthStr;

use super::words::{Theme, foreign, or_dash, right, sparkline};
use super::{PanelFrame, rest};
use crate::cli::base::vocabulary::{connection, device_state};
use crate::cli::base::words::{ago, rtt};
use crate::cli::devices::table::relay_names;
use crate::cli::top::model::{Model, PeerHistory, SAMPLES_MAX};
use crate::cli::top::screen::Sort;

/// Column widths. Those of label, trend and notes depend on the screen.
const ID: usize = 8;
const STATE: usize = 7;
const LINK: usize = 18;
const NOTES_MIN: usize = 3;
const RTT: usize = 8;
const SINCE: usize = 7;
/// Width of the address. An IPv6 address with a port may have 47 columns, but few have more than 26.
const ADDRESS: usize = 26;
/// Minimum and maximum width of a label. Wide screens have no maximum.
const LABEL_MIN: usize = 5;
const LABEL_MAX: usize = 14;

pub fn draw(place: &mut PanelFrame, model: &Model, now_ms: u64) {
    let mut fit: Vec<&PeerHistory> =
        model.peers.iter().filter(|row| shows(place, model, &row.peer)).collect();
    order(&mut fit, place.screen.sort);
    let seen = place.window(fit.len());
    let note = format!("by {}", place.screen.sort.as_str());
    let inner = place.titled(&note, &seen, fit.len(), model.peers.len());
    let seen = fit.get(seen).unwrap_or_default();
    let columns = Columns::of(place.columns(), seen);
    let theme = place.theme;
    let rows = seen.iter().map(|row| columns.row(row, model, theme, now_ms)).collect();
    place.table(
        inner,
        &columns.names(),
        rows,
        &format!("no other devices yet; run {KITH} invite to add a device"),
    );
}

fn shows(place: &PanelFrame, model: &Model, peer: &Peer) -> bool {
    let id = peer.id.map(|id| id.0.to_string()).unwrap_or_default();
    let addr = peer.addr.map(|addr| addr.to_string()).unwrap_or_default();
    let (link, notes) = (link(model, peer), notes(peer));
    let says = [&id, &peer.label, device_state(peer), &link, &addr, &notes];
    place.screen.shows(says)
}

fn order(rows: &mut [&PeerHistory], sort: Sort) {
    match sort {
        // The daemon sends the peers in this order.
        Sort::Label => {}
        Sort::State => rows.sort_by_key(|row| trouble(row.peer.state)),
        Sort::Rtt => {
            rows.sort_by_key(|row| {
                Reverse(row.peer.rtt_us.filter(|_| row.peer.link == LinkPhase::Up))
            });
        }
        Sort::Since => rows.sort_by_key(|row| Reverse(row.peer.since_ms)),
    }
}

fn trouble(state: NodeState) -> u8 {
    match state {
        NodeState::Failed => 0,
        NodeState::Unreachable => 1,
        NodeState::Suspect => 2,
        NodeState::Alive => 3,
        NodeState::Unknown => 4,
        NodeState::Left => 5,
    }
}

/// The state of the link, or the nodes that carry it.
fn link(model: &Model, peer: &Peer) -> String {
    let all = || model.peers.iter().map(|row| &row.peer);
    relay_names(peer, all)
        .map_or_else(|| connection(peer).into(), |names| format!("relayed via {names}"))
}

fn notes(peer: &Peer) -> String {
    let pinned = peer.pinned.then_some("pinned");
    let banned = peer.banned.then_some("banned");
    let problem = peer.problem.as_deref().filter(|problem| *problem != "banned");
    let indirect = peer.indirect.as_deref().map(|why| format!("not direct: {why}"));
    let notes = [pinned, banned, problem].into_iter().flatten().map(str::to_owned);
    notes.chain(indirect).collect::<Vec<_>>().join(", ")
}

/// Column widths.
struct Columns {
    label: usize,
    trend: usize,
    /// Width of the column of notes; `None` if the screen has no room for this column. Then the column of trends shows
    /// the notes of peers without a link.
    behind: Option<usize>,
}

impl Columns {
    fn of(columns: usize, seen: &[&PeerHistory]) -> Columns {
        let most = LABEL_MAX.max(columns / 7);
        let widest = seen.iter().map(|row| foreign(&row.peer.label, most).width());
        let label = widest.max().unwrap_or(0).max(LABEL_MIN);
        let left = rest(columns, &[label, ID, STATE, LINK, RTT, SINCE]);
        let behind =
            left.checked_sub(SAMPLES_MAX + ADDRESS + 2).filter(|notes| *notes >= NOTES_MIN);
        Columns { label, trend: left.min(SAMPLES_MAX), behind }
    }

    fn names(&self) -> Vec<(&'static str, usize)> {
        let mut names = vec![
            ("NAME", self.label),
            ("ID", ID),
            ("STATE", STATE),
            ("CONNECTION", LINK),
            ("  RTT ms", RTT),
            ("  SINCE", SINCE),
            ("RTT HISTORY", self.trend),
        ];
        if let Some(notes) = self.behind {
            names.extend([("ADDRESS", ADDRESS), ("", notes)]);
        }
        names
    }

    fn row(
        &self,
        row: &PeerHistory,
        model: &Model,
        theme: Theme,
        now_ms: u64,
    ) -> TableRow<'static> {
        let peer = &row.peer;
        let notes = notes(peer);
        let trend = match (self.behind, peer.link) {
            (None, LinkPhase::Connecting | LinkPhase::Down) if !notes.is_empty() => {
                Span::styled(foreign(&notes, self.trend), theme.warn())
            }
            _ => Span::styled(sparkline(&row.rtts, self.trend), theme.busy()),
        };
        let mut cells = vec![
            Span::raw(or_dash(&peer.label, self.label)),
            Span::raw(peer.id.map_or("-".into(), |id| id.0.short())),
            Span::styled(device_state(peer), theme.node(peer.state)),
            Span::styled(foreign(&link(model, peer), LINK), theme.link(peer.link)),
            Span::raw(right(&peer.rtt_us.map_or("-".into(), rtt), RTT)),
            Span::raw(right(&ago(peer.since_ms, now_ms), SINCE)),
            trend,
        ];
        if let Some(columns) = self.behind {
            // If other nodes carry the link to a peer, nothing answers at the peer's address.
            let addr = peer.addr.filter(|_| peer.over.is_empty());
            let addr = addr.map_or("-".into(), |addr| addr.to_string());
            cells.push(Span::raw(foreign(&addr, ADDRESS)));
            cells.push(Span::styled(foreign(&notes, columns), theme.warn()));
        }
        TableRow::new(cells.into_iter().map(Line::from))
    }
}
