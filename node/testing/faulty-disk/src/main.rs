//! `faulty-disk FOLDER [--capacity-mib N] [--limit-s N]` mounts a faulty disk and reads commands from standard input,
//! one per line. It replies to each with `ok …` or `error …`. It exits at the end of input or at the time limit.

use std::{
    io::{self, BufRead, Write},
    path::{Path, PathBuf},
    process::ExitCode,
    time::Duration,
};

use faulty_disk::{Disk, Faults, Loss, MountGuard};

const CAPACITY_MIB: u64 = 256;
const TIMEOUT_S: u64 = 600;

const COMMANDS: &str = "cut all|ordered|torn|reordered [SEED], on, delay MS, fail sync|write|read, well, \
                        capacity BYTES, used, rot PATH OFFSET";

fn main() -> ExitCode {
    match run(std::env::args().skip(1).collect()) {
        Ok(()) => ExitCode::SUCCESS,
        Err(reason) => {
            eprintln!("faulty-disk: {reason}");
            ExitCode::FAILURE
        }
    }
}

fn run(words: Vec<String>) -> Result<(), String> {
    let (mut folder, mut capacity_mib, mut limit_s) = (None, CAPACITY_MIB, TIMEOUT_S);
    let mut words = words.into_iter();
    while let Some(word) = words.next() {
        match word.as_str() {
            "--capacity-mib" => capacity_mib = number(words.next().as_deref())?,
            "--limit-s" => limit_s = number(words.next().as_deref())?,
            _ => folder = Some(PathBuf::from(word)),
        }
    }
    let folder = folder.ok_or("usage: faulty-disk FOLDER [--capacity-mib N] [--limit-s N]")?;
    let disk = Disk::new(capacity_mib << 20);
    let limit = Duration::from_secs(limit_s);
    let mounted = MountGuard::mount(&folder, disk.clone(), limit).map_err(|e| format!("{}: {e}", folder.display()))?;
    // Exit at the time limit even if the main thread is blocked on standard input.
    std::thread::spawn(move || {
        std::thread::sleep(limit);
        std::process::exit(1);
    });
    print_line("ok mounted")?;
    for line in io::stdin().lock().lines() {
        let line = line.map_err(|e| e.to_string())?;
        match run_command(&disk, &line) {
            Ok(answer) => print_line(&format!("ok {answer}"))?,
            Err(reason) => print_line(&format!("error {reason}"))?,
        }
    }
    drop(mounted);
    Ok(())
}

fn print_line(line: &str) -> Result<(), String> {
    let mut out = io::stdout().lock();
    writeln!(out, "{}", line.trim_end()).and_then(|()| out.flush()).map_err(|e| e.to_string())
}

fn number(word: Option<&str>) -> Result<u64, String> {
    let word = word.ok_or("a number is missing")?;
    word.parse().map_err(|_| format!("{word:?} is not a number"))
}

fn run_command(disk: &Disk, line: &str) -> Result<String, String> {
    let words: Vec<&str> = line.split_whitespace().collect();
    match words[..] {
        ["cut", kind, ref seed @ ..] => {
            let loss = match kind {
                "all" => Loss::All,
                "ordered" => Loss::Ordered,
                "torn" => Loss::Torn,
                "reordered" => Loss::Reordered,
                _ => return Err(format!("unknown kind of loss {kind:?}; use all, ordered, torn or reordered")),
            };
            disk.cut_power(loss, seed.first().map_or(Ok(0), |seed| number(Some(seed)))?);
        }
        ["on"] => disk.power_on(),
        ["well"] => disk.set_faults(Faults::default()),
        ["delay", ms] => {
            disk.set_faults(Faults { sync_delay: Duration::from_millis(number(Some(ms))?), ..Faults::default() });
        }
        ["fail", "sync"] => disk.set_faults(Faults { sync_fails: true, ..Faults::default() }),
        ["fail", "write"] => disk.set_faults(Faults { write_fails: true, ..Faults::default() }),
        ["fail", "read"] => disk.set_faults(Faults { read_fails: true, ..Faults::default() }),
        ["capacity", bytes] => disk.set_capacity(number(Some(bytes))?),
        ["used"] => return Ok(disk.used_bytes().to_string()),
        ["rot", path, offset] => {
            disk.flip_bit(Path::new(path), number(Some(offset))?).map_err(|e| format!("{path}: {e}"))?;
        }
        _ => return Err(format!("unknown command {line:?}; commands: {COMMANDS}")),
    }
    Ok(String::new())
}
