//! One client's connection. The protocol has neither framing nor acknowledgements, so pauses and the state of the socket
//! stand in for them.

use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use kith_os::inspect::{LocalClient, local_client};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::{sleep, timeout};

use crate::base::answers::on_disk;

/// Room for a text of 64 KiB and its recipient.
const REQUEST_BYTES_MAX: usize = 65 << 10;
/// How long a client may take to send its request, to read a line, or to close.
const STEP_TIMEOUT: Duration = Duration::from_secs(10);
/// A pause of this length ends a request, and separates the lines of an answer.
const PAUSE: Duration = Duration::from_millis(50);

pub(super) struct TextConnection {
    pub stream: TcpStream,
    pub from: SocketAddr,
}

impl TextConnection {
    /// The client's end; `None` if this system cannot tell.
    pub async fn client(&self) -> io::Result<Option<LocalClient>> {
        let from = self.from;
        let server = self.stream.local_addr()?;
        on_disk(move || Ok(local_client(from, server))).await
    }

    pub async fn read_request(&mut self) -> io::Result<Vec<u8>> {
        timeout(STEP_TIMEOUT, async {
            let mut request = vec![0; REQUEST_BYTES_MAX + 1];
            let mut length = self.stream.read(&mut request).await?;
            while length <= REQUEST_BYTES_MAX {
                match timeout(PAUSE, self.stream.read(&mut request[length..])).await {
                    Ok(Ok(0)) | Err(_) => {
                        request.truncate(length);
                        return Ok(request);
                    }
                    Ok(read) => length += read?,
                }
            }
            Err(io::Error::other("the text is longer than 64 KiB"))
        })
        .await?
    }

    /// Sends each line for a read of its own. Fails unless the client has read them all.
    pub async fn deliver(&mut self, lines: &[String]) -> io::Result<()> {
        self.stream.set_nodelay(true)?;
        let mut confirmed = false;
        for line in lines {
            confirmed = timeout(STEP_TIMEOUT, self.send_line(line)).await??;
        }
        if confirmed { Ok(()) } else { self.finish("").await }
    }

    /// Returns whether the system confirms that the client has read the line.
    async fn send_line(&mut self, line: &str) -> io::Result<bool> {
        self.stream.write_all(line.as_bytes()).await?;
        loop {
            sleep(PAUSE).await;
            match self.client().await? {
                Some(LocalClient::OwnUser { has_read_all: false }) => {}
                Some(LocalClient::OwnUser { has_read_all: true }) => return Ok(true),
                _ => return Ok(false),
            }
        }
    }

    /// Sends the end of the answer, and waits for the client to close. A client that leaves data unread resets the
    /// connection, which is an error here.
    pub async fn finish(&mut self, answer: &str) -> io::Result<()> {
        timeout(STEP_TIMEOUT, async {
            self.stream.write_all(answer.as_bytes()).await?;
            self.stream.shutdown().await?;
            tokio::io::copy(&mut self.stream, &mut tokio::io::sink()).await?;
            self.stream.take_error()?.map_or(Ok(()), Err)
        })
        .await?
    }
}

#[cfg(test)]
mod tests {
    use tokio::net::TcpListener;

    use super::*;

    #[actix_rt::test]
    async fn an_answer_is_delivered_only_if_the_client_reads_every_line() {
        let lines = ["one\n".to_owned(), "two\n".to_owned()];
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        for (reads, peeks) in [(0, false), (1, false), (1, true), (2, false)] {
            for half_closes in [false, true] {
                let mut client = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
                let (stream, from) = listener.accept().await.unwrap();
                let mut connection = TextConnection { stream, from };
                let read = async move {
                    if half_closes {
                        client.shutdown().await.unwrap();
                    }
                    for _ in 0..reads {
                        assert_eq!(client.read(&mut [0; 64]).await.unwrap(), 4);
                    }
                    if peeks {
                        client.peek(&mut [0]).await.unwrap();
                    }
                };
                let (delivered, ()) = tokio::join!(connection.deliver(&lines), read);
                assert_eq!(delivered.is_ok(), reads == 2, "{reads} {peeks} {half_closes}");
            }
        }
    }
}
