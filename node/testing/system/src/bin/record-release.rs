//! Records a release's test fixtures by running that release's binaries. `scripts/record-release` builds the binaries
//! and runs this program.

use std::{path::Path, process::ExitCode};

use autoradio_system::release::{Release, handover, interface, state, values};

fn main() -> ExitCode {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let (commit, binaries, values_only) = match &arguments[..] {
        [commit, binaries] => (commit, binaries, false),
        [commit, binaries, flag] if flag == "--values" => (commit, binaries, true),
        _ => {
            eprintln!("usage: record-release COMMIT FOLDER-OF-ITS-BINARIES [--values]");
            return ExitCode::from(2);
        }
    };
    let Some(release) = Release::all().into_iter().find(|release| release.commit == *commit) else {
        eprintln!("record-release: {commit} is not listed in scripts/releases.txt; add it there first");
        return ExitCode::from(2);
    };
    let binaries = Path::new(binaries);
    if !values_only {
        state::record(&release, binaries);
        interface::record(&release, binaries);
        if release.is_rolling {
            handover::record(&release, binaries);
        }
    }
    values::record(&release, binaries);
    println!("wrote {}", release.fixture("").display());
    ExitCode::SUCCESS
}
