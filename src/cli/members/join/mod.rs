//! `node join`: writes the network of an invitation to the settings of this machine, and runs the node.
//!
//! The settings of another network are replaced only with `--replace`, or if this node knows no other nodes. The new
//! settings are loaded as a test. If they have no effect, the old settings are restored.

mod contact;
mod departure;
mod edit;
mod far;
pub mod redeem;
pub mod waiting;

use std::fs;
use std::io::{self, ErrorKind};
use std::path::PathBuf;
use std::process::Command;

use kith_api::op;
use kith_base::wire::bounded::{List, Text};
use kith_discovery::FirstContact;
use kith_members::invitation::MemberInvitation;
use kith_members::{ListId, ListSetting, Standing};
use kith_mesh::invitation::{BadInvitation, DialAddress, Invitation};
use kith_os::ownership::is_mine;
use kith_os::program::{host_name, replace_with};
use kith_settings::{Loaded, Sources, load};
use kith_store::book_db::{BOOK_FILE, BookDb};
use kith_store::members;
use kith_store::state_dir::StateDir;
use kith_text::pasted::{PasteError, PastedCode, find};
use kith_text::program::PROGRAM;
use kith_text::{escape, in_shell};

use self::departure::Departure;
use self::far::FarSearch;
use self::redeem::{Failure, NodeKey};
use self::waiting::{Waiting, connect_command};
use super::args::JoinArgs;
use super::last_admin;
use crate::cli::base::client::Client;
use crate::cli::base::config_file::{content, replace, unwritten};
use crate::cli::base::daemon::{self, start_line};
use crate::cli::base::environment_file::environment_variables;
use crate::cli::base::error::{CliError, Exit};
use crate::cli::base::flags::Flags;
use crate::cli::base::own_node::{self, HOME, OwnNode, address};
use crate::cli::base::terminal_style::print;
use crate::cli::base::{paste, prompt};
use crate::cli::forwards::sessions;

/// What a new settings file contains below the label.
const NEW: &str = "\
# Settings of this device. Anything that is not set here has its default.

[network]
# Only nodes with the same name and secret connect. Keep this file private.
name = \"\"
secret = \"\"

[network.controller.target]
# Addresses to connect to first.
connect = []
";

pub fn join(flags: &Flags, args: &JoinArgs) -> Result<(), CliError> {
    let line = read_invitation(&args.line)?;
    let node = OwnNode::of(&address(flags).flags)?;
    let Entered { before, invitation, list } = node.enter(&line, args.replace, "join")?;
    let same = is_of(&before, &invitation);
    print(&format!(
        "wrote {}: network \"{}\" at {}\n",
        node.file.display(),
        escape(&invitation.network),
        escape(&addrs(&invitation).join(", "))
    ))?;
    let start = start_line(&node.flags);
    // A daemon that this command does not start reports only to its own log that nobody answers.
    let warn_if_unanswered = || {
        if !args.no_run {
            let proxy = before.settings.network.proxy.get();
            contact::warn_if_unanswered(addrs(&invitation), proxy.map(AsRef::as_ref));
        }
    };
    if let Some(client) = node.running() {
        if same && list.is_none_or(|list| runs_with(&client, list)) {
            return contact::connect(&client, &addrs(&invitation));
        }
        warn_if_unanswered();
        let restart = match node.service() {
            Some(restart) => restart,
            None if own_node::is_set_up(&node.flags) => format!("{start} up"),
            None => format!("{start} stop, then {start}"),
        };
        if same {
            return print(&format!("restart the node to use the member list: {restart}\n"));
        }
        return print(&format!(
            "the running node stays in its old network until it is restarted: {restart}\n"
        ));
    }
    match node.service() {
        Some(restart) => {
            warn_if_unanswered();
            print(&format!("start it with: {restart}\n"))
        }
        None if args.no_run => print(&format!("start it with: {start}\n")),
        None => {
            print(&format!(
                "this device runs until Ctrl-C; start it again with: {start}, or as a service with: {start} up\n"
            ))?;
            Err(node.run())
        }
    }
}

/// An invitation of either kind.
#[derive(Debug, PartialEq, Eq)]
pub enum Line {
    /// It contains the network's secret.
    Secret(Invitation),
    /// An admin must redeem it.
    Member(MemberInvitation),
}

impl Line {
    fn list(&self) -> Option<ListId> {
        match self {
            Line::Secret(_) => None,
            Line::Member(line) => Some(line.list),
        }
    }
}

impl PastedCode for Line {
    const PREFIX: &str = "kithjoin";
}

