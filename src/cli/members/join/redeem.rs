//! Redeems an invitation to a network with a member list. The invitation is checked before anything is written. The
//! node's key is saved before the invitation is used, so an interrupted join can be repeated.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use kith_api::op;
use kith_base::wire::bounded::Text;
use kith_members::frame::{Redemption, Rejection};
use kith_members::invitation::MemberInvitation;
use kith_members::statement::Name;
use kith_members::{HOLD_MAX, Standing};
use kith_mesh::NodeId;
use kith_mesh::invitation::DialAddress;
use kith_mesh::peers::{ConnectionEnd, NEEDS_UPGRADE};
use kith_mesh::proxy::Proxy;
use kith_net::cadence::Cadence;
use kith_net::names::look_up;
use kith_net::session::{Clock, LinkContext, RedeemError, Sponsor, Welcome};
use kith_net::tls::Tls;
use kith_settings::Loaded;
use kith_store::identity::{Identity, KEY_FILE};
use kith_store::members;
use kith_store::state_dir::StateDir;
use kith_text::program::{KITH, PROGRAM};
use kith_text::{escape, in_shell};
use tokio::net::TcpStream;
use tokio::time::{Instant, sleep, timeout};

use super::waiting::Waiting;
use crate::cli::base::daemon;
use crate::cli::base::error::{CliError, Exit};
use crate::cli::base::own_node::{OwnNode, SET_ASIDE};

/// Maximum time for one request, including the connection.
const ANSWER_WITHIN: Duration = Duration::from_secs(10);
/// Pause before a busy inviter is asked again.
const RETRY_AFTER: Duration = Duration::from_millis(500);
/// Maximum number of addresses of one host name that are tried.
const ADDRS_PER_NAME: usize = 4;

#[derive(derive_more::From)]
pub enum Failure {
    /// No member gave a final answer.
    Unreachable { reasons: Vec<String>, remedy: String },
    /// Trying again would not help.
    #[from]
    Final(CliError),
}

impl From<Failure> for CliError {
    fn from(failure: Failure) -> CliError {
        match failure {
            Failure::Unreachable { reasons, remedy } => cannot("", &remedy).because(reasons),
            Failure::Final(error) => error,
        }
    }
}

fn cannot(why: impl ToString, remedy: &str) -> CliError {
    CliError::new(Exit::Failed, "cannot join", why.to_string(), remedy)
}

/// The key with which the node will run.
pub struct NodeKey {
    identity: Identity,
    state_dir: Option<PathBuf>,
    pub is_saved: bool,
}

impl NodeKey {
    /// Reads the node's key, or makes one in memory.
    pub fn of(node: &OwnNode, settings: &Loaded) -> Result<NodeKey, CliError> {
        let running = node.running().map(|client| client.call(&op::status())).transpose()?;
        let state_dir = match &running {
            Some(status) => status.state_dir.as_ref().map(PathBuf::from),
            None => daemon::state_dir(&node.flags),
        };
        let configured =
            Some(settings.settings.network.key.clone()).filter(|path| !path.is_empty());
        let stored = state_dir
            .as_ref()
            .map(|dir| dir.join(KEY_FILE))
            .filter(|path| !matches!(path.try_exists(), Ok(false)));
        let file = configured.or(stored);
        let identity =
            file.as_ref().map_or_else(Identity::generate, |path| Identity::from_pem(path, None));
        let identity = identity.map_err(|error| cannot(error, ""))?;
        if running.is_some_and(|status| status.id.0 != identity.id()) {
            return Err(cannot(
                "the running node uses a key that is not in its settings or state directory",
                "stop it, and join again",
            ));
        }
        let key = NodeKey { identity, state_dir, is_saved: file.is_some() };
        // A key that root creates for the service would be unreadable to the service's user.
        if !key.is_saved
            && !key.owns_state_dir()
            && let Some(restart) = node.service()
        {
            return Err(cannot(
                "the service has no key yet",
                &format!("start it once ({restart}), and join again"),
            ));
        }
        Ok(key)
    }

    pub fn id(&self) -> NodeId {
        self.identity.id()
    }

    /// What the stored member list says about this key; none if it is not a member.
    pub fn standing(&self, settings: &Loaded) -> Result<Option<Standing>, CliError> {
        let saved = members::read(self.state_dir.as_deref(), settings.settings.network.member_list);
        let saved = saved.map_err(|error| {
            CliError::new(
                Exit::Failed,
                "cannot read the member list",
                error.to_string(),
                "move it away",
            )
        })?;
        Ok(Standing::of(saved, self.identity.id(), &self.identity))
    }

    /// How a machine gets rid of this key.
    fn start_afresh(&self) -> String {
        let Some(dir) = &self.state_dir else { return "set another network.key".into() };
        let aside = format!("{}{SET_ASIDE}", dir.display());
        format!(
            "run {KITH} down, move the synced folders aside, and move {} to {}",
            in_shell(dir.display()),
            in_shell(aside)
        )
    }

