//! `GET invitation` and `POST invitation`: the line with which another machine joins this network.

use std::net::{Ipv4Addr, SocketAddr};
use std::time::Duration;

use actix_web::http::StatusCode;
use actix_web::web;
use kith_actors::messages::{
    ConfigWanted, PeersWanted, PendingRestartWanted, RefreshRouterPort, Refused, SettingRow,
    StatusWanted,
};
use kith_base::wire::bounded::{List, Text};
use kith_members::invitation::{Issued, MemberInvitation};
use kith_members::presence::list_of;
use kith_members::{ListId, ListRefusal};
use kith_mesh::invitation::{self, DialAddress};
use kith_mesh::peers::RouterPort;
use kith_mesh::record::Direction;
use kith_mesh::view::View;
use kith_net::interfaces;
use kith_text::program::KITH;
use serde::{Deserialize, Serialize};

use super::invitations;
use super::requests::AskInvitation;
use super::shapes::IssuedInvitation;
use crate::base::answers::{Answer, answer};
use crate::base::context::ApiContext;
use crate::base::failure::{Code, Failure};
use crate::base::join_info::public_place;
use crate::base::lookup;
use crate::base::operation::operations;
use crate::base::shapes::router::Router;

/// Maximum wait for the router. A router that ignores all three protocols takes 7.5 s to rule out.
const ROUTER_WAIT: Duration = Duration::from_secs(10);
/// How many of this node's own addresses come before those of members that can pass a newcomer's request on.
const OWN_FIRST: usize = 3;

/// Response to `GET invitation` and `POST invitation`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct Invitation {
    /// The invitation for `kith join` on another machine. Anyone who has the invitation can join. Without a member
    /// list, it contains the network's secret.
    #[cfg_attr(test, schema(pattern = "^kithjoin[12][a-z2-7]+$"))]
    pub line: String,
    /// The network's name.
    pub network: String,
    /// Whether the network has a secret. Without a secret, anyone who reaches an address of a node can join.
    pub has_secret: bool,
    /// The addresses in the invitation, the best first.
    pub addrs: Vec<String>,
    /// Whether other machines can reach any of these addresses. If not, the invitation works on this machine only.
    pub reachable: bool,
    /// Whether the settings (`network.trust`, `network.allow`) admit only known nodes. If so, an unknown node cannot
    /// join with the invitation alone.
    pub known_only: bool,
    /// Whether all addresses are private and global discovery is off, so that the invitation does not work across the
    /// internet.
    pub private_only: bool,
    /// Whether the invitation carries global discovery; absent if not.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub global_discovery: bool,
    /// The router's response to the request for a forwarded port; absent if no router was asked or it has not answered
    /// yet.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub router: Option<Router>,
    /// The limits of the invitation; absent without a member list.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub terms: Option<IssuedInvitation>,
    /// What it does to the device that it replaces; absent if it replaces none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replacement: Option<Replacement>,
}

/// What happens when an invitation that replaces a device is used.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct Replacement {
    /// Whether the old device is or was an admin.
    pub was_admin: bool,
    /// Whether the new device becomes an admin.
    pub becomes_admin: bool,
    /// Whether the old device stays a member until it leaves.
    pub keeps_old: bool,
    /// Whether a restart of this node revokes the invitation, because the recovery code is not
    /// saved.
    pub ends_at_restart: bool,
}

impl Replacement {
    fn of(Issued { terms, succession, .. }: &Issued) -> Option<Replacement> {
        terms.replaces.map(|_| Replacement {
            was_admin: succession.was_admin,
            becomes_admin: succession.becomes_admin,
            keeps_old: succession.keeps_old,
            ends_at_restart: succession.key.is_some(),
        })
    }
}

operations! {
    /// Returns an invitation for another machine
    ///
    /// The invitation contains the network's secret, so show it only to people who may join. With a member list, use POST.
    invitation: get "/api/v1/invitation" -> Invitation;
        [tag = "see"] 200 "the invitation and its contents",
        409 "there is a member list, or the secret has changed";
    /// Asks the router to forward a port, then returns an invitation for another machine
    ///
    /// Waits up to 10 seconds for the router. Show the invitation only to people who may join. The body is optional.
    invite: post "/api/v1/invitation" (AskInvitation) -> Invitation, patient;
        [tag = "steer"] 200 "the invitation and its contents", 404 "no member matches `replace`",
        409 "it was refused";
}

async fn invitation(context: web::Data<ApiContext>) -> Answer<Invitation> {
    if lookup::member_list(&context).await?.list.is_some() {
        return Err(refused("with a member list, each invitation is recorded", "use POST"));
    }
    check_settings(&context).await?;
    write(&context, None, None).await
}