impl std::str::FromStr for Line {
    type Err = BadInvitation;

    fn from_str(text: &str) -> Result<Line, BadInvitation> {
        match text.parse() {
            Err(BadInvitation::Newer) => text.parse().map(Line::Member),
            invitation => invitation.map(Line::Secret),
        }
    }
}

/// The settings that an invitation leads to.
fn with_secret(line: &MemberInvitation, secret: &str) -> Invitation {
    Invitation {
        network: line.network.clone(),
        secret: Text::first_of(secret),
        places: line.places.clone(),
    }
}

/// Whether a running daemon enforces this list.
fn runs_with(client: &Client, list: ListSetting) -> bool {
    client.call(&op::list_members()).is_ok_and(|members| members.list == Some(list.into()))
}

/// Finds the invitation in the arguments, else in standard input.
pub fn read_invitation(words: &[String]) -> Result<Line, CliError> {
    let text = if words.is_empty() || words == ["-"] {
        let prompt =
            format!("Paste the invitation that {PROGRAM} invite printed on the other device:\n");
        paste::read::<Line>(&prompt)?
    } else {
        words.join(" ")
    };
    let invitation = find(&text).map_err(|why| {
        let remedy = match why {
            PasteError::Several
            | PasteError::Invalid(BadInvitation::Ticket | BadInvitation::Folder) => String::new(),
            PasteError::Invalid(BadInvitation::Newer) => "upgrade kith on this device".into(),
            PasteError::Invalid(BadInvitation::Checksum | BadInvitation::Character { .. }) => {
                format!("copy the whole line that {PROGRAM} invite prints")
            }
            _ => format!(
                "copy the whole line that {PROGRAM} invite prints on the other device; a network without a secret needs only \
                 an address: {PROGRAM} --connect ADDRESS"
            ),
        };
        CliError::usage("invalid invitation", &why.to_string(), &remedy)
    })?;
    match &invitation {
        Line::Secret(invitation) => check_values(invitation)?,
        Line::Member(line) => check_values(&with_secret(line, ""))?,
    }
    Ok(invitation)
}

/// Checks that the settings accept the values of the invitation.
fn check_values(invitation: &Invitation) -> Result<(), CliError> {
    let from = |key: &str, value: toml::Value| ("the invitation".to_owned(), key.to_owned(), value);
    let flags = vec![
        from("network.name", (*invitation.network).into()),
        from("network.secret", (*invitation.secret).into()),
        from("network.controller.target.connect", addrs(invitation).into()),
    ];
    let read = load(&Sources { flags, ..Sources::default() });
    read.map(drop).map_err(|problems| CliError::settings(&problems))
}

fn addrs(invitation: &Invitation) -> Vec<String> {
    invitation.places.iter().map(ToString::to_string).collect()
}

fn is_of(loaded: &Loaded, invitation: &Invitation) -> bool {
    let network = &loaded.settings.network;
    network.name == *invitation.network && network.secret.expose() == &*invitation.secret
}

/// The result of [`OwnNode::enter`].
pub struct Entered {
    /// The settings before the change.
    before: Loaded,
    invitation: Invitation,
    list: Option<ListSetting>,
}

impl OwnNode {
    /// Redeems the invitation if necessary, and writes its network to the configuration. `command` is the one that the
    /// user has typed.
    pub fn enter(&self, line: &Line, replace: bool, command: &str) -> Result<Entered, CliError> {
        let before = self.settings()?;
        let standing = match self.has_member_list(&before) {
            true => NodeKey::of(self, &before)?.standing(&before)?,
            false => None,
        };
        let is_listed = line.list().is_some_and(|list| {
            before.settings.network.member_list == ListSetting::List(list)
                || standing.as_ref().is_some_and(|standing| standing.list == list)
        });
        let stays = is_listed || matches!(line, Line::Secret(secret) if is_of(&before, secret));
        let listed = standing.as_ref().map_or(0, |standing| standing.others);
        let known = if stays { None } else { self.known().map(|met| met.max(listed)) };
        let departure = Departure::new(&before, self.state_dir(), known != Some(0));
        if replace && !stays {
            departure.check()?;
            last_admin::confirm(standing.as_ref(), false)?;
            sessions::confirm_departure(&self.flags, |warning| prompt::warn(warning, false))?;
        }
        let may_leave = || match stays || replace {
            true => Ok(()),
            false => self.refuse_to_leave(&before, known, standing.as_ref(), command),
        };
        let mut first_contact = None;
        let (invitation, list) = match line {
            Line::Secret(invitation) => {
                may_leave()?;
                // The list of the old network would refuse everybody in the new one.
                let list = (!stays && self.has_member_list(&before)).then_some(ListSetting::Off);
                (invitation.clone(), list)
            }
            Line::Member(line) => {
                let key = NodeKey::of(self, &before)?;
                let invitation = self.redeem(line, &key, &before, standing.as_ref(), may_leave)?;
                let contact = FirstContact::new(&line.token.0, line.inviter, key.id());
                first_contact = FarSearch::is_wanted(line, &before).then_some(contact);
                (invitation, Some(ListSetting::List(line.list)))
            }
        };
        let replaces = !is_of(&before, &invitation);
        // After `members reset`, the secret shows that the network is the same. Without a secret, only the list does.
        let leaves = !stays && (replaces || invitation.secret.is_empty() && standing.is_some());
        let departure = leaves.then_some(departure);
        self.write(&invitation, list, first_contact, replaces, departure.as_ref())?;
        print(&departure.map(|departure| departure.report()).unwrap_or_default())?;
        Ok(Entered { before, invitation, list })
    }