    /// The error for an invitation that would admit nobody, because this key is a member.
    pub fn already_member(&self, why: &str, invitation: &MemberInvitation) -> CliError {
        let connect = invitation.places.first().map(|place| {
            format!(", and if it finds no members, {KITH} connect {}", in_shell(place))
        });
        let remedy = format!(
            "if this disk is a copy of another device, {}; then use the same invitation again. Otherwise it needs no \
             invitation: run {KITH} up{}",
            self.start_afresh(),
            connect.unwrap_or_default()
        );
        cannot(why, &remedy)
    }

    fn owns_state_dir(&self) -> bool {
        self.state_dir.as_deref().is_some_and(kith_os::ownership::is_mine)
    }

    fn save(&self) -> Result<(), CliError> {
        if self.is_saved {
            return Ok(());
        }
        let dir = self.state_dir.as_ref().ok_or_else(|| {
            cannot("this device has no state directory for its key", "set state.dir or network.key")
        })?;
        let state = StateDir::open(dir).map_err(|error| cannot(error, ""))?;
        if dir.join(KEY_FILE).exists() {
            return Err(cannot("another command has just created this device's key", "join again"));
        }
        self.identity.save_key(&state).map_err(|error| cannot(error, ""))
    }
}

/// Uses the invitation, and also returns the place that answered. `approve` is told whether the node is in that network
/// already, before anything changes. If no place answers, `wait` may offer a port on which a member can dial this node.
pub fn redeem(
    invitation: &MemberInvitation,
    name: &str,
    key: &NodeKey,
    settings: &Loaded,
    approve: impl FnOnce(bool) -> Result<(), CliError>,
    wait: impl FnOnce() -> Result<Option<Waiting>, CliError>,
) -> Result<(Welcome, Option<DialAddress>), Failure> {
    let network = &settings.settings.network;
    let shared = LinkContext {
        tls: Tls::new(&key.identity).map_err(|error| cannot(error, ""))?,
        network: Text::first_of(&network.name),
        secret: network.secret.expose().as_bytes().to_vec(),
        clock: Clock::new(),
        cadence: Cadence::new(Clock::new(), false),
        root: Default::default(),
        counters: Default::default(),
    };
    let attempt = Attempt {
        invitation,
        shared,
        key,
        proxy: network.proxy.get().map(AsRef::as_ref),
        name: Name::first_of(name),
    };
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    runtime.map_err(|error| cannot(error, ""))?.block_on(async {
        let Found { sponsor, place } = match attempt.find_sponsor().await {
            Err(Failure::Unreachable { reasons, remedy }) => match wait()? {
                Some(waiting) => waiting.find_sponsor(&attempt, reasons).await?,
                None => return Err(Failure::Unreachable { reasons, remedy }),
            },
            found => found?,
        };
        approve(sponsor.same_network)?;
        key.save()?;
        match timeout(ANSWER_WITHIN, sponsor.redeem(&key.identity, attempt.request(true))).await {
            Ok(Ok(welcome)) => Ok((welcome, place)),
            Ok(Err(RedeemError::Rejected(rejection))) if is_final(rejection) => {
                Err(attempt.rejected(rejection))
            }
            Ok(Err(error)) => Err(interrupted(&describe(&error))),
            Err(_) => Err(interrupted("no answer in time")),
        }
    })
}

/// A member that finds the invitation valid.
pub struct Found {
    pub sponsor: Sponsor,
    /// Where it was dialled; none if it has dialled this node.
    pub place: Option<DialAddress>,
}

/// One run of a join.
pub struct Attempt<'a> {
    pub invitation: &'a MemberInvitation,
    shared: LinkContext,
    key: &'a NodeKey,
    proxy: Option<&'a Proxy>,
    name: Name,
}

