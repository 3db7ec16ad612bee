//! Reads a range of one version of a file, piece by piece, and checks each piece.

use std::collections::VecDeque;
use std::ops::Range;

use actix_web::web;
use bytes::Bytes;
use futures_util::FutureExt;
use futures_util::future::LocalBoxFuture;
use kith_actors::messages::{FoundPath, PartRead, ReadPart, Refused};
use kith_folders::browsing::{PartWanted, Silence, Silent, is_part_of};
use kith_folders::entry::Content;
use kith_folders::layout::Part;

use super::listing::out_of_reach;
use crate::base::context::ApiContext;
use crate::base::failure::Failure;

/// The most that is requested ahead, unless that is less than two pieces. It begins with one piece,
/// and grows by each that is taken, so that a reader who stops early costs little.
const AHEAD_BYTES: u64 = 2 << 20;

type Asked = LocalBoxFuture<'static, Result<PartRead, Failure>>;

pub(super) struct Reader {
    context: web::Data<ApiContext>,
    file: FoundPath,
    content: Content,
    /// What has not been returned yet.
    range: Range<u64>,
    /// The hashes of the pieces, once they are checked.
    list: Option<Bytes>,
    /// The pieces that are requested, from the next one on.
    ahead: VecDeque<Asked>,
    window: u64,
    /// The members that have failed.
    silent: Silent,
    may_be_here: bool,
    /// The beginning of an error.
    what: String,
}

impl Reader {
    pub fn new(
        context: web::Data<ApiContext>,
        file: FoundPath,
        content: Content,
        range: Range<u64>,
        what: String,
    ) -> Reader {
        Reader {
            context,
            file,
            content,
            range,
            list: (content.pieces() <= 1).then(Bytes::new),
            ahead: VecDeque::new(),
            window: 1,
            silent: Silent::new(),
            may_be_here: true,
            what,
        }
    }

    /// The next bytes; none at the end of the range.
    pub async fn next(&mut self) -> Result<Option<Bytes>, Failure> {
        let Range { start, end } = self.range;
        if start >= end {
            return Ok(None);
        }
        let length = self.content.piece_bytes();
        let piece = |piece: u64| Part::Piece(u32::try_from(piece).expect("the content is valid"));
        let (first, last) = (start / length, (end - 1) / length);
        let list = self.list.is_none().then(|| self.ask(Part::List));
        for next in first + self.ahead.len() as u64..=last.min(first + self.window - 1) {
            self.ahead.push_back(self.ask(piece(next)));
        }
        if let Some(asked) = list {
            self.list = Some(self.checked(Part::List, asked).await?);
        }
        let asked = self.ahead.pop_front().expect("it has just been requested");
        let bytes = self.checked(piece(first), asked).await?;
        self.window = (self.window + 1).min((AHEAD_BYTES / length).max(2));
        self.range.start = end.min((first + 1) * length);
        let within = |at: u64| (at - first * length) as usize;
        Ok(Some(bytes.slice(within(start)..within(self.range.start))))
    }

    /// Requests a part. The request runs whether or not its result is awaited.
    fn ask(&self, part: Part) -> Asked {
        let (path, content, silent) = (self.file.path.clone(), self.content, self.silent.clone());
        let wanted = PartWanted { path, content, part, urgent: self.window == 1, silent };
        let message = ReadPart { folder: self.file.folder, wanted, may_be_here: self.may_be_here };
        let sent = self.context.send(message);
        let what = self.what.clone();
        let answer = move |sent: Result<Result<PartRead, Refused>, _>| {
            let read = sent.map_err(|error| Failure::mailbox("folders", error))?;
            read.map_err(|why| Failure::refused(&what, why))
        };
        sent.map(answer).boxed_local()
    }

    /// Waits for a part, and asks others until it is right.
    async fn checked(&mut self, part: Part, mut asked: Asked) -> Result<Bytes, Failure> {
        loop {
            let PartRead { bytes, from, silent } = tokio::select! {
                read = asked => read?,
                () = self.context.drain.wait() => return Err(Failure::stopping()),
            };
            let Some(bytes) = bytes else {
                return Err(out_of_reach(&self.what, &silent, &self.context.view()));
            };
            self.silent.extend(silent);
            let list = self.list.as_deref().unwrap_or_default();
            let is_right = is_part_of(&self.content, list, part, &bytes);
            self.may_be_here &= is_right && from.is_none();
            if is_right {
                return Ok(bytes);
            }
            self.silent.extend(from.map(|member| (member, Silence::Lacks)));
            asked = self.ask(part);
        }
    }
}
