//! The frames with which the files of a folder are listed and confirmed, as of 0.5.0.

use kith_core::wire::Frame;
use kith_folders::FolderId;
use kith_folders::browsing::listing::{
    Coverage, Extent, Item, ListQuery, ListingPage, ListingPosition, Order, Shape,
};
use kith_folders::browsing::{Held, Question, Reply};
use kith_folders::entry::Kind;
use kith_folders::frame::FolderFrame;
use kith_folders::sharing::FolderSize;

use crate::{check_frames, list, text};

#[test]
fn browsing_frames_keep_their_bytes() {
    let folder = FolderId([0xf0; 16]);
    let query = |question| FolderFrame::Query {
        folder,
        number: 7,
        proof: [0x33; 32],
        question: Box::new(question),
    };
    let reply = |reply| FolderFrame::Reply { number: 7, reply: Box::new(reply) };
    let after = Some(ListingPosition { rank: 1, path: text("a/b") });
    let wanted =
        ListQuery { path: text("a"), search: text("x"), order: Order::Newest, after, limit: 9 };
    let extent = Extent { files: 1, bytes: 2, modified_ns: 3 };
    let shapes = [Shape::Directory, Shape::Link, Shape::File(Some([0xc7; 32]))];
    let items = list(shapes.map(|shape| Item { path: text("a/x"), shape, extent }));
    let page =
        ListingPage { items, more: true, total: extent, exists: true, coverage: Coverage::Local };
    let size = FolderSize { files: 1, bytes: 2, is_whole: true };
    let choice = kith_folders::state::GitignoreChoice { at_ms: 5, applies: true };
    let link = Kind::Link { target: text("c") };
    check_frames(
        "browsing",
        Frame::Folders,
        &[
            ("list", query(Question::List(wanted))),
            ("copies", query(Question::Copies(list([(text("a/b"), link)])))),
            ("working", reply(Reply::Working)),
            ("refused", reply(Reply::Refused)),
            ("page", reply(Reply::Page(page))),
            ("held", reply(Reply::Copies(list([Held::Copy, Held::Nothing])))),
            ("size", FolderFrame::OfferSize { folder, size }),
            ("gitignore", FolderFrame::Gitignore { folder, choice }),
            ("disks", FolderFrame::Disks { folder, hints: list([text("kith/a-01020304")]) }),
        ],
    );
}