    /// The state directory of the running daemon, or else of the next one.
    fn state_dir(&self) -> Option<PathBuf> {
        let status = self.running().and_then(|client| client.call(&op::status()).ok());
        match status {
            Some(status) => status.state_dir.map(PathBuf::from),
            None => daemon::state_dir(&self.flags),
        }
    }

    /// The usual name of the unit of a system service, which is that of its settings directory.
    pub fn unit(&self) -> Option<String> {
        let dir = self.environment.as_ref()?.parent()?.file_name();
        Some(dir.map_or("kith".into(), |name| name.to_string_lossy().into()))
    }

    /// The command that restarts the node's systemd service.
    pub fn service(&self) -> Option<String> {
        Some(format!("systemctl restart {}", in_shell(self.unit()?)))
    }

    /// The settings with which the daemon would start.
    pub fn settings(&self) -> Result<Loaded, CliError> {
        let mut sources = self.flags.sources();
        if sources.config_dir.is_some() && !self.file.exists() {
            sources.profile = None;
            sources.config_dir = sources.config_dir.filter(|dir| dir.join("network").is_dir());
        }
        if let Some(file) = &self.environment {
            sources.env.retain(|(name, _)| !name.to_lowercase().starts_with("kith__"));
            let variables = environment_variables(file)?.into_iter();
            sources.env.extend(variables.map(|(name, value)| (name, value.into())));
        }
        load(&sources).map_err(|problems| CliError::settings(&problems))
    }

    fn has_member_list(&self, settings: &Loaded) -> bool {
        let stored = daemon::state_dir(&self.flags).is_some_and(|dir| members::exists(&dir));
        stored || settings.settings.network.member_list != ListSetting::Stored
    }

    /// The name that this node asks for: the label that it will run with.
    fn wanted_name(&self, settings: &Loaded) -> String {
        let label = &settings.settings.label;
        let chosen = !label.is_empty()
            && label != HOME
            && (self.file.exists() || Some(label) != self.flags.profile.as_ref());
        if chosen { label.clone() } else { host_name().unwrap_or_default() }
    }

    /// Has the inviter admit this node, which gives it the network's secret.
    fn redeem(
        &self,
        line: &MemberInvitation,
        key: &NodeKey,
        settings: &Loaded,
        standing: Option<&Standing>,
        may_leave: impl Fn() -> Result<(), CliError>,
    ) -> Result<Invitation, CliError> {
        let network = &settings.settings.network;
        let has_joined = key.is_saved && network.member_list == ListSetting::List(line.list);
        // A copied disk cannot be told from its original, so a member may only repeat its own join. The exception is a
        // member that lacks the current secret.
        let needless = standing.filter(|standing| {
            standing.list == line.list && !standing.has_used(&line.token).unwrap_or(has_joined)
        });
        let refuse_needless = || {
            needless.map_or(Ok(()), |Standing { name, .. }| {
                let why = format!("this device has the key of the member {}", escape(name));
                Err(key.already_member(&why, line))
            })
        };
        let approve = |same: bool| if same { refuse_needless() } else { may_leave() };
        let wait = || {
            refuse_needless()?;
            let Some(command) = connect_command(settings).filter(|_| !has_joined) else {
                return Ok(None);
            };
            may_leave()?;
            let port = network.controller.listen.port;
            let far = FarSearch::new(line, key.id(), port, settings);
            Waiting::begin(self, settings, command, far).map(Some)
        };
        let name = self.wanted_name(settings);
        match redeem::redeem(line, &name, key, settings, approve, wait) {
            Ok((welcome, answered)) => {
                print(&format!("joined as {}\n", escape(&welcome.name)))?;
                // A private address of another network would be reported as a problem for ever.
                let usable = |place: &&DialAddress| {
                    answered.as_ref() == Some(place) || place.may_be_public()
                };
                let places = List::first_of(line.places.iter().filter(usable).cloned());
                Ok(Invitation { places, ..with_secret(line, &welcome.secret) })
            }
            // A container runs the same command at every start, also while the other members are offline.
            Err(Failure::Unreachable { .. }) if has_joined => {
                print("no address of the invitation answers, but this device has joined before\n")?;
                Ok(with_secret(line, network.secret.expose()))
            }
            Err(failure) => Err(failure.into()),
        }
    }

