//! Reads the attributes of what a scan walks past, for the folder's backups.

use std::io;

use kith_folders::attributes::{Attributes, parent};
use kith_folders::event::Event;
use kith_os::{CAPABILITIES, Meta, unless_gone};
use kith_pieces::names::real;

use super::super::root::Place;
use super::super::stamp::CHANGED;
use super::Scanner;
use crate::attributes::{of_directory, of_name};
use crate::pieces::place::split;

impl Scanner<'_> {
    /// Notes the attributes of a directory. None if they are not read.
    pub(super) fn note_directory(&mut self, place: &Place) -> Option<Attributes> {
        // A local disk without modes, such as FAT, shows what its mount options say.
        let has_modes = CAPABILITIES.modes && (place.abilities.modes || !place.abilities.notifies);
        self.attributes.as_ref().filter(|_| has_modes)?;
        let own = self.unless_unreadable(&place.path, of_directory(&place.dir))?;
        self.attributes.as_mut()?.add(&place.path, &own);
        Some(own)
    }

    /// Notes those of a name in it that is no directory, unless it has what the directory implies.
    pub(super) fn note_name(
        &mut self,
        (place, directory): (&Place, &Attributes),
        path: &str,
        meta: &Meta,
    ) {
        let read = of_name(&place.dir, &real(split(path).1), meta);
        if let Some(own) = self.unless_unreadable(path, read).flatten()
            && own != directory.implied(meta.is_link(), meta.is_executable())
            && let Some(scanned) = &mut self.attributes
        {
            scanned.add(path, &own);
        }
    }

    /// Notes a path that was asked for, and its directory, whose time may have changed with it.
    pub(super) fn note_target(&mut self, path: &str) {
        let Some(scanned) = &mut self.attributes else { return };
        scanned.trees.insert(path.into());
        // The inspection reports why a path cannot be reached.
        let Some(Ok(place)) = parent(path).map(|parent| self.root.place(parent)) else { return };
        let Some(directory) = self.note_directory(&place) else { return };
        match self.root.locate(path) {
            Ok(Some((_, meta)))
                if meta.is_dir() || self.root.conditions.filter.skips(path, false) => {}
            Ok(Some((_, meta))) => self.note_name((&place, &directory), path, &meta),
            Ok(None) => {}
            Err(_) => self.note_unseen(path),
        }
    }

    pub(super) fn note_unseen(&mut self, path: &str) {
        self.attributes.iter_mut().for_each(|scanned| scanned.add_unseen(path));
    }

    fn unless_unreadable<T>(&mut self, path: &str, read: io::Result<T>) -> Option<T> {
        let found = unless_gone(read).unwrap_or_else(|error| {
            let why = format!("its attributes cannot be backed up: {error}");
            self.site().skipped.add(self.site().path(path), &why);
            None
        });
        if found.is_none() {
            self.note_unseen(path);
        }
        found
    }

    /// Reports them once the walk has ended.
    pub(super) fn send_attributes(&mut self) {
        let Some(mut scanned) = self.attributes.as_mut().map(std::mem::take) else { return };
        for (path, _) in self.unseen.iter().filter(|(_, stamp)| *stamp != CHANGED) {
            // A file that was asked for is among these although it is there.
            if !self.changed.contains(&path) || !matches!(self.root.locate(&path), Ok(Some(_))) {
                scanned.add_unseen(&path);
            }
        }
        let (folder, scan) = (self.site().id, self.number);
        (self.send)(Event::Attributes { folder, scan, scanned: Box::new(scanned) });
    }
}
