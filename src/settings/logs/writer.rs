//! Writes the log in the background, so that a paused terminal or an unread pipe does not block the daemon.

use std::io::{self, Write};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::time::Duration;

/// Maximum number of queued lines.
const WAITING_MAX: usize = 1024;
/// An ending process waits at most this long for the queued lines to be written.
const FLUSH: Duration = Duration::from_secs(1);

enum WriterCommand {
    /// Writes a line. If lines were lost before this line, a note with their number `lost` comes first.
    Write { line: Vec<u8>, lost: u64 },
    /// Confirms that all earlier lines are written.
    Tell(SyncSender<()>),
}

/// Sends lines to the thread that writes them. If too many lines are queued, new lines are dropped and counted.
#[derive(Clone)]
pub struct Writer {
    orders: SyncSender<WriterCommand>,
    lost: Arc<AtomicU64>,
}

impl Writer {
    /// Starts the thread, which writes to `out`.
    pub fn to(out: impl Write + Send + 'static) -> io::Result<Writer> {
        let (orders, taken) = sync_channel(WAITING_MAX);
        let thread = std::thread::Builder::new().name("log".into());
        let lost = Arc::new(AtomicU64::new(0));
        let writer = Writer { orders, lost: lost.clone() };
        thread.spawn(move || write_all(&taken, out, &lost))?;
        Ok(writer)
    }

    /// Waits until all queued lines are written, at most for `FLUSH`.
    pub fn finish(&self) {
        let (tell, told) = sync_channel(1);
        let orders = self.orders.clone();
        // This thread may block forever if nobody reads the log, but the process does not wait for it.
        let asking = std::thread::Builder::new();
        if asking.spawn(move || orders.send(WriterCommand::Tell(tell))).is_ok() {
            // Lines that are not written within this time may be lost.
            let _ = told.recv_timeout(FLUSH);
        }
    }
}

fn write_all(orders: &Receiver<WriterCommand>, mut out: impl Write, lost: &AtomicU64) {
    for order in orders {
        match order {
            WriterCommand::Write { line, lost: missing } => {
                // If the disk is full, this line is lost. The next lines are still tried.
                if write(&mut out, &line, missing).is_err() {
                    lost.fetch_add(missing + 1, Ordering::Relaxed);
                }
            }
            WriterCommand::Tell(tell) => {
                // The process may have stopped waiting.
                let _ = tell.try_send(());
            }
        }
    }
}

fn write(out: &mut impl Write, line: &[u8], missing: u64) -> io::Result<()> {
    if missing > 0 {
        writeln!(out, "{missing} log lines were dropped, because the output was blocked")?;
    }
    out.write_all(line)?;
    out.flush()
}

/// The logger writes exactly one line per call.
impl Write for Writer {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        let lost = self.lost.swap(0, Ordering::Relaxed);
        if self.orders.try_send(WriterCommand::Write { line: line.to_vec(), lost }).is_err() {
            self.lost.fetch_add(lost + 1, Ordering::Relaxed);
        }
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Mutex;

    use super::*;

    /// A pipe that blocks while it is locked.
    #[derive(Clone, Default)]
    struct Pipe(Arc<Mutex<Vec<u8>>>);

    impl Write for Pipe {
        fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
            self.0.lock().unwrap().extend_from_slice(bytes);
            Ok(bytes.len())
        }

        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }

    /// A disk that is full for the first lines.
    struct Disk(Pipe, u32);

    impl Write for Disk {
        fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
            match self.1.checked_sub(1) {
                Some(left) => {
                    self.1 = left;
                    Err(io::ErrorKind::StorageFull.into())
                }
                None => self.0.write(bytes),
            }
        }

        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }

    #[test]
    fn a_full_disk_ends_nothing() {
        let pipe = Pipe::default();
        let mut writer = Writer::to(Disk(pipe.clone(), 2)).unwrap();
        for line in ["one\n", "two\n", "three\n"] {
            writer.write_all(line.as_bytes()).unwrap();
            writer.finish();
        }
        let text = String::from_utf8(pipe.0.lock().unwrap().clone()).unwrap();
        assert_eq!(text, "2 log lines were dropped, because the output was blocked\nthree\n");
    }

    #[test]
    fn who_logs_never_waits_and_what_is_lost_is_told() {
        let pipe = Pipe::default();
        let mut writer = Writer::to(pipe.clone()).unwrap();
        let held = pipe.0.lock().unwrap();
        for n in 0..WAITING_MAX + 100 {
            writer.write_all(format!("line {n}\n").as_bytes()).unwrap();
        }
        drop(held);
        writer.finish();
        writer.write_all(b"the last\n").unwrap();
        writer.finish();
        let text = String::from_utf8(pipe.0.lock().unwrap().clone()).unwrap();
        assert!(text.starts_with("line 0\n") && text.ends_with("the last\n"), "{text}");
        let lines: Vec<&str> = text.lines().collect();
        let told = lines[lines.len() - 2]
            .strip_suffix(" log lines were dropped, because the output was blocked");
        let lost: usize = told.expect("it is told where they are missing").parse().unwrap();
        // The line that is being written is not in the queue.
        assert!((99..=100).contains(&lost), "{lost}");
        assert_eq!(lines.len(), WAITING_MAX + 100 - lost + 2);
    }
}
