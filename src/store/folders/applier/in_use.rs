//! Keeps changes away from files that programs are using, and makes a database one file before it is replaced.

use std::cell::OnceCell;
use std::io;
use std::path::Path;
use std::thread;
use std::time::{Duration, Instant};

use kith_folders::event::Apply;
use kith_folders::sqlite::{Soundness, may_be_database, soundness};
use kith_os::lease::{Lease, Tolerate, Use, has_locks};
use kith_os::processes::{self, OpenFile};
use kith_os::{File, FileType, Meta, unless_gone};
use kith_pieces::names::real;

use super::super::database::{COMPANIONS, Database, Written, is_companion};
use super::super::history::History;
use super::super::root::{Place, Root};
use super::super::site::Site;
use super::{Applier, Failure};
use crate::paths;
use crate::pieces::place::split;

/// A file that no known program has open is tried this often. This node may be reading it for a member.
const TRIES: u32 = 3;
const TRY_AFTER: Duration = Duration::from_millis(10);
const CORRUPT: &str = "its new version is a corrupt database, so the sound one stays; restore it on \
    the device that has changed it, or move this one away";

/// The programs that use the files of a folder. They are looked up when they are first needed.
#[derive(Default)]
pub(in crate::folders) struct Programs(OnceCell<Vec<OpenFile>>);

/// A regular file that is about to be replaced, moved or deleted.
pub(in crate::folders) struct Outgoing {
    file: File,
    /// A reader of a database would combine the old file with the log of the new one.
    tolerate: Tolerate,
    has_overlay: bool,
}

impl Outgoing {
    /// None for a link, and for a file that cannot be read.
    pub fn open(place: &Place, name: &[u8], meta: &Meta) -> io::Result<Option<Outgoing>> {
        if meta.kind != FileType::File {
            return Ok(None);
        }
        let database = Database { dir: &place.dir, name };
        let file = match place.dir.open_file(name) {
            Err(error) if error.kind() == io::ErrorKind::PermissionDenied => return Ok(None),
            file => file?,
        };
        let tolerate = if database.is_one(meta)? { Tolerate::Nobody } else { Tolerate::Readers };
        Ok(Some(Outgoing { file, tolerate, has_overlay: database.overlay(meta)?.is_some() }))
    }

    pub fn is_database(&self) -> bool {
        self.tolerate == Tolerate::Nobody
    }

    /// Gives a database its committed state, and removes its companions. No program may use it.
    /// Returns its metadata afterwards.
    pub fn absorb_companions(&self, database: Database) -> Result<Meta, Failure> {
        let meta = self.file.meta()?;
        if !self.is_database() {
            return Ok(meta);
        }
        let companions = database.companions(&self.file)?;
        let overlay = database.overlay(&meta)?;
        if let Some(overlay) = &overlay {
            // This is what SQLite does. If it is interrupted, the overlay is still there.
            if database.write_overlay_to(overlay, &self.file)? == Written::Unclear {
                return Err(Failure::Refused(
                    "a transaction in it was interrupted; open it in its program once",
                ));
            }
            self.file.sync()?;
        }
        companions.iter().try_for_each(|name| database.dir.remove_file(name))?;
        if overlay.is_some() {
            // After a loss of power, it must not be beside another database.
            database.dir.sync()?;
        }
        Ok(self.file.meta()?)
    }

    /// Fails unless a corrupt database may take its place. It must be whole without its companions.
    pub fn check_expendable(&self) -> Result<(), Failure> {
        if judge(&self.file)? == Soundness::Sound { Err(Failure::Refused(CORRUPT)) } else { Ok(()) }
    }
}

/// Reads a whole database, to check its structure.
pub(super) fn judge(file: &File) -> io::Result<Soundness> {
    soundness(file.meta()?.bytes, |buffer, offset| file.read_at(buffer, offset))
}

impl Programs {
    fn using(&self, site: &Site, path: &str, tolerate: Tolerate) -> Option<&str> {
        let path = paths::below(Path::new(""), path);
        let mut open = self.0.get_or_init(|| processes::open_files(&site.root)).iter();
        let user =
            open.find(|file| file.path == path && (file.writes || tolerate == Tolerate::Nobody));
        user.map(|file| file.program.as_str())
    }

