//! The bytes of statements, frames, invitations and the stored state. Later versions must read them.

use data_encoding::HEXLOWER;
use kith_base::wire::bounded::{List, Text};
use kith_mesh::access::FolderRole;
use kith_mesh::invitation::DialAddress;

use super::world::World;
use super::{framed, id, name, owner, remove};
use crate::Command;
use crate::frame::{MemberFrame, Rejection, Summary};
use crate::invitation::{InvitationToken, MemberInvitation, Terms};
use crate::list::MemberList;
use crate::removal_time::time_in;

#[test]
fn formats_keep_their_bytes() {
    let list = owner().list();
    let token = InvitationToken([5; 16]);
    let mut w = World::new(3, 1);
    let terms = Terms {
        uses: Some(1),
        lifetime_ms: Some(9),
        name: Some(name("pi")),
        replaces: Some(id(1)),
    };
    let role = Command::FolderRole { folder: [1; 16], member: id(1), role: FolderRole::Read };
    for command in [remove(2), role, Command::Invite { token, terms }] {
        w.command(0, command).unwrap();
    }
    let mut saved = w.hosts[0].disk.clone();
    // The time of the removal is a statement of its own, which 0.3.0 does not write.
    let released =
        w.hosts[0].core.list().unwrap().select(|_, entry| time_in(&entry.statement).is_none());
    saved.statements.retain(|(signed, _)| released.contains(signed));
    let mut released = MemberList::new(list);
    released.merge(saved.statements.clone(), &*w.hosts[0].core.home.crypto);
    saved.contacts.values_mut().for_each(|contact| contact.version = Text::first_of("0.3.0"));
    let places = List::first_of([DialAddress::Addr(([192, 0, 2, 1], 8100).into())]);
    let line = MemberInvitation {
        network: name("home"),
        list,
        inviter: id(0),
        token,
        places,
        global_discovery: false,
    };
    let request = line.redemption(&id(8), name("pi"), true);
    let frames = [
        MemberFrame::Summary {
            summary: Summary { list, buckets: List::first_of([[3; 8]]) },
            reply: true,
        },
        MemberFrame::Statements {
            list,
            statements: List::first_of([saved.statements[0].0.clone()]),
        },
        MemberFrame::Done,
        MemberFrame::Redeem(request.clone()),
        MemberFrame::Valid,
        MemberFrame::Welcome { secret: Text::first_of("hush") },
        MemberFrame::Rejected(Rejection::NotSaved),
        MemberFrame::Relayed { number: 7, newcomer: id(8), request },
        MemberFrame::Decided { number: 7, result: Err(Rejection::Used) },
    ];
    let digest = released.summary().digest();
    let mut lines =
        vec![line.to_string(), token.id(), owner().code(), format!("{list}.{digest:x}")];
    lines.push(HEXLOWER.encode(&postcard::to_vec(&saved).unwrap()));
    lines.extend(frames.map(|frame| HEXLOWER.encode(&framed(&frame))));
    insta::assert_snapshot!(lines.join("\n"));
}

#[test]
fn marks_keep_their_bytes() {
    let mut w = World::new(1, 1);
    let tokens = [1, 2, 3].map(|n| InvitationToken([n; 16]));
    for token in tokens {
        let terms = Terms { uses: Some(1), lifetime_ms: Some(9), name: None, replaces: None };
        w.command(0, Command::Invite { token, terms }).unwrap();
    }
    let line = MemberInvitation {
        network: name("home"),
        list: owner().list(),
        inviter: id(0),
        token: tokens[0],
        places: List::default(),
        global_discovery: false,
    };
    w.knock(0, id(8), line.redemption(&id(8), name("pi"), true));
    w.command(0, Command::Revoke(tokens[1].id())).unwrap();
    w.run(1);
    let marks = w.hosts[0].core.list().unwrap().select(|_, entry| entry.statement.is_mark());
    let bodies: Vec<String> = marks.iter().map(|signed| HEXLOWER.encode(&signed.body)).collect();
    insta::assert_snapshot!(bodies.join("\n"));
    let rejected = framed(&MemberFrame::Rejected(Rejection::Member));
    assert!(rejected.ends_with(&[6, 12]));
}
