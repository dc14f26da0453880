//! Draws on the terminal and reads its keys.

use std::{io::Write, time::Duration};

use autoradio_text::sanitize;
use crossterm::{cursor, event, execute, queue, terminal};
use tokio::sync::mpsc;

use crate::DemoError;

/// How often the thread that reads keys checks whether it is still needed.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Puts the terminal in raw mode, and restores it on drop.
pub(crate) struct Screen;

impl Screen {
    pub(crate) fn open() -> Result<Self, DemoError> {
        terminal::enable_raw_mode().map_err(DemoError::Terminal)?;
        let screen = Self;
        execute!(std::io::stdout(), terminal::EnterAlternateScreen, cursor::Hide).map_err(DemoError::Terminal)?;
        Ok(screen)
    }
}

impl Drop for Screen {
    fn drop(&mut self) {
        // If the terminal is gone, there is nothing to restore.
        let _ = execute!(std::io::stdout(), terminal::LeaveAlternateScreen, cursor::Show);
        let _ = terminal::disable_raw_mode();
    }
}

pub(crate) fn draw(lines: &[String]) -> std::io::Result<()> {
    let mut out = std::io::stdout();
    queue!(out, cursor::MoveTo(0, 0), terminal::Clear(terminal::ClearType::FromCursorDown))?;
    for line in lines {
        write!(out, "{}\r\n", sanitize::line(line))?;
    }
    out.flush()
}

/// Reads key presses on a thread, which exits when the receiver is dropped.
pub(crate) fn read_keys() -> mpsc::Receiver<char> {
    let (sender, receiver) = mpsc::channel(16);
    std::thread::spawn(move || {
        while !sender.is_closed() {
            match event::poll(POLL_INTERVAL) {
                Ok(true) => {}
                Ok(false) => continue,
                // There is no terminal to read from. The demo still displays its table.
                Err(_) => {
                    std::thread::sleep(POLL_INTERVAL);
                    continue;
                }
            }
            let Ok(event::Event::Key(key)) = event::read() else { continue };
            let ctrl_c = key.code == event::KeyCode::Char('c') && key.modifiers.contains(event::KeyModifiers::CONTROL);
            let event::KeyCode::Char(letter) = key.code else { continue };
            if sender.blocking_send(if ctrl_c { 'q' } else { letter }).is_err() {
                return;
            }
        }
    });
    receiver
}
