//! `node top`: a live full-screen view of the daemon.
//!
//! Uses the control API like other verbs, and changes nothing. Reading order: [`news`] (events), [`model`]
//! (state), [`screen`] (focus, filter, scrolling), [`view`] (drawing), [`feed`] (requests). This file
//! combines them.

mod feed;
mod model;
mod news;
#[cfg(test)]
mod samples;
mod screen;
mod view;

use std::sync::mpsc::{self, Receiver, RecvTimeoutError, SyncSender};
use std::thread;
use std::time::{Duration, Instant};

use kith_api::op;
use kith_os::signals::Signals;
use kith_store::unix_ms;
use kith_text::program::KITH;
use ratatui::DefaultTerminal;
use ratatui::crossterm::event::{self, Event, KeyEvent, KeyEventKind};

use self::model::Model;
use self::news::News;
use self::screen::Screen;
use self::view::words::Theme;
use crate::cli::base::client::Client;
use crate::cli::base::daemon;
use crate::cli::base::error::{CliError, Exit};
use crate::cli::base::flags::Flags;
use crate::cli::base::terminal_style::TerminalStyle;

/// Minimum interval between two frames.
const DRAW_PAUSE: Duration = Duration::from_millis(100);
/// Maximum interval between two frames. Even without events a new frame is needed, because the shown ages change.
/// Usually there is an event every second.
const TICK: Duration = Duration::from_millis(1250);
const INPUTS_MAX: usize = 1024;

enum Input {
    News(News),
    Key(KeyEvent),
    /// The terminal was resized or must be redrawn.
    Redraw,
    /// A signal asks to exit.
    End,
    /// A thread has failed, with the reason.
    Broken(String),
}

/// Shows the daemon that the flags select, until the user quits.
pub fn run(flags: &Flags, style: TerminalStyle) -> Result<(), CliError> {
    if !style.terminal {
        return Err(CliError::usage(
            "cannot start the terminal UI",
            "standard output is not a terminal, or TERM is dumb",
            &format!("{KITH} status --watch and {KITH} devices --watch print changes line by line"),
        ));
    }
    // Without a daemon, the error is printed as usual, not on a full screen.
    let client = Client::to(daemon::find(flags)?);
    let status = client.call(&op::status())?;
    let mut model = Model::default();
    model.apply(News::Status(Box::new(status)), unix_ms());

    let (to, inputs) = mpsc::sync_channel(INPUTS_MAX);
    let flags = flags.clone();
    let (ask, listen) = feed::parts(move || daemon::find(&flags), &to, Input::News);
    helper("ask", &to, ask)?;
    helper("listen", &to, listen)?;
    helper("signals", &to, telling(&to, signals))?;
    // From here on the terminal must be restored on all exits. After a panic, the hook of `try_init` does it.
    let shown = match ratatui::try_init() {
        Ok(mut terminal) => helper("keys", &to, telling(&to, keys))
            .and_then(|()| show(&mut terminal, &inputs, model, Theme { color: style.color })),
        Err(error) => Err(broken(&error.to_string())),
    };
    drop(to);
    let restored = ratatui::try_restore().map_err(|error| {
        let why = error.to_string();
        CliError::new(Exit::Failed, "cannot restore the terminal", why, "run reset")
    });
    shown.and(restored)
}

fn broken(why: &str) -> CliError {
    let remedy = &format!("{KITH} status --watch works without the terminal UI");
    CliError::new(Exit::Failed, "cannot start the terminal UI", why.into(), remedy)
}

/// The main loop.
fn show(
    terminal: &mut DefaultTerminal,
    inputs: &Receiver<Input>,
    mut model: Model,
    theme: Theme,
) -> Result<(), CliError> {
    let mut screen = Screen::default();
    // The model at the time when updates were paused.
    let mut still: Option<Model> = None;
    loop {
        let seen = still.as_ref().unwrap_or(&model);
        let draw = |frame: &mut ratatui::Frame| {
            view::draw(frame, seen, &mut screen, theme, unix_ms());
        };
        terminal.draw(draw).map_err(|error| broken(&error.to_string()))?;
        let drawn = Instant::now();
        let mut input = wait(inputs, drawn, TICK)?;
        let mut taken = 0;
        while let Some(next) = input {
            match next {
                Input::News(news) => model.apply(news, unix_ms()),
                Input::Key(key) => {
                    if !screen.press(key) {
                        return Ok(());
                    }
                    if screen.paused != still.is_some() {
                        still = screen.paused.then(|| model.clone());
                    }
                }
                Input::Redraw => {}
                Input::End => return Ok(()),
                Input::Broken(why) => return Err(broken(&why)),
            }
            taken += 1;
            // A constant stream of inputs must not prevent drawing.
            let due = taken >= INPUTS_MAX && drawn.elapsed() >= DRAW_PAUSE;
            input = if due { None } else { wait(inputs, drawn, DRAW_PAUSE)? };
        }
    }
}

/// The next input; `None` if none arrives within `period` after the last frame.
fn wait(
    inputs: &Receiver<Input>,
    drawn: Instant,
    period: Duration,
) -> Result<Option<Input>, CliError> {
    match inputs.recv_timeout(period.saturating_sub(drawn.elapsed())) {
        Ok(input) => Ok(Some(input)),
        Err(RecvTimeoutError::Timeout) => Ok(None),
        Err(RecvTimeoutError::Disconnected) => Err(broken("all event sources have closed")),
    }
}

/// Reports a panic of its thread to the main loop. The panic hook has already restored the terminal, so the main loop
/// must stop drawing.
struct Alarm(SyncSender<Input>);

impl Drop for Alarm {
    fn drop(&mut self) {
        if thread::panicking() {
            // If the receiver is gone, the program is about to exit.
            let _ = self.0.send(Input::Broken("a background thread crashed".into()));
        }
    }
}

/// Starts a thread.
fn helper(
    name: &str,
    to: &SyncSender<Input>,
    work: impl FnOnce() + Send + 'static,
) -> Result<(), CliError> {
    let alarm = Alarm(to.clone());
    let work = move || {
        let _alarm = alarm;
        work();
    };
    let started = thread::Builder::new().name(name.into()).spawn(work);
    started.map(drop).map_err(|error| broken(&format!("cannot start a thread to {name}: {error}")))
}

/// Runs `work` and reports its error.
fn telling(
    to: &SyncSender<Input>,
    work: fn(&SyncSender<Input>) -> std::io::Result<()>,
) -> impl FnOnce() + Send + 'static {
    let to = to.clone();
    move || {
        if let Err(error) = work(&to) {
            // If the receiver is gone, the program is about to exit.
            let _ = to.send(Input::Broken(error.to_string()));
        }
    }
}

/// Reads keys and resize events.
fn keys(to: &SyncSender<Input>) -> std::io::Result<()> {
    loop {
        let input = match event::read()? {
            Event::Key(key) if key.kind != KeyEventKind::Release => Input::Key(key),
            Event::Resize(..) => Input::Redraw,
            _ => continue,
        };
        if to.send(input).is_err() {
            return Ok(());
        }
    }
}

/// Waits for a signal to exit, so that the terminal can be restored first.
fn signals(to: &SyncSender<Input>) -> std::io::Result<()> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    runtime.block_on(async {
        Signals::listen()?.next().await;
        std::io::Result::Ok(())
    })?;
    // If the receiver is gone, the program is about to exit.
    let _ = to.send(Input::End);
    Ok(())
}
