//! Files whose tickets are in letters. If the settings allow automatic downloads, files from pinned nodes are
//! downloaded without asking a person.

use std::path::PathBuf;
use std::sync::Arc;

use actix::{AsyncContext, Context, Recipient, WrapFuture};
use kith_mail::rows::InLetter;
use kith_pieces::deliveries::{LISTED_MS, SentBy};
use kith_pieces::event::TransferId;
use kith_pieces::ticket::Ticket;
use kith_settings::Settings;
use kith_store::letters::LetterStore;
use kith_store::unix_ms;
use kith_text::escape;
use kith_text::program::KITH;
use tokio::sync::watch;

use super::super::messages::{AcceptFile, Forget, PeersWanted, PiecesView, StopTransfer, Wanted};
use super::Courier;

/// Maximum number of letters that one query reads.
const LETTERS_AT_ONCE: usize = 64;
/// Maximum number of bytes of the letters that one query reads.
const BYTES_AT_ONCE: usize = 4 << 20;

#[derive(Clone)]
pub struct ParcelPorts {
    /// PeerRegistry: lists the peers, and says which of them are pinned.
    pub peers: Recipient<PeersWanted>,
    pub accept_file: Recipient<AcceptFile>,
    pub stop_transfer: Recipient<StopTransfer>,
    pub forget: Recipient<Forget>,
    /// The transfers.
    pub pieces: watch::Receiver<Arc<PiecesView>>,
}

/// The rules for automatic downloads.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Rules {
    /// Where the files go.
    dir: PathBuf,
    /// Maximum size of all files of one letter together, in bytes.
    bytes_max: u64,
}

/// The state of the search for tickets in letters.
#[derive(Default)]
pub(super) struct Parcels {
    /// None if automatic downloads are off.
    rules: Option<Rules>,
    /// When the Courier started, Unix milliseconds.
    started_ms: u64,
    /// The number of the last letter that was searched.
    seen: u64,
    looking: bool,
    /// Whether letters came or the settings changed during the running search. If so, another search follows.
    again: bool,
}

impl Parcels {
    pub fn of(settings: &Settings) -> Parcels {
        Parcels { rules: rules(settings), started_ms: unix_ms(), ..Parcels::default() }
    }
}

fn rules(settings: &Settings) -> Option<Rules> {
    let dir = &settings.mail.files_dir;
    let dir = (!dir.is_empty()).then(|| std::path::absolute(dir).ok())??;
    Some(Rules { dir, bytes_max: settings.mail.files_bytes_max })
}

impl Courier {
    pub(super) fn configure_parcels(&mut self, settings: &Settings, ctx: &mut Context<Self>) {
        self.parcels.rules = rules(settings);
        self.look_for_files(ctx);
    }

    /// Downloads the files of new letters. After a restart, all unread letters are searched again,
    /// for files that are still waiting.
    pub(super) fn look_for_files(&mut self, ctx: &mut Context<Self>) {
        let Some(rules) = self.parcels.rules.clone() else { return };
        if std::mem::replace(&mut self.parcels.looking, true) {
            self.parcels.again = true;
            return;
        }
        let but = self.core.banned().clone();
        let (limit, bytes_max) = (LETTERS_AT_ONCE, BYTES_AT_ONCE);
        let wanted = Wanted { with: None, but, after: self.parcels.seen, limit, bytes_max };
        let call = move |store: &LetterStore| store.unread_letters(&wanted);
        self.ports.reader.run(ctx, call, move |courier, letters, ctx| {
            courier.parcels.looking = false;
            let letters = letters.unwrap_or_else(|error| {
                log::error!("cannot read new messages: {error}");
                Vec::new()
            });
            let more = std::mem::take(&mut courier.parcels.again) || !letters.is_empty();
            for letter in letters {
                courier.parcels.seen = letter.seq;
                let tickets = Ticket::all_in(&String::from_utf8_lossy(&letter.body));
                // The deliveries of an older letter may have been forgotten.
                let is_recent = unix_ms().saturating_sub(letter.received_ms) <= LISTED_MS;
                if is_recent && !tickets.is_empty() {
                    let ports = courier.ports.parcels.clone();
                    let is_earlier = letter.received_ms < courier.parcels.started_ms;
                    let accepted = accept(ports, rules.clone(), letter, tickets, is_earlier);
                    ctx.spawn(accepted.into_actor(courier));
                }
            }
            if more {
                courier.look_for_files(ctx);
            }
        });
    }
}

