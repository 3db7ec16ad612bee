//! Requests that open and close forwards and offers.

use actix::{Context, Handler, ResponseFuture};
use kith_net::tunnel::pipe::{self, PipeReceiver, PipeSender};
use kith_streams::forward_spec::ForwardSpec;
use kith_streams::forwarder::WEB_UI_PORT;
use kith_streams::offer::PortOffer;
use kith_text::program::KITH;

use super::super::messages::{
    AddOffer, CloseForward, ForwardSource, OpenForward, OpenPort, Refused, StopOffer,
};
use super::Forwarder;
use super::connections::Origin;

/// Maximum number of forwards, and of saved offers.
const FORWARDS_MAX: usize = 256;
/// Maximum number of connections through the API. The rest of its connections is left for other requests.
const STDIO_MAX: usize = 96;
/// Maximum number of requests to remote web UIs, and of probes.
const REQUESTS_MAX: usize = 64;

type Answer<T> = ResponseFuture<Result<T, Refused>>;

fn refused<T>(why: String) -> Result<T, Refused> {
    Err(Refused { why })
}

impl Forwarder {
    /// Answers once the change is saved, if it was made and `save` is set.
    fn answer<T: 'static>(&mut self, changed: Result<T, Refused>, save: bool) -> Answer<T> {
        let written = (save && changed.is_ok()).then(|| self.saved.write());
        Box::pin(async move {
            if let Some(written) = written {
                written.await?;
            }
            changed
        })
    }

    /// Opens a forward, and returns its local port. Saving an open forward keeps its connections.
    fn open_forward(&mut self, spec: ForwardSpec, save: bool) -> Result<u16, Refused> {
        if save {
            self.saved.check()?;
            if !self.saved.is_persistent() {
                return refused(
                    "this node has no state directory to save it in (state.dir)".into(),
                );
            }
        }
        let source = if save { ForwardSource::Saved } else { ForwardSource::Temporary };
        let existing =
            self.listeners.all.iter().position(|l| l.local == spec.local && l.local != 0);
        let listener = match existing {
            Some(index) => {
                let listener = &self.listeners.all[index];
                if !save || listener.spec != spec || listener.source == ForwardSource::Settings {
                    let to = listener
                        .spec
                        .to
                        .parse()
                        .map_or(listener.spec.to.clone(), |id| self.name(&id));
                    let (local, port) = (listener.local, listener.spec.port);
                    return refused(format!("port {local} is already forwarded to {to}:{port}"));
                }
                self.listeners.all.remove(index)
            }
            None if self.listeners.all.len() >= FORWARDS_MAX => {
                return refused(format!("{FORWARDS_MAX} ports are forwarded already"));
            }
            None => {
                let listener = self.listeners.open(spec, source);
                if let Err(why) = listener.socket {
                    return refused(why);
                }
                listener
            }
        };
        let local = listener.local;
        // A forward on "any free port" keeps the port that it got.
        let spec = ForwardSpec { local, ..listener.spec.clone() };
        if save {
            self.saved.content.open.retain(|saved| saved.local != local);
            self.saved.content.open.push(spec.clone());
        }
        self.listeners.all.push(super::listeners::Listener { spec, source, ..listener });
        Ok(local)
    }

    fn check_not_configured(&self, port: u16) -> Result<(), Refused> {
        if self.policy.offers.iter().any(|offer| offer.port() == port) {
            return refused(format!(
                "the setting forward.offer offers port {port}; change it there ({KITH} config --origin shows where), then run {KITH} reload"
            ));
        }
        Ok(())
    }
}

impl Handler<OpenPort> for Forwarder {
    type Result = Result<(PipeSender, PipeReceiver), Refused>;

    fn handle(&mut self, request: OpenPort, ctx: &mut Context<Self>) -> Self::Result {
        let OpenPort { to, port, probe } = request;
        let origin = if probe {
            Origin::Probe
        } else if port == WEB_UI_PORT {
            Origin::RemoteWebUi
        } else {
            Origin::Stdio(to, port)
        };
        if matches!(origin, Origin::Stdio(..)) {
            if self.connections.count(|other| matches!(other, Origin::Stdio(..))) >= STDIO_MAX {
                return refused(format!(
                    "the limit of {STDIO_MAX} stdio connections is reached; forward a local port instead"
                ));
            }
        } else if self.connections.count(|other| other == origin) >= REQUESTS_MAX {
            return refused(format!("{REQUESTS_MAX} requests to other devices are in progress"));
        }
        let (end, sender, receiver) = pipe::pipe();
        self.forward(origin, (to, port), || Ok(end), ctx);
        Ok((sender, receiver))
    }
}

impl Handler<OpenForward> for Forwarder {
    type Result = Answer<u16>;

    fn handle(
        &mut self,
        OpenForward { spec, save }: OpenForward,
        _: &mut Context<Self>,
    ) -> Answer<u16> {
        let opened = self.open_forward(spec, save);
        self.answer(opened, save)
    }
}

impl Handler<CloseForward> for Forwarder {
    type Result = Answer<()>;

    fn handle(&mut self, CloseForward(port): CloseForward, _: &mut Context<Self>) -> Answer<()> {
        let saved = self.saved.content.open.extract_if(.., |spec| spec.local == port).count();
        let closed = match saved + self.close_ports(|listener| listener.local == port) {
            0 => refused(format!("port {port} is not forwarded")),
            _ => Ok(()),
        };
        self.answer(closed, saved > 0)
    }
}

impl Handler<AddOffer> for Forwarder {
    type Result = Answer<(PortOffer, bool)>;

    fn handle(&mut self, message: AddOffer, ctx: &mut Context<Self>) -> Self::Result {
        let AddOffer { mut offer, keeps_earlier } = message;
        let port = offer.port();
        let added = self.saved.check().and(self.check_not_configured(port)).and_then(|()| {
            let offers = &mut self.saved.content.offer;
            if keeps_earlier && let Some(earlier) = offers.iter().find(|one| one.port() == port) {
                let Some(joined) = offer.joined(earlier) else {
                    let service = earlier.service();
                    return refused(format!(
                        "port {port} leads to {service} already; stop that first"
                    ));
                };
                offer = joined;
            }
            offers.retain(|saved| saved.port() != port);
            if offers.len() >= FORWARDS_MAX {
                return refused(format!("{FORWARDS_MAX} ports are offered already"));
            }
            offers.push(offer.clone());
            self.apply_offers(ctx);
            Ok((offer, self.saved.is_persistent()))
        });
        self.answer(added, true)
    }
}

impl Handler<StopOffer> for Forwarder {
    type Result = Answer<()>;

    fn handle(&mut self, StopOffer(port): StopOffer, ctx: &mut Context<Self>) -> Answer<()> {
        let removed = self.saved.content.offer.extract_if(.., |offer| offer.port() == port).count();
        // A port that the settings offer, too, stays reachable, so the caller must not hear of a success.
        let configured = self.check_not_configured(port);
        if removed == 0 {
            return self
                .answer(configured.and(refused(format!("port {port} is not offered"))), false);
        }
        self.apply_offers(ctx);
        let written = self.saved.write();
        let configured = configured.map_err(|Refused { why }| Refused {
            why: format!("the saved offer was deleted, but {why}"),
        });
        Box::pin(async move { written.await.and(configured) })
    }
}