    /// Fails if joining would make this node lose its current network, in which it knows `known` other nodes.
    fn refuse_to_leave(
        &self,
        settings: &Loaded,
        known: Option<usize>,
        standing: Option<&Standing>,
        command: &str,
    ) -> Result<(), CliError> {
        let known = match known {
            Some(0) => return Ok(()),
            Some(1) => "1 other device".into(),
            Some(many) => format!("{many} other devices"),
            None => "perhaps other devices".into(),
        };
        let name = escape(&settings.settings.network.name);
        let mut why = vec![format!("it belongs to a network \"{name}\" and knows {known}")];
        why.extend(standing.and_then(last_admin::warning));
        let remedy = format!(
            "to leave that network: {} {command} --replace INVITATION; to be in both, run a second node: {PROGRAM} -p NAME {command} INVITATION",
            start_line(&self.flags)
        );
        let what = "this device is in another network";
        Err(CliError::new(Exit::Failed, what, String::new(), &remedy).because(why))
    }

    /// The number of other nodes that this one knows; `None` if unknown.
    fn known(&self) -> Option<usize> {
        if let Some(client) = self.running() {
            let peers = client.call(&op::peers()).ok()?;
            return Some(peers.peers.iter().filter(|peer| peer.id.is_some()).count());
        }
        let Some(dir) = daemon::state_dir(&self.flags) else { return Some(0) };
        if let Err(error) = fs::metadata(dir.join(BOOK_FILE)) {
            return (error.kind() == ErrorKind::NotFound).then_some(0);
        }
        // If this user does not own the directory, opening it would create files that its owner cannot read.
        if !is_mine(&dir.join(BOOK_FILE)) {
            return None;
        }
        let state = StateDir::open(dir).ok()?;
        let (_, book, _) = BookDb::open(&state).ok()?;
        Some(book.entries.len())
    }

    /// A client of this node's daemon, if the daemon runs.
    fn running(&self) -> Option<Client> {
        daemon::answering(&self.flags)
    }

    /// Writes the settings, and restores the old ones if the new ones have no effect.
    fn write(
        &self,
        invitation: &Invitation,
        list: Option<ListSetting>,
        first_contact: Option<FirstContact>,
        replaces: bool,
        departure: Option<&Departure<'_>>,
    ) -> Result<(), CliError> {
        let member_list = list.map(String::from);
        let old = content(&self.file)?;
        let addrs = addrs(invitation);
        let network = edit::NetworkValues {
            name: &invitation.network,
            secret: self.environment.is_none().then_some(&*invitation.secret),
            member_list: member_list.as_deref(),
            first_contact,
            addrs: &addrs,
            replaces,
        };
        let mut text = old.clone().unwrap_or_else(begin);
        if replaces && self.settings()?.settings.label == HOME {
            // Earlier versions of `init` gave every machine this label.
            let renamed =
                host_name().map(|host| kith_settings::edit::set(&text, "label", &host.into()));
            text =
                renamed.transpose().map_err(|error| unwritten(&self.file, &error))?.unwrap_or(text);
        }
        let text = edit::settings(&text, network);
        let mut text = text.ok_or_else(|| {
            let why = format!(
                "the sections of {} differ from those of default.toml",
                self.file.display()
            );
            cannot(
                &why,
                "write network.name, network.secret and network.controller.target.connect by hand",
            )
        })?;
        let mut written = Vec::new();
        if let Some(departure) = departure {
            text = departure.edit_profile(text, &self.file)?;
            // These come first, so that an interruption cannot leave the old offers in the new network.
            for (file, new) in departure.files()? {
                written.push((file.clone(), content(&file)?));
                replace(&file, &new, false)?;
            }
        }
        if let Err(error) = replace(&self.file, &text, self.environment.is_none()) {
            return restore(written).and(Err(error));
        }
        written.push((self.file.clone(), old));
        if let Some(file) = self.environment.as_ref().filter(|_| replaces) {
            let old = content(file)?;
            let text = edit::environment(old.as_deref().unwrap_or_default(), &invitation.secret);
            written.push((file.clone(), old));
            replace(file, &text, true)?;
        }
        let Err(trouble) =
            self.settings().and_then(|after| self.check_effect(&after, invitation, list))
        else {
            return Ok(());
        };
        restore(written)?;
        Err(trouble)
    }

