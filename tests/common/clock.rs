//! A clock that programs share. It runs in real time, and jumps whenever the test says so.

use std::fs::{self, File};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::thread;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use rustix::process::{Pid, Signal, WaitId, WaitIdOptions, kill_process, waitid};

use super::{Done, LONG, preloadable};

const STEP: Duration = Duration::from_millis(500);
pub const MINUTE: Duration = Duration::from_secs(60);
pub const HOUR: Duration = Duration::from_secs(3600);
pub const DAY: Duration = Duration::from_secs(24 * 3600);

pub struct Clock {
    library: PathBuf,
    path: PathBuf,
    ahead: Duration,
}

impl Clock {
    /// Compiles `clock.c` into a directory.
    pub fn new(dir: &Path) -> Clock {
        let library = preloadable("clock", dir);
        let path = dir.join("clock");
        fs::write(&path, [0; 16]).expect("our own file");
        Clock { library, path, ahead: Duration::ZERO }
    }

    /// The environment of a program that uses this clock.
    pub fn environment(&self) -> [(&'static str, String); 2] {
        [("LD_PRELOAD", &self.library), ("KITH_TEST_CLOCK", &self.path)]
            .map(|(name, path)| (name, path.display().to_string()))
    }

    /// The time since the Unix epoch.
    pub fn now(&self) -> Duration {
        SystemTime::now().duration_since(UNIX_EPOCH).expect("after 1970") + self.ahead
    }

    /// Lets time pass in steps that are shorter than any timeout between daemons.
    pub fn pass(&mut self, time: Duration, daemons: &[Pid]) {
        (0..time.div_duration_f32(STEP).ceil() as u32).for_each(|_| self.skip(STEP, daemons));
    }

    /// Runs a command on this clock, and lets time pass until it has ended.
    pub fn hurry(&mut self, command: &mut Command) -> Done {
        command.envs(self.environment()).stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut child = command.spawn().expect("the program starts");
        while child.try_wait().expect("our child").is_none() {
            assert!(self.ahead < HOUR, "{command:?} does not end");
            self.skip(STEP, &[Pid::from_child(&child)]);
        }
        Done::of(child.wait_with_output().expect("our child"))
    }

    /// Waits until the daemons have nothing to do, and then moves the clock. No timeout can therefore expire because a
    /// daemon was slow, however busy this machine is.
    pub fn skip(&mut self, time: Duration, daemons: &[Pid]) {
        wait_until_idle(daemons);
        // Stopping a process interrupts its waits for timers, so all daemons notice the jump at the same moment.
        for daemon in daemons {
            kill_process(*daemon, Signal::STOP).expect("our child");
        }
        for daemon in daemons {
            let options = WaitIdOptions::STOPPED | WaitIdOptions::EXITED | WaitIdOptions::NOWAIT;
            waitid(WaitId::Pid(*daemon), options).expect("our child");
        }
        self.ahead += time;
        let offset = i64::try_from(self.ahead.as_nanos()).expect("years").to_ne_bytes();
        let file = File::options().write(true).open(&self.path).expect("our own file");
        file.write_all_at(&offset.repeat(2), 0).expect("our own file");
        for daemon in daemons {
            kill_process(*daemon, Signal::CONT).expect("our child");
        }
        wait_until_idle(daemons);
    }
}

/// Waits until no thread runs, or waits for a processor or a disk, twice in a row.
fn wait_until_idle(daemons: &[Pid]) {
    let begun = Instant::now();
    let mut idle = 0;
    while idle < 2 {
        assert!(begun.elapsed() < LONG, "the daemons have been busy for {LONG:?}");
        thread::sleep(Duration::from_millis(4).max(begun.elapsed() / 8));
        idle = if daemons.iter().any(is_busy) { 0 } else { idle + 1 };
    }
}

fn is_busy(daemon: &Pid) -> bool {
    let threads = fs::read_dir(format!("/proc/{}/task", daemon.as_raw_nonzero()));
    threads.expect("our child").flatten().any(|thread| {
        // The thread may have ended.
        let stat = fs::read_to_string(thread.path().join("stat")).unwrap_or_default();
        stat.rsplit_once(") ").is_some_and(|(_, state)| state.starts_with(['R', 'D']))
    })
}
