//! Ownership of the terminal: takes it over for the view, and restores it however the run ends.
//!
//! A dedicated thread draws and reads keys, so that a stalled terminal cannot delay a fault. The
//! terminal is restored when [`Screen`] is dropped, when drawing fails, and before a panic prints.
//! The view never reopens, and later output goes to the normal screen.
//!
//! In raw mode Ctrl-C is an ordinary key. This module sends the signal that the terminal would have
//! sent, to the same processes, so [`crate::interrupt`] needs no special case. It reads keys
//! itself because crossterm's reader never returns once the terminal is closed.

use std::fs::File;
use std::io::{self, BufWriter, ErrorKind, IsTerminal, Read, Stderr, stderr, stdin, stdout};
use std::os::unix::fs::OpenOptionsExt;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{Receiver, RecvTimeoutError, SyncSender, TrySendError, sync_channel};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use nix::fcntl::OFlag;
use nix::sys::signal::{Signal, kill};
use nix::sys::termios::{FlushArg, tcflush};
use nix::unistd::{Pid, getpgrp, tcgetpgrp};
use ratatui::Terminal;
use ratatui::backend::CrosstermBackend;
use ratatui::crossterm::cursor::Show;
use ratatui::crossterm::execute;
use ratatui::crossterm::terminal::{
    EnterAlternateScreen, LeaveAlternateScreen, disable_raw_mode, enable_raw_mode,
};

use super::draw::{Theme, draw};
use super::model::Model;

/// Polling interval of the keyboard.
const KEY_INTERVAL: Duration = Duration::from_millis(50);

/// Whether the view can open: all standard streams are a capable terminal, and the tool is in its
/// foreground.
#[must_use]
pub fn is_interactive() -> bool {
    let are_terminals = stdin().is_terminal() && stdout().is_terminal() && stderr().is_terminal();
    let is_dumb = std::env::var_os("TERM").is_none_or(|term| term == "dumb");
    // A background process is stopped when it touches the terminal.
    are_terminals && !is_dumb && tcgetpgrp(stdin()).is_ok_and(|foreground| foreground == getpgrp())
}

/// The view has ended, and the terminal is restored.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct ViewClosed;

pub(super) struct Screen {
    is_taken: Arc<AtomicBool>,
    /// `None` before the drawing thread starts, and while the screen is being dropped.
    models: Option<SyncSender<Box<Model>>>,
    thread: Option<JoinHandle<()>>,
}

impl Screen {
    /// # Errors
    /// The terminal cannot be configured.
    pub(super) fn take() -> io::Result<Self> {
        let is_taken = Arc::new(AtomicBool::new(true));
        restore_on_panic(Arc::clone(&is_taken));
        // From here on, dropping `screen` restores the terminal if a later step fails.
        let mut screen = Self { is_taken: Arc::clone(&is_taken), models: None, thread: None };
        enable_raw_mode()?;
        execute!(stderr(), EnterAlternateScreen)?;
        let terminal = Terminal::new(CrosstermBackend::new(BufWriter::new(stderr())))?;
        let (models, to_draw) = sync_channel(1);
        let work = move || {
            // The result is ignored, because the terminal is restored however the view ended.
            let _ended = show(terminal, &to_draw, &is_taken);
            restore(&is_taken);
        };
        screen.models = Some(models);
        screen.thread = Some(thread::Builder::new().name("view".into()).spawn(work)?);
        Ok(screen)
    }

    /// Sends a frame without waiting. The frame is dropped if the previous one is still pending.
    ///
    /// # Errors
    /// The view is over.
    pub(super) fn show(&self, model: Model) -> Result<(), ViewClosed> {
        match self.models.as_ref().ok_or(ViewClosed)?.try_send(Box::new(model)) {
            Ok(()) | Err(TrySendError::Full(_)) => Ok(()),
            Err(TrySendError::Disconnected(_)) => Err(ViewClosed),
        }
    }
}

impl Drop for Screen {
    fn drop(&mut self) {
        self.models = None;
        // A thread that panicked has already restored the terminal.
        let _ended = self.thread.take().map(JoinHandle::join);
        restore(&self.is_taken);
    }
}

/// Draws until the run ends, the terminal is closed, or a panic restores it.
fn show(
    mut terminal: Terminal<CrosstermBackend<BufWriter<Stderr>>>,
    models: &Receiver<Box<Model>>,
    is_taken: &AtomicBool,
) -> io::Result<()> {
    let theme = Theme::from_environment();
    let mut keys = Keys::open()?;
    loop {
        let model = match models.recv_timeout(KEY_INTERVAL) {
            Ok(model) => Some(model),
            Err(RecvTimeoutError::Timeout) => None,
            Err(RecvTimeoutError::Disconnected) => return Ok(()),
        };
        if keys.quit_requested()? {
            interrupt()?;
        }
        if !is_taken.load(Ordering::SeqCst) {
            return Ok(());
        }
        if let Some(model) = model {
            // This queries the terminal's size each time.
            terminal.draw(|frame| draw(frame, &model, theme))?;
        }
    }
}