    /// Fails if other settings override those that were written.
    fn check_effect(
        &self,
        after: &Loaded,
        invitation: &Invitation,
        list: Option<ListSetting>,
    ) -> Result<(), CliError> {
        if is_of(after, invitation)
            && list.is_none_or(|list| list == after.settings.network.member_list)
        {
            return Ok(());
        }
        let other = match after.settings.network.name == *invitation.network {
            true if is_of(after, invitation) => "network.member_list",
            true => "network.secret",
            false => "network.name",
        };
        let layer = after.origin(other).unwrap_or_default();
        let why = format!("{other} is set by {layer}, which overrides {}", self.file.display());
        Err(cannot(&why, "remove it there, and join again"))
    }

    /// Replaces this process with the daemon, so the invitation disappears from process lists. Returns only on failure.
    fn run(&self) -> CliError {
        let program = match std::env::current_exe() {
            Ok(program) => program,
            Err(error) => return unstarted(&error),
        };
        let mut command = Command::new(program);
        command.args(self.flags.words());
        unstarted(&replace_with(command))
    }
}

/// Gives files their old content back, the last one first. `None` stands for a file that did not exist.
fn restore(written: Vec<(PathBuf, Option<String>)>) -> Result<(), CliError> {
    written.into_iter().rev().try_for_each(|(file, old)| match old {
        Some(text) => replace(&file, &text, false),
        None => fs::remove_file(&file).map_err(|error| unwritten(&file, &error)),
    })
}

/// The configuration of a new node. Its label is the host name, because the default profile has the same name on
/// all machines.
fn begin() -> String {
    match host_name() {
        Some(host) => {
            format!("# The name that others see.\nlabel = {}\n\n{NEW}", toml::Value::from(host))
        }
        None => NEW.into(),
    }
}

fn unstarted(error: &io::Error) -> CliError {
    CliError::new(Exit::Failed, "cannot start the node", error.to_string(), "")
}

fn cannot(why: &str, remedy: &str) -> CliError {
    CliError::new(Exit::Failed, "cannot write the network to the configuration", why.into(), remedy)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn invitation(network: &str) -> Invitation {
        let addr = DialAddress::Addr(([192, 168, 1, 5], 8100).into());
        Invitation {
            network: Text::new(network).unwrap(),
            secret: Text::new("hush").unwrap(),
            places: List::first_of([addr]),
        }
    }

    #[test]
    fn a_line_that_was_broken_in_two_is_read_to_its_end() {
        let ours = invitation("ours");
        let line = ours.to_string();
        let (half, rest) = line.split_at(20);
        let read = |typed: String| {
            let mut lines = typed.split_inclusive('\n').map(String::from);
            let next = || Ok(lines.next().unwrap_or_default());
            paste::until_complete::<Line>(next).unwrap().parse()
        };
        assert_eq!(read(format!("{line}\nls\n")), Ok(Line::Secret(ours.clone())));
        assert_eq!(read(format!("{half}\r\n  {rest}\n")), Ok(Line::Secret(ours)));
        assert_eq!(read(format!("{half}\n\n{rest}\n")), Err(BadInvitation::Checksum));
        assert_eq!(read(half.into()), Err(BadInvitation::Checksum));
        assert_eq!(read(String::new()), Err(BadInvitation::Empty));
    }

    #[test]
    fn an_invitation_holds_only_what_settings_can() {
        assert_eq!(check_values(&invitation("ours")), Ok(()));
        assert!(
            check_values(&invitation("")).is_err() && check_values(&invitation("a\nb")).is_err()
        );
        let host = DialAddress::Host(Text::new("page/of.a:80").unwrap());
        assert!(
            check_values(&Invitation { places: List::first_of([host]), ..invitation("ours") })
                .is_err()
        );
    }
}
