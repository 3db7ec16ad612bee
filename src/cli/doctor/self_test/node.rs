//! A throwaway daemon that knows nothing of the user's settings, state or network.

use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;
use std::{env, fs};

use kith_api::shapes::Status;
use kith_os::{places, private, program};
use serde::de::DeserializeOwned;
use tokio::process::{Child, Command};

const RETRY_AFTER: Duration = Duration::from_millis(100);
const LOG: &str = "log";

pub struct Node {
    pub name: &'static str,
    /// Its copy of the folder, which is also where its commands run.
    pub folder: PathBuf,
    home: PathBuf,
    daemon: Child,
}

impl Node {
    /// Starts a daemon with its own directories below `state` and `files`.
    pub fn start(name: &'static str, state: &Path, files: &Path, secret: &str) -> io::Result<Node> {
        let home = state.join(name);
        let folder = files.join(name);
        fs::create_dir(&folder)?;
        private::create_dir_all(&home)?;
        fs::create_dir_all(home.join("config/network"))?;
        let profile = format!(
            "label = '{name}'\n\
             network.secret = '{secret}'\n\
             network.discovery.mdns = false\n\
             network.controller.listen = {{ addr = '127.0.0.1', port = 0, router = false }}\n"
        );
        private::create_new(&home.join("config/network/test.toml"))?
            .write_all(profile.as_bytes())?;
        let log = fs::File::create(home.join(LOG))?;
        let daemon = command(&home)?
            .args(["serve", "--throwaway"])
            .stdin(Stdio::piped())
            .stdout(Stdio::null())
            .stderr(log)
            .spawn()?;
        Ok(Node { name, folder, home, daemon })
    }

    /// Waits until the daemon answers. Fails with its log if it exits.
    pub async fn started(&mut self) -> io::Result<Status> {
        loop {
            if let Some(exit) = self.daemon.try_wait()? {
                let log = fs::read(self.home.join(LOG))?;
                return Err(io::Error::other(format!("{exit}: {}", one_line(&log))));
            }
            match self.json("status").await {
                Ok(status) => return Ok(status),
                Err(_) => tokio::time::sleep(RETRY_AFTER).await,
            }
        }
    }

    /// Runs a command that must succeed, and returns its output.
    pub async fn run(&self, words: &[&str]) -> io::Result<String> {
        let output = command(&self.home)?.current_dir(&self.folder).args(words).output().await?;
        if output.status.success() {
            Ok(one_line(&output.stdout))
        } else {
            Err(io::Error::other(one_line(&output.stderr)))
        }
    }

    pub async fn json<T: DeserializeOwned>(&self, command: &str) -> io::Result<T> {
        Ok(serde_json::from_str(&self.run(&[command, "--json"]).await?)?)
    }

    /// Ends the daemon, and waits until it has released its files.
    pub async fn end(mut self) -> io::Result<()> {
        self.daemon.kill().await
    }
}

fn command(home: &Path) -> io::Result<Command> {
    let mut command = Command::new(program::path()?);
    command
        .env_clear()
        .envs(env::vars_os().filter(|(name, _)| is_inherited(&name.to_string_lossy())));
    command.envs([places::HOME_VARIABLE, "XDG_RUNTIME_DIR", "TMPDIR"].map(|name| (name, home)));
    command.arg("-c").arg(home.join("config")).args(["-p", "test"]);
    command.current_dir(home).stdin(Stdio::null()).kill_on_drop(true);
    Ok(command)
}

/// Whether a variable is no setting, and leads to no real node or service manager.
fn is_inherited(name: &str) -> bool {
    let name = name.to_ascii_uppercase();
    let is_ours = name.starts_with("KITH_") && !name.starts_with("KITH_TEST_");
    !is_ours && !places::is_read(&name) && name != "NOTIFY_SOCKET"
}

fn one_line(output: &[u8]) -> String {
    Vec::from_iter(String::from_utf8_lossy(output).lines()).join(" ")
}
