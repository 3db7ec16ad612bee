//! Answers the questions of other nodes.

use std::collections::BTreeMap;

use kith_base::wire::bounded::List;
use kith_mesh::NodeId;
use kith_mesh::seeded_rng::SeededRng;

use super::listing::Coverage;
use super::{DiskResult, DiskTask, Held, NamedKind, Question, Reply, Tag};
use crate::event::Effect;
use crate::frame::FolderFrame;
use crate::index::FolderPath;
use crate::key::FolderId;
use crate::sharing::Surroundings;

/// Maximum number of questions of one node that the disk works on. Others wait at their sender.
const ASKED_MAX: usize = 8;

/// A question that the disk works on.
#[derive(Debug)]
struct Asked {
    peer: NodeId,
    folder: FolderId,
    number: u64,
    /// The path that the disk lists, and its coverage before that.
    listed: (FolderPath, Coverage),
    /// The files that the disk checks, and where each is in the question.
    files: Vec<(usize, NamedKind)>,
    /// What the index has of each file in the question.
    held: Vec<Held>,
}

/// The questions that are being answered, by the numbers of their tasks.
#[derive(Debug, Default)]
pub(crate) struct Serving(BTreeMap<u64, Asked>);

fn reply(peer: NodeId, number: u64, reply: Reply) -> Effect {
    Effect::Send { peer, frame: FolderFrame::Reply { number, reply: Box::new(reply) } }
}

impl Serving {
    /// Takes the question of a node. Returns the files that the node has stopped holding.
    pub fn asked(
        &mut self,
        (peer, id, number): (NodeId, FolderId, u64),
        (proof, question): (&[u8; 32], Question),
        around: &Surroundings,
        rng: &mut SeededRng,
        out: &mut Vec<Effect>,
    ) -> Vec<NamedKind> {
        let folder = around.folders.get(&id).filter(|folder| {
            folder.key.is_proved_by(proof, &peer, &around.me)
                && folder.view().talks_to(&peer)
                && folder.view().is_active()
        });
        // Whoever lacks the key cannot tell from this whether the folder is here.
        let Some(folder) = folder else {
            out.push(reply(peer, number, Reply::Refused));
            return Vec::new();
        };
        let earlier = Vec::from_iter(self.0.values().filter(|asked| asked.peer == peer));
        if earlier.len() >= ASKED_MAX || earlier.iter().any(|asked| asked.number == number) {
            out.push(reply(peer, number, Reply::Working));
            return Vec::new();
        }
        let listed = Default::default();
        let mut asked =
            Asked { peer, folder: id, number, listed, files: Vec::new(), held: Vec::new() };
        let mut held = Vec::new();
        let task = match question {
            Question::List(query) => {
                asked.listed =
                    ((*query.path).into(), folder.status().coverage(&query.path, around.now));
                DiskTask::List(query)
            }
            Question::Copies(files) => {
                asked.held.extend(files.iter().map(|file| folder.view().held(file)));
                asked.files.extend(files.into_vec().into_iter().enumerate());
                asked.files.retain(|(at, _)| asked.held[*at] == Held::Copy);
                held.extend(asked.files.iter().map(|(_, file)| file.clone()));
                DiskTask::Check(held.clone(), Tag(number))
            }
        };
        let number = rng.below(u64::MAX);
        self.0.insert(number, asked);
        out.push(Effect::AskDisk { folder: id, number, task });
        held
    }

    /// Sends the disk's result, as far as it still holds. `is_leaving`: whether this device may
    /// be about to remove a file. Returns the damaged files, if there are any.
    pub fn answer(
        &mut self,
        task: u64,
        result: Option<DiskResult>,
        is_leaving: impl Fn(&FolderId, &str) -> bool,
        around: &Surroundings,
        out: &mut Vec<Effect>,
    ) -> Option<(FolderId, Vec<FolderPath>)> {
        let Asked { peer, folder: id, number, listed: (path, coverage), files, mut held } =
            self.0.remove(&task)?;
        let mut damaged = Vec::new();
        let folder = around.folders.get(&id);
        let folder =
            folder.filter(|folder| folder.view().talks_to(&peer) && folder.view().is_active());
        let answer = match folder.zip(result) {
            Some((folder, DiskResult::List(mut page))) => {
                // The page was made at some time between the two.
                page.coverage = coverage.min(folder.status().coverage(&path, around.now));
                Reply::Page(page)
            }
            Some((folder, DiskResult::Check(found))) => {
                for ((at, file), found) in files.iter().zip(found) {
                    held[*at] = match folder.view().held(file) {
                        _ if is_leaving(&id, &file.0) => Held::Nothing,
                        Held::Copy => found,
                        other => other,
                    };
                    damaged.extend((held[*at] == Held::Damaged).then(|| (*file.0).into()));
                }
                Reply::Copies(List::first_of(held))
            }
            _ => Reply::Refused,
        };
        if around.peers.contains(&peer) {
            out.push(reply(peer, number, answer));
        }
        (!damaged.is_empty()).then_some((id, damaged))
    }
}