/// Downloads the files of a letter if its sender is pinned.
///
/// `is_earlier` says whether the letter arrived in an earlier run.
async fn accept(
    ports: ParcelPorts,
    rules: Rules,
    letter: InLetter,
    tickets: Vec<Ticket>,
    is_earlier: bool,
) {
    let Ok(rows) = ports.peers.send(PeersWanted).await else { return };
    let is_sender = |row: &&_| is_pinned(row, &letter);
    let Some(sender) = rows.iter().find(is_sender) else { return };
    let name = format!("{} ({})", escape(&sender.label), letter.from.short());
    let dir = rules.dir.join(dir_name(&sender.label, &letter));
    let bytes = tickets.iter().fold(0_u64, |sum, ticket| sum.saturating_add(ticket.bytes));
    if bytes > rules.bytes_max {
        let size = kith_text::size(bytes);
        return log::info!(
            "{name} sent {size}, more than mail.files_bytes_max; download it with {KITH} receive"
        );
    }
    let sent_by = SentBy { peer: letter.from, message: letter.id.0 };
    let gets = tickets.into_iter().map(|ticket| {
        get(ports.clone(), AcceptFile { ticket, dir: dir.clone(), sent_by, is_earlier }, &name)
    });
    futures_util::future::join_all(gets).await;
}

fn is_pinned(row: &crate::messages::PeerRow, letter: &InLetter) -> bool {
    row.id == Some(letter.from) && row.pinned && !row.banned
}

/// Downloads one file, and gives up if the file is larger than its ticket says.
async fn get(mut ports: ParcelPorts, message: AcceptFile, sender: &str) {
    let Ticket { file, bytes, .. } = message.ticket;
    // After a start, the first request may join a resumed download. Unlike a new one, that fails
    // if its directory is gone.
    let requests = if message.is_earlier { 2 } else { 1 };
    for _ in 0..requests {
        let transfer = match ports.accept_file.send(message.clone()).await {
            Ok(Ok(Some(transfer))) => transfer,
            Ok(Err(refused)) => {
                return log::warn!("cannot download {}: {}", file.short(), refused.why);
            }
            Ok(Ok(None)) | Err(_) => return,
        };
        log::info!("downloading {} from {sender} to {}", file.short(), message.dir.display());
        let Some(real) = real_bytes(&mut ports.pieces, transfer).await else { continue };
        if real > bytes {
            log::warn!("not downloading {}: it is larger than its ticket says", file.short());
            // The transfer may have ended already.
            let _ = ports.stop_transfer.send(StopTransfer { transfer }).await;
            let _ = ports.forget.send(Forget { file }).await;
        }
        return;
    }
}

/// The size of a file that is being downloaded, once it is known; None if the transfer ends first.
async fn real_bytes(
    pieces: &mut watch::Receiver<Arc<PiecesView>>,
    transfer: TransferId,
) -> Option<u64> {
    let mut shown = false;
    loop {
        let view = pieces.borrow_and_update().clone();
        match view.transfers.iter().find(|one| one.row.transfer == transfer) {
            Some(one) if one.row.bytes > 0 => return Some(one.row.bytes),
            Some(one) if one.row.phase.is_over() => return None,
            Some(_) => shown = true,
            None if shown => return None,
            // The transfer is not in the view yet.
            None => {}
        }
        pieces.changed().await.ok()?;
    }
}

/// The name of a letter's directory: the plain characters of its sender's label, and the start of the letter's id. The
/// id keeps the files of different letters apart.
fn dir_name(label: &str, letter: &InLetter) -> String {
    let plain = |c: &char| c.is_alphanumeric() || matches!(c, '-' | '_');
    let label: String = label.chars().filter(plain).take(32).collect();
    let from = if label.is_empty() { letter.from.short() } else { label };
    format!("{from}-{}", letter.id.short())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_label_chooses_no_directory() {
        let letter = InLetter {
            seq: 1,
            id: kith_mail::LetterId([0x11; 16]),
            from: kith_mesh::NodeId([0x22; 32]),
            created_ms: 0,
            order: 0,
            received_ms: 0,
            seen_until_ms: u64::MAX,
            read: false,
            request: false,
            body: Vec::new(),
        };
        for (label, name) in [
            ("bob", "bob-11111111"),
            ("../../etc/\u{202e}x\0", "etcx-11111111"),
            ("..", "22222222-11111111"),
            ("Jörg's", "Jörgs-11111111"),
        ] {
            assert_eq!(dir_name(label, &letter), name);
        }
        let long = dir_name(&"ä".repeat(64), &letter);
        assert!(long.len() < 100, "{long}");
    }
}
