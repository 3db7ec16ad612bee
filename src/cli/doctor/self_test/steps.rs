//! What the two nodes of the self-test do.

use std::net::Ipv4Addr;
use std::path::Path;
use std::time::Duration;
use std::{fs, io};

use data_encoding::HEXLOWER;
use kith_api::shapes::Forwards;
use kith_store::random_secret;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::timeout;

use super::node::Node;
use super::{STEP_TIMEOUT, ensure, judged, sample};
use crate::cli::doctor::Check;

/// More than one piece of a file, and more than a socket takes at once.
const LARGE: usize = 1_500_000;

/// Adds a check for each step, until one fails. The caller ends the `nodes`, even if it cancels this.
pub async fn run(
    state: &Path,
    files: &Path,
    nodes: &mut Vec<Node>,
    checks: &mut Vec<Check>,
) -> Option<()> {
    step(checks, "connect", "two nodes start and connect", connect(state, files, nodes)).await?;
    let [first, second] = nodes.first_chunk()?;
    let pair = Pair { first, second };
    step(checks, "sync", "new files arrive", pair.share()).await?;
    step(checks, "edit", "an edit arrives, without a conflict", pair.edit()).await?;
    step(checks, "rename", "a rename arrives", pair.rename()).await?;
    step(checks, "delete", "a deleted file stays deleted", pair.delete()).await?;
    step(checks, "restore", "it can be restored from the history", pair.restore()).await?;
    step(checks, "message", "a message arrives", pair.message()).await?;
    step(checks, "forward", "a half-closed connection gets its whole answer", pair.forward()).await
}

async fn step(
    checks: &mut Vec<Check>,
    name: &'static str,
    expected: &str,
    work: impl Future<Output = io::Result<()>>,
) -> Option<()> {
    let result = timeout(STEP_TIMEOUT, work).await.unwrap_or_else(|late| Err(late.into()));
    let passed = result.is_ok();
    checks.push(judged(name, expected, result));
    passed.then_some(())
}

async fn connect(state: &Path, files: &Path, nodes: &mut Vec<Node>) -> io::Result<()> {
    let secret = HEXLOWER.encode(&random_secret()?);
    for name in ["first", "second"] {
        nodes.push(Node::start(name, state, files, &secret)?);
    }
    let addr = nodes[0].started().await?.listen.pop().ok_or(io::ErrorKind::AddrNotAvailable)?;
    nodes[1].started().await?;
    nodes[1].run(&["connect", &addr.to_string()]).await.map(drop)
}

struct Pair<'a> {
    first: &'a Node,
    second: &'a Node,
}

impl Pair<'_> {
    async fn share(&self) -> io::Result<()> {
        fs::write(self.first.folder.join("large"), sample(LARGE))?;
        fs::write(self.first.folder.join("note"), "old")?;
        let ticket = self.first.run(&["folder", "add", "."]).await?;
        self.second.run(&["folder", "join", &ticket, "."]).await?;
        self.both_have(&[("large", &sample(LARGE)), ("note", b"old")]).await
    }

    async fn edit(&self) -> io::Result<()> {
        fs::write(self.second.folder.join("note"), "newer")?;
        self.both_have(&[("large", &sample(LARGE)), ("note", b"newer")]).await
    }

    async fn rename(&self) -> io::Result<()> {
        fs::rename(self.first.folder.join("large"), self.first.folder.join("moved"))?;
        self.both_have(&[("moved", &sample(LARGE)), ("note", b"newer")]).await
    }

    async fn delete(&self) -> io::Result<()> {
        fs::remove_file(self.first.folder.join("moved"))?;
        self.both_have(&[("note", b"newer")]).await
    }

    async fn restore(&self) -> io::Result<()> {
        self.first.run(&["folder", "restore", "moved"]).await?;
        self.both_have(&[("moved", &sample(LARGE)), ("note", b"newer")]).await
    }

    /// Waits for the sync in both directions, and compares the folders with these files, which are sorted.
    async fn both_have(&self, files: &[(&str, &[u8])]) -> io::Result<()> {
        // This ends before the step does, so that the report says what is missing.
        let limit = format!("{}s", STEP_TIMEOUT.as_secs() - 5);
        for (node, other) in [(self.first, self.second), (self.second, self.first)] {
            node.run(&["folder", "wait", "--for", other.name, "--timeout", &limit]).await?;
        }
        for node in [self.first, self.second] {
            let mut names = Vec::new();
            for entry in fs::read_dir(&node.folder)? {
                names.push(entry?.file_name().to_string_lossy().into_owned());
            }
            names.retain(|name| !name.starts_with('.'));
            names.sort();
            let found = format!("the {} node has {names:?}", node.name);
            ensure(names.iter().eq(files.iter().map(|(name, _)| name)), &found)?;
            for (name, content) in files {
                let differs = format!("{name} differs on the {} node", node.name);
                ensure(fs::read(node.folder.join(name))? == *content, &differs)?;
            }
        }
        Ok(())
    }

    async fn message(&self) -> io::Result<()> {
        self.first.run(&["msg", self.second.name, "greetings", "--wait"]).await?;
        ensure(self.second.run(&["inbox"]).await?.contains("greetings"), "it is not in the inbox")
    }

    async fn forward(&self) -> io::Result<()> {
        let server = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await?;
        let port = server.local_addr()?.port().to_string();
        let target = format!("{}:{port}", self.second.name);
        self.second.run(&["offer", &port]).await?;
        self.first.run(&["forward", "0", &target]).await?;
        let open = self.first.json::<Forwards>("forwards").await?.forwards;
        let local = open.first().ok_or(io::ErrorKind::AddrNotAvailable)?.local;
        let serve = async {
            let (mut socket, _) = server.accept().await?;
            expect_to_end(&mut socket, b"request").await?;
            socket.write_all(&sample(LARGE)).await
        };
        let ask = async {
            let mut socket = TcpStream::connect((Ipv4Addr::LOCALHOST, local)).await?;
            socket.write_all(b"request").await?;
            socket.shutdown().await?;
            expect_to_end(&mut socket, &sample(LARGE)).await
        };
        tokio::try_join!(serve, ask).map(drop)
    }
}

/// Reads slowly, so that the daemon closes its socket while that still has unsent data.
async fn expect_to_end(socket: &mut TcpStream, expected: &[u8]) -> io::Result<()> {
    let mut read = Vec::new();
    while read.len() <= expected.len() && socket.take(32 << 10).read_to_end(&mut read).await? > 0 {
        tokio::time::sleep(Duration::from_millis(15)).await;
    }
    ensure(
        read == expected,
        &format!("the {} bytes that arrived differ from the {} sent", read.len(), expected.len()),
    )
}
