//! Clears away files that another device has sent, although they have a meaning only there: the
//! logs of databases, locks and litter. Older versions have synced them.

use std::io;

use kith_folders::entry::Entry;
use kith_folders::event::Apply;
use kith_folders::sqlite::{database_of, may_be_database};
use kith_os::{Meta, unless_gone};
use kith_pieces::names::real;

use super::super::database::{COMPANIONS, Database, holds_pages, is_companion};
use super::super::hash;
use super::super::history::History;
use super::super::root::Place;
use super::super::site::Site;
use super::super::stamp::unrounded;
use super::Failure;
use super::in_use::{Outgoing, Programs};
use crate::pieces::place::split;
use crate::unix_ms;

fn entry_of(site: &Site, path: &str) -> io::Result<Option<Entry>> {
    match site.tables().row(&site.id, path).map_err(io::Error::other)? {
        Some(row) => Ok(Some(row.entry)),
        None => site.tables().parked(&site.id, path).map_err(io::Error::other),
    }
}

/// The metadata of a file, if it is exactly what another device has sent.
fn foreign(site: &Site, place: &Place, path: &str) -> io::Result<Option<Meta>> {
    let Some(me) = site.shared.me.get() else { return Ok(None) };
    // What was there when the folder was added has no author. A copy of litter may be the user's
    // own.
    let may_be_own = !site.git().is_temporary(path) && database_of(path).is_none();
    let is_own = |entry: &Entry| entry.version.is_by(me).unwrap_or(may_be_own);
    let Some(entry) = entry_of(site, path)?.filter(|entry| !is_own(entry)) else { return Ok(None) };
    let meta = unless_gone(place.dir.stat(&real(split(path).1)))?;
    // A program's last write sets both times alike, whereas kith sets the date afterwards.
    Ok(meta.filter(|meta| {
        meta.is_file()
            && entry.kind.content().is_some_and(|content| content.bytes == meta.bytes)
            && unrounded(meta).contains(&entry.modified_ns)
            && (meta.changed != meta.modified || !place.abilities.modes)
    }))
}

pub fn move_to_history(site: &Site, place: &Place, path: &str, meta: &Meta) -> io::Result<()> {
    History(site).put((&place.dir, &real(split(path).1), meta), path, unix_ms())?;
    site.history.reconcile_soon();
    log::info!(
        "moved {} to the history, because it belongs to another device",
        site.path(path).display()
    );
    Ok(())
}

/// Moves a lock or litter to the history, if it is foreign.
pub fn clear_transient(site: &Site, place: &Place, path: &str) -> io::Result<()> {
    let Some(meta) = foreign(site, place, path)? else { return Ok(()) };
    let _applying = site.applying.lock();
    move_to_history(site, place, path, &meta)
}

/// Whether a companion may have commits that the indexed version of its database lacks.
fn is_needed(site: &Site, place: &Place, companion: &str) -> io::Result<bool> {
    let changed = |path| Ok(entry_of(site, path)?.map(|entry| entry.version.latest()));
    let database: io::Result<_> = database_of(companion).map_or(Ok(None), changed);
    Ok(holds_pages(&place.dir, &real(split(companion).1))? && database? <= changed(companion)?)
}

/// Whether a companion stays in the index for now. Its end there lets other devices drop it, and
/// makes it a local file on this one.
pub fn stays_indexed(site: &Site, place: &Place, companion: &str) -> io::Result<bool> {
    Ok(is_needed(site, place, companion)?
        || holds_pages(&place.dir, &real(split(companion).1))?
            && foreign(site, place, companion)?.is_some())
}

/// The foreign companions of a file. There are none if its entry includes the log, as after a scan
/// by version 0.4.
fn companions(site: &Site, place: &Place, path: &str, meta: &Meta) -> io::Result<Vec<String>> {
    let mut all = Vec::new();
    if !meta.is_file() || !may_be_database(meta.bytes) {
        return Ok(all);
    }
    for path in COMPANIONS.map(|ending| format!("{path}{ending}")) {
        if foreign(site, place, &path)?.is_some() && is_companion(&place.dir, &path)? {
            all.push(path);
        }
    }
    let name = real(split(path).1);
    if !all.is_empty()
        && (Database { dir: &place.dir, name: &name }).overlay(meta)?.is_some()
        && let Some(indexed) = entry_of(site, path)?.and_then(|entry| entry.kind.content())
        && hash::content(&place.dir.open_file(&name)?, meta.bytes)?.0 != indexed
    {
        all.clear();
    }
    Ok(all)
}

/// Moves companions to the history, unless a program uses their database.
fn clear(
    site: &Site,
    (place, path, meta): (&Place, &str, &Meta),
    companions: &[String],
) -> Result<(), Failure> {
    let database = Outgoing::open(place, &real(split(path).1), meta)?;
    let database = database.ok_or(Failure::Refused("its database cannot be read"))?;
    let _lease = Programs::default().keep_out(site, (place, path), &database)?;
    for path in companions {
        // A program may have taken the file over before the lease.
        if let Some(meta) = foreign(site, place, path)? {
            move_to_history(site, place, path, &meta)?;
        }
    }
    Ok(place.dir.sync()?)
}

/// Moves the outdated foreign companions of a file to the history. Returns false if foreign pages
/// remain. The file must not be published with them: that is up to their author.
pub fn clear_outdated(site: &Site, place: &Place, path: &str, meta: &Meta) -> io::Result<bool> {
    let companions = companions(site, place, path, meta)?;
    let mut has_pages = false;
    for companion in &companions {
        if is_needed(site, place, companion)? {
            return Ok(false);
        }
        has_pages |= holds_pages(&place.dir, &real(split(companion).1))?;
    }
    if companions.is_empty() {
        return Ok(true);
    }
    let _applying = site.applying.lock();
    match clear(site, (place, path, meta), &companions) {
        Ok(()) => Ok(true),
        Err(Failure::Disk(error)) => Err(error),
        Err(_) => Ok(!has_pages),
    }
}

/// Clears the foreign companions that a change outdates: a new version of their database, or the
/// deletion of its log.
pub(super) fn make_way(site: &Site, place: &Place, change: &Apply) -> Result<(), Failure> {
    let path = match database_of(&change.path) {
        Some(database)
            if !change.row.kind().is_live()
                && holds_pages(&place.dir, &real(split(&change.path).1))? =>
        {
            database
        }
        _ if may_be_database(change.old.bytes()) => &change.path,
        _ => return Ok(()),
    };
    let Some(meta) = unless_gone(place.dir.stat(&real(split(path).1)))? else { return Ok(()) };
    let companions = companions(site, place, path, &meta)?;
    let name = real(split(path).1);
    if companions.is_empty()
        || !(Database { dir: &place.dir, name: &name }).has_pages_elsewhere()?
    {
        return Ok(());
    }
    clear(site, (place, path, &meta), &companions)
}
