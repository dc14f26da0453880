//! Records the latest release's test fixtures by running that release's binaries. `scripts/record-release` builds the
//! binaries and runs this program.

use std::{path::Path, process::ExitCode};

use autoradio_system::release::{Release, handover, interface, state};

fn main() -> ExitCode {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let [binaries] = &arguments[..] else {
        eprintln!("usage: record-release FOLDER-OF-THE-BINARIES");
        return ExitCode::from(2);
    };
    let (release, binaries) = (Release::latest(), Path::new(binaries));
    interface::record(binaries);
    if release.fixtures == release.commit {
        state::record(&release, binaries);
        handover::record(&release, binaries);
    }
    ExitCode::SUCCESS
}