async fn invite(context: web::Data<ApiContext>, body: web::Bytes) -> Answer<Invitation> {
    let terms: Option<AskInvitation> = match body.trim_ascii() {
        [] => None,
        json => serde_json::from_slice(json)
            .map_err(|error| Failure::usage(error.to_string(), "correct the body"))?,
    };
    let terms = terms.unwrap_or_default();
    check_settings(&context).await?;
    let issued = match lookup::member_list(&context).await?.list {
        Some(_) => {
            let issued = invitations::issue(&context, &terms).await?;
            // The invitation may have begun a new list.
            lookup::member_list(&context).await?.list.map(|list| (list, issued))
        }
        None if terms == AskInvitation::default() => None,
        None => {
            return Err(refused(
                &ListRefusal::NoList.to_string(),
                "without a member list, an invitation cannot have limits",
            ));
        }
    };
    let asked = context.send(RefreshRouterPort);
    let router = match asked.timeout(ROUTER_WAIT).await {
        Ok(router) => router,
        // The line still works in the local network, and the answer says so.
        Err(actix::MailboxError::Timeout) => None,
        Err(error) => return Err(Failure::mailbox("supervisor", error)),
    };
    write(&context, router, issued).await
}

fn refused(why: &str, remedy: &str) -> Failure {
    Failure::refused("cannot create an invitation", Refused { why: why.into() }).trying(remedy)
}

/// Fails if the settings name another network than the one that is running, because the invitation would be stale.
async fn check_settings(context: &ApiContext) -> Result<(), Failure> {
    let pending = context.ask(PendingRestartWanted).await?;
    let pending = pending.map_err(|invalid| {
        refused(
            &format!("invalid configuration: {}", invalid.why),
            &format!("{KITH} check lists the errors"),
        )
    })?;
    match pending
        .into_iter()
        .find(|key| ["network.name", "network.secret", "network.member_list"].contains(key))
    {
        Some(key) => Err(refused(
            &format!("{key} has changed since kith started"),
            "restart kith, then invite again",
        )),
        None => Ok(()),
    }
}

/// This node's addresses, and those of members that can pass a newcomer's request on to it. An address that this node
/// has dialled is known to work from somewhere.
async fn places_with_list(
    context: &ApiContext,
    mut own: Vec<SocketAddr>,
    list: ListId,
) -> Result<Vec<DialAddress>, Failure> {
    let mut view = (*context.view()).clone();
    view.nodes.retain(|node| list_of(&node.card).is_some_and(|(theirs, _)| theirs == list));
    let rows = context.ask(PeersWanted).await?;
    let dialled = rows.iter().filter(|row| {
        // A port that is not on the card was opened by hole punching, and only for this node.
        let listens =
            row.id.and_then(|id| view.node(&id)).zip(row.addr).is_some_and(|(node, addr)| {
                node.card.addrs.iter().any(|own| own.port() == addr.port())
            });
        row.direction == Some(Direction::Out) && row.carriers.is_empty() && listens
    });
    let dialled = dialled.filter_map(|row| row.addr).filter(|addr| !addr.ip().is_loopback());
    own.sort_by_key(|addr| !interfaces::is_public(addr.ip()));
    let later = own.split_off(own.len().min(OWN_FIRST));
    let mut places = context.facts.entrance.places(own.into_iter(), &view);
    for place in dialled.chain(home_addresses(&view)).chain(later).map(DialAddress::Addr) {
        if !places.contains(&place) {
            places.push(place);
        }
    }
    Ok(places)
}

/// The private address of each online member that can be dialled from afar. A newcomer in the same LAN needs it,
/// because most routers do not forward a port from the inside.
fn home_addresses(view: &View) -> impl Iterator<Item = SocketAddr> {
    let others = view.alive().filter(|node| node.id != view.me);
    others.filter(|node| public_place(&node.card).is_some()).filter_map(|node| {
        let mut addrs = node.card.addrs.iter().copied();
        addrs.find(|addr| !interfaces::is_public(addr.ip()) && !addr.ip().is_loopback())
    })
}

