//! The local text socket of Hermes: one `PUSH` or `PULL` for each connection.

mod connection;
mod protocol;

use std::io;
use std::time::Duration;

use actix_web::web;
use futures_util::{StreamExt, stream};
use kith_actors::messages::{Acknowledge, PeerRow, PeersWanted, Pull};
use kith_mail::order::in_written_order;
use kith_mesh::NodeId;
use kith_mesh::view::View;
use kith_os::inspect::LocalClient;
use kith_text::escape_to;
use tokio::net::TcpListener;

use self::connection::TextConnection;
use self::protocol::{BadTextRequest, TextRequest};
use super::correspondents::connected_ip;
use super::routes::{self, INBOX_BYTES, done};
use super::shapes::requests::AskPush;
use crate::base::context::ApiContext;
use crate::base::failure::Failure;

/// Maximum number of clients served at once. Others wait in the listen queue.
const CLIENTS_MAX: usize = 16;
/// Maximum number of messages in one answer.
const MESSAGES_MAX: usize = 100;
/// Wait after a failed accept, such as for lack of file descriptors.
const ACCEPT_PAUSE: Duration = Duration::from_secs(1);
/// Maximum width of an error in the log, in columns.
const LOG_COLUMNS_MAX: usize = 400;

#[derive(Debug, thiserror::Error)]
enum HermesError {
    #[error(transparent)]
    Io(#[from] io::Error),
    #[error(transparent)]
    Request(#[from] BadTextRequest),
    #[error(transparent)]
    Refused(#[from] Failure),
    #[error("the client belongs to another user, or did not wait for the answer")]
    NotOwnUser,
}

/// Returns a future that serves clients until it is dropped.
pub(crate) fn serve(
    socket: &std::net::TcpListener,
    context: web::Data<ApiContext>,
) -> io::Result<impl Future<Output = ()> + use<>> {
    let socket = socket.try_clone()?;
    socket.set_nonblocking(true)?;
    let listener = TcpListener::from_std(socket)?;
    log::info!("Hermes text socket on {}", listener.local_addr()?);
    let clients =
        stream::unfold(listener, |listener| async { Some((accept(&listener).await, listener)) });
    Ok(clients
        .for_each_concurrent(CLIENTS_MAX, move |client| serve_client(client, context.clone())))
}

async fn accept(listener: &TcpListener) -> TextConnection {
    loop {
        match listener.accept().await {
            Ok((stream, from)) => return TextConnection { stream, from },
            Err(error) => log::warn!("the Hermes text socket cannot accept a client: {error}"),
        }
        tokio::time::sleep(ACCEPT_PAUSE).await;
    }
}

async fn serve_client(mut connection: TextConnection, context: web::Data<ApiContext>) {
    let answer = handle(&mut connection, context).await.unwrap_or_else(|error| {
        log::info!("a Hermes request failed: {}", escape_to(&error.to_string(), LOG_COLUMNS_MAX));
        Some("FAIL")
    });
    if let Some(answer) = answer
        && let Err(error) = connection.finish(answer).await
    {
        log::debug!("a Hermes client did not read its answer: {error}");
    }
}

/// Performs a request. Returns the answer, unless it has been sent.
async fn handle(
    connection: &mut TextConnection,
    context: web::Data<ApiContext>,
) -> Result<Option<&'static str>, HermesError> {
    if let Some(LocalClient::OtherUser | LocalClient::Gone) = connection.client().await? {
        return Err(HermesError::NotOwnUser);
    }
    let request = connection.read_request().await?;
    if context.drain.has_begun() {
        return Err(Failure::stopping().into());
    }
    match protocol::parse(&request)? {
        TextRequest::Push { to, text } => {
            let asked = AskPush { to: to.into(), text: Some(text.into()), ..AskPush::default() };
            routes::push(context, web::Json(asked)).await?;
            Ok(Some("SUCCESS"))
        }
        TextRequest::Pull => Ok((pull(connection, &context).await? == 0).then_some("SUCCESS 0\n")),
    }
}

/// Sends the unread messages, if there are any, and returns their number. They stay unread unless the client reads all.
async fn pull(connection: &mut TextConnection, context: &ApiContext) -> Result<usize, HermesError> {
    let rows = context.ask(PeersWanted).await?;
    let wanted =
        Pull { with: None, peek: false, after: 0, limit: MESSAGES_MAX, bytes_max: INBOX_BYTES };
    let pulled = done("cannot read the inbox", context.ask(wanted).await?)?;
    let messages = in_written_order(pulled.letters, |message| Some((message.from, message.order)));
    if messages.is_empty() {
        return Ok(0);
    }
    let view = context.view();
    let mut lines = vec![format!("SUCCESS {}\n", messages.len())];
    for message in &messages {
        lines.push(protocol::message_line(&source(message.from, &rows, &view), &message.body));
    }
    connection.deliver(&lines).await?;
    let read = Acknowledge(messages.iter().map(|message| (message.from, message.id)).collect());
    done("cannot mark the messages as read", context.ask(read).await?)?;
    Ok(messages.len())
}

/// The IP of the direct connection to a sender, or else the one that it advertises, or else its id.
fn source(sender: NodeId, rows: &[PeerRow], view: &View) -> String {
    let connected = rows.iter().find(|row| row.id == Some(sender)).and_then(connected_ip);
    let ip = connected.or_else(|| Some(view.device(&sender)?.card.addrs.first()?.ip()));
    ip.map_or_else(|| sender.to_string(), |ip| ip.to_string())
}
