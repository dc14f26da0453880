//! Writes Icecast's error log for it. Icecast can neither leave addresses out nor turn its access log off, so both logs
//! go to its standard error (invariant 18).

use std::{io, net::IpAddr};

use tokio::{
    fs::File,
    io::{AsyncBufReadExt, AsyncRead, AsyncReadExt, AsyncSeekExt, AsyncWriteExt, BufReader},
};

/// The file starts again at this size, because nothing rotates it.
const FILE_BYTES_MAX: u64 = 10 << 20;
/// Icecast's own lines are shorter.
const LINE_BYTES_MAX: u64 = 8_192;

fn has_address(word: &str) -> bool {
    let is_address = |text: &str| text.trim_matches('.').parse::<IpAddr>().is_ok();
    let without_port = word.rsplit_once(':').map_or(word, |(address, _)| address);
    [word, word.trim_start_matches(':'), without_port].into_iter().chain(word.split(':')).any(is_address)
}

/// The line without addresses, or `None` for a line of the access log, which starts with one.
fn anonymous(line: &str) -> Option<String> {
    if line.split(' ').next().is_some_and(has_address) {
        return None;
    }
    let is_separator = |c: char| !c.is_ascii_hexdigit() && !matches!(c, '.' | ':');
    let replace = |part: &str| {
        let word = part.trim_end_matches(is_separator);
        if has_address(word) { part.replacen(word, "ADDRESS", 1) } else { part.to_owned() }
    };
    Some(line.split_inclusive(is_separator).map(replace).collect())
}

async fn append(file: &mut File, line: &str) -> io::Result<()> {
    if file.stream_position().await? >= FILE_BYTES_MAX {
        file.set_len(0).await?;
        file.rewind().await?;
    }
    file.write_all(line.as_bytes()).await?;
    file.flush().await
}

/// Copies `pipe` to `file` until it closes. Icecast would block if nobody read it, so a full disk only loses lines.
pub(super) async fn copy(pipe: impl AsyncRead + Unpin, mut file: File) {
    let (mut pipe, mut line) = (BufReader::new(pipe), Vec::new());
    while let Ok(1..) = (&mut pipe).take(LINE_BYTES_MAX).read_until(b'\n', &mut line).await {
        if let Some(text) = anonymous(&String::from_utf8_lossy(&line))
            && let Err(error) = append(&mut file, &text).await
        {
            tracing::debug!(%error, "cannot write the local Icecast's error log");
        }
        line.clear();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_address_and_no_request_is_kept() {
        const START: &str = "[2027-01-09  18:40:02] INFO connection/_handle_source_request Source at \"/a.mp3\"";
        for address in ["192.0.2.7", "192.0.2.7:4711", "::ffff:192.0.2.7", "2001:db8::7", "::1"] {
            assert_eq!(anonymous(&format!("{START} from {address}\n")), Some(format!("{START} from ADDRESS\n")));
            assert_eq!(anonymous(&format!("EROR ip={address}, gone")).as_deref(), Some("EROR ip=ADDRESS, gone"));
            assert_eq!(anonymous(&format!("{address} - - [09/Jan/2027] \"GET /a\" 200 5 \"-\" \"a-phone\" 1\n")), None);
        }
        assert_eq!(anonymous("Icecast 2.4.4 server started").as_deref(), Some("Icecast 2.4.4 server started"));
    }
}