/// Keyboard input. It opens the terminal separately, because other users of standard input do not
/// expect non-blocking reads.
struct Keys(File);

impl Keys {
    fn open() -> io::Result<Self> {
        let terminal =
            File::options().read(true).custom_flags(OFlag::O_NONBLOCK.bits()).open("/dev/tty")?;
        // Discard what was typed before the view opened.
        tcflush(&terminal, FlushArg::TCIFLUSH)?;
        Ok(Self(terminal))
    }

    /// Whether the user asked to end the run.
    ///
    /// # Errors
    /// The terminal is gone.
    fn quit_requested(&mut self) -> io::Result<bool> {
        let mut typed = [0; 256];
        match self.0.read(&mut typed) {
            Ok(0) => Err(ErrorKind::UnexpectedEof.into()),
            Ok(length) => Ok(is_quit(&typed[..length])),
            Err(error)
                if matches!(error.kind(), ErrorKind::WouldBlock | ErrorKind::Interrupted) =>
            {
                Ok(false)
            }
            Err(error) => Err(error),
        }
    }
}

/// A `q` quits only if it arrives alone. Among other bytes, it is part of a paste or an escape
/// sequence.
fn is_quit(typed: &[u8]) -> bool {
    const CONTROL_C: u8 = 3;
    typed.contains(&CONTROL_C) || typed == b"q"
}

/// Sends SIGINT to the foreground process group, as the terminal would.
fn interrupt() -> io::Result<()> {
    const OWN_GROUP: Pid = Pid::from_raw(0);
    Ok(kill(OWN_GROUP, Signal::SIGINT)?)
}

/// Restores the terminal, unless that was already done.
fn restore(is_taken: &AtomicBool) {
    if is_taken.swap(false, Ordering::SeqCst) {
        // A closed terminal needs no restoring.
        let _gone = execute!(stderr(), LeaveAlternateScreen, Show);
        let _gone = disable_raw_mode();
    }
}

/// Installs a hook that restores the terminal before a panic prints its message, which would be
/// lost on the alternate screen. After the view has closed, the hook only prints the message.
fn restore_on_panic(is_taken: Arc<AtomicBool>) {
    let print = std::panic::take_hook();
    std::panic::set_hook(Box::new(move |panic| {
        restore(&is_taken);
        print(panic);
    }));
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A task panics while the view is open.
    #[test]
    #[ignore = "needs a terminal: panic_restores_the_terminal_before_printing runs it in one"]
    fn in_a_terminal() {
        let screen = Screen::take().unwrap();
        assert!(
            thread::spawn(|| if true {
                panic!("on purpose")
            })
            .join()
            .is_err()
        );
        while screen.show(Model::default()) != Err(ViewClosed) {
            thread::yield_now();
        }
    }

    #[test]
    fn panic_restores_the_terminal_before_printing() {
        let folder = tempfile::tempdir().unwrap();
        let test = "stty rows 24 cols 80; stty -a > before; $TEST --exact \
                    tui::screen::tests::in_a_terminal --ignored --nocapture; echo code $?; \
                    stty -a > after";
        let mut script = std::process::Command::new("script");
        script
            .args(["--quiet", "--command", test, "/dev/null"])
            .stdin(std::process::Stdio::null())
            .current_dir(&folder);
        script
            .env("TEST", std::env::current_exe().unwrap())
            .env("SHELL", "/bin/sh")
            .env("TERM", "xterm-256color");
        let printed = String::from_utf8_lossy(&script.output().unwrap().stdout).into_owned();
        let (view, after) = printed.split_once("\x1b[?1049l").expect("it is given back");
        assert!(
            view.contains("\x1b[?1049h")
                && after.contains("on purpose")
                && after.contains("code 0"),
            "{printed}"
        );
        let modes = |name| std::fs::read_to_string(folder.path().join(name)).unwrap();
        assert_eq!(modes("before"), modes("after"));
    }

    #[test]
    fn only_q_and_ctrl_c_end_the_run() {
        assert!(is_quit(b"q") && is_quit(b"\x03") && is_quit(b"abc\x03"));
        assert!(!is_quit(b"c") && !is_quit(b"\x1bOq") && !is_quit(b"a quick brown fox"));
    }
}