    /// Fails if a program uses a file. Where the system allows it, returns a lease that keeps programs out.
    pub fn keep_out<'a>(
        &self,
        site: &Site,
        (place, path): (&Place, &str),
        outgoing: &'a Outgoing,
    ) -> Result<Option<Lease<'a>>, Failure> {
        let lease = self.lease(site, (place, path), outgoing);
        let lease = lease.inspect_err(|_| site.editors.is_open(path))?;
        if site.editors.may_be_saving(&place.dir, path, Instant::now())? {
            return Err(Failure::InUse("an office program".into()));
        }
        Ok(lease)
    }

    /// Fails if a program has a file open.
    fn lease<'a>(
        &self,
        site: &Site,
        (place, path): (&Place, &str),
        Outgoing { file, tolerate, .. }: &'a Outgoing,
    ) -> Result<Option<Lease<'a>>, Failure> {
        for _ in 0..TRIES {
            let is_busy = match place.abilities.notifies.then(|| Lease::take(file, *tolerate)) {
                Some(Use::Free(lease)) => return Ok(Some(lease)),
                Some(Use::Busy) => true,
                Some(Use::Unknown) | None => *tolerate == Tolerate::Nobody && has_locks(file),
            };
            match self.using(site, path, *tolerate) {
                Some(program) => return Err(Failure::InUse(program.to_owned())),
                None if is_busy => thread::sleep(TRY_AFTER),
                None => return Ok(None),
            }
        }
        Err(Failure::in_use())
    }
}

impl Applier<'_> {
    /// Fails if a program uses the file at a path. New content need not be collected for it then.
    pub fn check_unused(site: &Site, path: &str) -> io::Result<()> {
        if site.tables().row(&site.id, path).map_err(io::Error::other)?.is_none() {
            return Ok(());
        }
        let (above, name) = split(path);
        // Whatever else is wrong is reported by the steps that follow.
        let Some(place) = Root::open(site).ok().and_then(|root| root.place(above).ok()) else {
            return Ok(());
        };
        let name = real(name);
        let Some(meta) = unless_gone(place.dir.stat(&name))? else { return Ok(()) };
        let Some(outgoing) = Outgoing::open(&place, &name, &meta)? else { return Ok(()) };
        let lease = Programs::default().keep_out(site, (&place, path), &outgoing);
        lease.map(drop).map_err(|why| io::Error::other(why.to_string()))
    }

    /// Makes sure that the file at the path of a change is whole without its companions, and removes them. No program may
    /// use it. Returns its metadata afterwards.
    pub(super) fn release_companions(
        &self,
        change: &Apply,
        (place, name): (&Place, &[u8]),
        outgoing: &Outgoing,
    ) -> Result<Meta, Failure> {
        let database = Database { dir: &place.dir, name };
        let meta = outgoing.file.meta()?;
        if Some(database.stamp(&meta)?) != change.known {
            return Err(Failure::Changed);
        }
        outgoing.absorb_companions(database)
    }

    /// Opens the old file of a change. A database with a log is opened for writing, so that it can take the log's pages.
    pub(super) fn open_outgoing(
        &self,
        change: &Apply,
        (place, name): (&Place, &[u8]),
        meta: &Meta,
    ) -> Result<Option<Outgoing>, Failure> {
        match Outgoing::open(place, name, meta)? {
            Some(outgoing) if outgoing.has_overlay => {
                // Closing a file that was open for writing causes a notice, which would repeat a failed attempt at once.
                self.programs.keep_out(self.site, (place, &change.path), &outgoing)?;
                Ok(Some(Outgoing { file: place.dir.open_writable(name)?, ..outgoing }))
            }
            outgoing => Ok(outgoing),
        }
    }

    /// Moves the log or journal of a deleted database to the history. SQLite would apply it to a new file of that name.
    pub(super) fn clear_orphans(
        &self,
        change: &Apply,
        place: &Place,
        name: &[u8],
    ) -> io::Result<()> {
        let database = Database { dir: &place.dir, name };
        if !may_be_database(change.row.kind().bytes()) || !database.has_pages_elsewhere()? {
            return Ok(());
        }
        for ending in COMPANIONS {
            let (companion, path) =
                (database.companion(ending), format!("{}{ending}", change.path));
            if let Some(meta) = unless_gone(place.dir.stat(&companion))?
                && meta.is_file()
                && is_companion(&place.dir, &path)?
            {
                History(self.site).put((&place.dir, &companion, &meta), &path, self.at_ms)?;
                self.site.history.reconcile_soon();
            }
        }
        Ok(())
    }
}