impl Attempt<'_> {
    fn request(&self, commit: bool) -> Redemption {
        self.invitation.redemption(&self.key.identity.id(), self.name.clone(), commit)
    }

    /// Asks at all addresses at once, and takes the first member that finds the invitation valid.
    pub async fn find_sponsor(&self) -> Result<Found, Failure> {
        let places = self.invitation.places.iter().map(|place| (place, place.to_string()));
        let mut asked: FuturesUnordered<_> = places
            .map(|(place, text)| async move { (self.ask_patiently(&text).await, place, text) })
            .collect();
        let mut reasons = Vec::new();
        let mut timed_out = false;
        let mut is_outdated = false;
        while let Some((result, place, text)) = asked.next().await {
            timed_out |= matches!(result, Err(RedeemError::Failed(ConnectionEnd::TimedOut)));
            is_outdated |=
                matches!(result, Err(RedeemError::Failed(ConnectionEnd::Outdated { .. })));
            match result {
                Ok(sponsor) => return Ok(Found { sponsor, place: Some(place.clone()) }),
                Err(RedeemError::Rejected(rejection)) if is_final(rejection) => {
                    return Err(self.rejected(rejection));
                }
                Err(error) => reasons.push(format!("{}: {}", escape(&text), describe(&error))),
            }
        }
        if is_outdated {
            // Waiting to be dialled by that device would not help.
            let remedy = "upgrade kith on the inviting device, and use the same invitation again";
            return Err(cannot("", remedy).because(reasons).into());
        }
        if timed_out {
            reasons.push("a firewall there, such as Windows Firewall, may block kith".into());
        }
        let remedy = "nothing was changed; check that kith runs on the inviting device and that this one can reach it, \
                      then use the same invitation again";
        Err(Failure::Unreachable { reasons, remedy: remedy.into() })
    }

    /// Has the invitation checked by whoever has dialled this node.
    pub async fn answer(&self, tcp: TcpStream) -> Result<Sponsor, RedeemError> {
        let asked = Sponsor::accept(&self.shared, &self.key.identity, tcp, self.request(false));
        timeout(ANSWER_WITHIN, asked).await.unwrap_or(Err(ConnectionEnd::TimedOut.into()))
    }

    /// Has the invitation checked at an address that global discovery has found.
    pub async fn connect(&self, addr: SocketAddr) -> Result<Sponsor, RedeemError> {
        self.ask_patiently(&addr.to_string()).await
    }

    /// Has the invitation checked by the inviter, which dials our port `port` from `addr`.
    pub async fn punch(&self, port: u16, addr: SocketAddr) -> Result<Sponsor, RedeemError> {
        let asked =
            Sponsor::punch(&self.shared, &self.key.identity, port, addr, self.request(false));
        timeout(ANSWER_WITHIN, asked).await.unwrap_or(Err(ConnectionEnd::TimedOut.into()))
    }

    /// An inviter that has just started is busy until it knows that its list is current.
    async fn ask_patiently(&self, place: &str) -> Result<Sponsor, RedeemError> {
        let until = Instant::now() + HOLD_MAX + ANSWER_WITHIN;
        loop {
            match timeout(ANSWER_WITHIN, self.ask(place)).await {
                Ok(Err(RedeemError::Rejected(Rejection::Busy))) if Instant::now() < until => {
                    sleep(RETRY_AFTER).await
                }
                Ok(answer) => return answer,
                Err(_) => return Err(ConnectionEnd::TimedOut.into()),
            }
        }
    }

    async fn ask(&self, place: &str) -> Result<Sponsor, RedeemError> {
        let addrs = match place.parse() {
            Ok(addr) => vec![addr],
            Err(_) => look_up(place.to_owned()).await.map_err(ConnectionEnd::Broken)?,
        };
        let connect = |addr| {
            let proxy = self.proxy.filter(|proxy| proxy.applies_to(addr));
            Sponsor::connect(&self.shared, &self.key.identity, addr, proxy, self.request(false))
        };
        let mut asked: FuturesUnordered<_> =
            addrs.into_iter().take(ADDRS_PER_NAME).map(connect).collect();
        let mut last = ConnectionEnd::Broken("the name has no address".into());
        while let Some(result) = asked.next().await {
            match result {
                Err(RedeemError::Failed(end)) => last = end,
                answer => return answer,
            }
        }
        Err(last.into())
    }

    pub fn rejected(&self, rejection: Rejection) -> Failure {
        let invite = format!("ask an admin for a new invitation: {PROGRAM} invite");
        Failure::Final(match rejection {
            Rejection::Member => self.key.already_member(&rejection.to_string(), self.invitation),
            Rejection::Removed => {
                let afresh = self.key.start_afresh();
                cannot(
                    rejection,
                    &format!(
                        "to join as a new device, {afresh}; then use an invitation from {PROGRAM} invite --replace NAME"
                    ),
                )
            }
            Rejection::Expired => {
                cannot(rejection, &format!("check the clock of the inviting device, or {invite}"))
            }
            _ => cannot(rejection, &invite),
        })
    }
}

/// Whether another address, or another try, would give the same answer.
pub fn is_final(rejection: Rejection) -> bool {
    !matches!(
        rejection,
        Rejection::Banned
            | Rejection::OtherList
            | Rejection::Offline
            | Rejection::Busy
            | Rejection::NotSaved
    )
}

fn interrupted(why: &str) -> Failure {
    let remedy = "run the same command again on this device; the invitation is still valid for it";
    let reasons = vec![format!("the join was interrupted: {why}")];
    Failure::Unreachable { reasons, remedy: remedy.into() }
}

pub fn describe(error: &RedeemError) -> String {
    match error {
        RedeemError::Rejected(rejection) => rejection.to_string(),
        RedeemError::Failed(ConnectionEnd::Outdated { .. }) => NEEDS_UPGRADE.into(),
        RedeemError::Failed(ConnectionEnd::Refused) => "kith is not running there".into(),
        RedeemError::Failed(ConnectionEnd::TimedOut) => "no answer in time".into(),
        RedeemError::Failed(ConnectionEnd::Broken(why)) => escape(why),
        RedeemError::Failed(_) => "the connection was closed".into(),
    }
}