/// Writes the invitation. Without a fresh answer of the router, its last known answer is used.
async fn write(
    context: &ApiContext,
    router: Option<RouterPort>,
    issued: Option<(ListId, Issued)>,
) -> Answer<Invitation> {
    let settings = context.ask(ConfigWanted).await?;
    let cannot = |why: String| {
        let status = StatusCode::INTERNAL_SERVER_ERROR;
        Failure::new(status, Code::Internal, "cannot encode the invitation", why, "")
    };
    let entrance = &context.facts.entrance;
    let listen = context.facts.listen.first().copied();
    let listen = listen.ok_or_else(|| cannot("this node is not listening".into()))?;
    let own = interfaces::dialable(listen, &entrance.advertise);
    let own =
        own.map_err(|error| cannot(format!("cannot list this device's addresses: {error}")))?;
    let registry = context.ask(StatusWanted).await?;
    let router = router.or(registry.router);
    let forwarded = router.as_ref().and_then(RouterPort::public);
    let own = own.into_iter().chain(forwarded);
    let mut places = match &issued {
        Some((list, _)) => places_with_list(context, own.collect(), *list).await?,
        None => entrance.places(own, &context.view()),
    };
    let reachable = !places.is_empty();
    if !reachable {
        let here = SocketAddr::from((Ipv4Addr::LOCALHOST, listen.port()));
        places.push(DialAddress::Addr(if listen.ip().is_unspecified() { here } else { listen }));
    }
    let line = invitation::Invitation {
        network: Text::new(&*entrance.network).map_err(|error| cannot(error.to_string()))?,
        secret: Text::new(entrance.secret.expose()).map_err(|error| cannot(error.to_string()))?,
        places: List::first_of(places),
    };
    let replacement = issued.as_ref().and_then(|(_, issued)| Replacement::of(issued));
    let global_discovery = issued.is_some() && registry.global_discovery.is_on();
    let (text, terms) = match issued {
        Some((list, issued)) => {
            let invitation::Invitation { network, places, .. } = line.clone();
            let line = MemberInvitation {
                network,
                list,
                inviter: context.facts.id,
                token: issued.token,
                places,
                global_discovery,
            };
            (
                line.to_string(),
                Some(IssuedInvitation::of(&issued, &lookup::member_list(context).await?)),
            )
        }
        None => (line.to_string(), None),
    };
    answer(Invitation {
        terms,
        replacement,
        network: entrance.network.clone(),
        has_secret: !entrance.secret.is_empty(),
        addrs: line.places.iter().map(ToString::to_string).collect(),
        line: text,
        reachable,
        known_only: settings.iter().any(admits_known_only),
        private_only: !global_discovery && !line.places.iter().any(DialAddress::may_be_public),
        global_discovery,
        router: router.as_ref().map(Router::from),
    })
}

fn admits_known_only(row: &SettingRow) -> bool {
    match row.key.as_str() {
        "network.trust" => row.value == "pinned-only",
        "network.allow" => row.value.as_array().is_some_and(|ids| !ids.is_empty()),
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::shapes::Shaped;
    use crate::samples;
    use crate::testing::Fake;
    use crate::tests::{get, post};

    #[actix::test]
    async fn an_invitation_says_what_its_line_says() {
        let (status, body) = get(&Fake::default(), "/api/v1/invitation").await;
        assert_eq!(status, 200, "{body}");
        let told: Shaped<Invitation> = serde_json::from_value(body).unwrap();
        let line: invitation::Invitation = told.body.line.parse().unwrap();
        assert_eq!((&*line.network, &*line.secret), ("home", "hush"));
        assert_eq!((told.body.network.as_str(), told.body.has_secret), ("home", true));
        let addrs: Vec<String> = line.places.iter().map(ToString::to_string).collect();
        assert_eq!(told.body.addrs, addrs);
    }

    #[test]
    fn a_reachable_member_is_also_named_by_its_address_at_home() {
        let addrs: [SocketAddr; 2] = ["198.51.100.2:1", "10.2.0.5:2"].map(|a| a.parse().unwrap());
        let mut view = samples::view();
        view.nodes.retain(|node| node.id != view.me && node.state.is_online());
        view.nodes.truncate(1);
        std::sync::Arc::make_mut(&mut view.nodes[0].card).addrs = List::first_of(addrs);
        assert_eq!(home_addresses(&view).collect::<Vec<_>>(), [addrs[1]]);
    }

    #[actix::test]
    async fn only_a_post_asks_the_router_and_its_port_is_in_the_line() {
        let forwarded = "203.0.113.9:8100".to_owned();
        let (_, body) = get(&Fake::default(), "/api/v1/invitation").await;
        let told: Shaped<Invitation> = serde_json::from_value(body).unwrap();
        assert!(!told.body.addrs.contains(&forwarded) && told.body.router.is_none());
        let (status, body) =
            post(&Fake::default(), "/api/v1/invitation", serde_json::json!({})).await;
        assert_eq!(status, 200, "{body}");
        let told: Shaped<Invitation> = serde_json::from_value(body).unwrap();
        assert!(told.body.addrs.contains(&forwarded) && !told.body.private_only);
    }
}
