//! JSON of the router in front of a node: whether it forwards a port to the node, and how it changes connections.

use std::net::{IpAddr, SocketAddr};

use kith_mesh::peers::{PortError, PortProtocol, RouterPort};
use serde::{Deserialize, Serialize};

/// The router in front of a node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct Router {
    /// Its address in the local network.
    #[cfg_attr(test, schema(value_type = String, example = json!("192.168.1.1")))]
    pub addr: IpAddr,
    /// The public address and port that the router forwards to the node; none if it forwards no port.
    #[cfg_attr(test, schema(value_type = Option<String>, example = json!("203.0.113.7:8100")))]
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub public: Option<SocketAddr>,
    /// The protocol that it understands.
    #[cfg_attr(test, schema(schema_with = protocol))]
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub protocol: Option<PortProtocol>,
    /// Why it forwards no port.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub problem: Option<PortProblem>,
    /// The problem in words. May contain text from the router.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub why: Option<String>,
}

/// The schema of an optional [`PortProtocol`].
#[cfg(test)]
fn protocol() -> utoipa::openapi::Object {
    use utoipa::openapi::{ObjectBuilder, Type, schema::SchemaType};
    let types = SchemaType::from_iter([Type::String, Type::Null]);
    let about = "The port mapping protocol that it supports.";
    let words = [Some("pcp"), Some("nat-pmp"), Some("upnp"), None];
    let words = ObjectBuilder::new().enum_values(Some(words));
    words.schema_type(types).description(Some(about)).build()
}

/// Why a router forwards no port.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(rename_all = "kebab-case")]
pub enum PortProblem {
    /// The router answers neither PCP, NAT-PMP nor UPnP.
    Silent,
    /// The router declined, or its answer was invalid.
    Refused,
    /// The router's own address is private or hidden, so there is another router in front of it.
    Private,
}

impl From<&RouterPort> for Router {
    fn from(port: &RouterPort) -> Router {
        let open = port.result.as_ref().ok();
        let error = port.result.as_ref().err();
        Router {
            addr: port.router,
            public: open.map(|open| open.public),
            protocol: open.map(|open| open.protocol),
            problem: error.map(|error| match error {
                PortError::Silent => PortProblem::Silent,
                PortError::Refused(_) => PortProblem::Refused,
                PortError::Private(_) | PortError::NoAddress => PortProblem::Private,
            }),
            why: error.map(ToString::to_string),
        }
    }
}
