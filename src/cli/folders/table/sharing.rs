//! Formats the offers of folders, and who has a folder.

use kith_api::folders::{
    FolderAccess, FolderOffer, FolderParticipants, OfferState, OfferedSize, Presence,
};
use kith_base::text::variant_name;
use kith_text::program::KITH;
use kith_text::{escape, size};

use crate::cli::base::layout::{Column, Table};
use crate::cli::base::terminal_style::TerminalStyle;
use crate::cli::base::words::ago;

/// Number of digits of an offer's id that are shown.
const ID_SHOWN: usize = 8;

const OFFERS: [Column; 5] = [
    Column::new("OFFERED").cut(8),
    Column::new("ID"),
    Column::new("FROM").cut(8),
    Column::new("ACCESS"),
    Column::new("SIZE"),
];

const MEMBERS: [Column; 5] = [
    Column::new("MEMBER").cut(8),
    Column::new("ID").spare(1),
    Column::new("ACCESS"),
    Column::new("STATE"),
    Column::new("LAST CONTACT").spare(0),
];

/// The folders that are offered to this node.
pub fn offers(offers: &[FolderOffer], style: TerminalStyle) -> String {
    let mut table = Table::new(&OFFERS, style);
    for offer in offers {
        let access = if offer.encrypted {
            FolderAccess::Encrypted
        } else {
            FolderAccess::of(!offer.read_only)
        }
        .as_str();
        let upgrade = if offer.upgrade { " (now read-only)" } else { "" };
        table.row([
            escape(&offer.name).into(),
            escape(offer.id.get(..ID_SHOWN).unwrap_or(&offer.id)).into(),
            escape(&offer.from.label).into(),
            format!("{access}{upgrade}").into(),
            offered_size(offer).into(),
        ]);
    }
    table.lines()
        + &format!("{KITH} folder accept NAME joins one; {KITH} folder decline NAME removes it\n")
}

/// The size of an offered folder, beside the free space in the home directory.
fn offered_size(offer: &FolderOffer) -> String {
    let Some(OfferedSize { bytes, whole, .. }) = offer.size else { return "unknown".into() };
    let free = offer.free_bytes.map(|free| format!(" ({} free)", size(free)));
    format!("{}{}{}", if whole { "" } else { "at least " }, size(bytes), free.unwrap_or_default())
}

pub fn folder_members(all: &FolderParticipants, now_ms: u64, style: TerminalStyle) -> String {
    if all.members.is_empty() {
        return format!(
            "no other members; {KITH} folder share NAME --with WHO offers the folder\n"
        );
    }
    let mut table = Table::new(&MEMBERS, style);
    for member in &all.members {
        let states = [member.presence.map(variant_name), member.offer.map(offer_state)];
        let contact = match (member.presence, member.last_contact_ms) {
            (None, _) => String::new(),
            (Some(Presence::Online), _) => "now".into(),
            (_, Some(ms)) => format!("{} ago", ago(ms, now_ms)),
            (_, None) => "never".into(),
        };
        table.row([
            escape(&member.label).into(),
            member.id.0.short().into(),
            member.access.as_str().into(),
            states.into_iter().flatten().collect::<Vec<_>>().join(", ").into(),
            contact.into(),
        ]);
    }
    table.lines()
}

fn offer_state(state: OfferState) -> &'static str {
    match state {
        OfferState::Queued => "offer queued",
        OfferState::Offered => "offered",
        OfferState::Full => "has too many offers",
        OfferState::Accepted => "accepted",
        OfferState::Declined => "declined",
    }
}
