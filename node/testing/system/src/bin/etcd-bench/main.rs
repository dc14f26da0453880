//! Compares autoradio's etcd API with real etcd. Each runs as a three-member cluster on the same disk, and the two
//! clusters get the same load in turn.
//!
//! `etcd-bench [--seconds N] [--rounds N] [--only MEASURE] [--side ours|etcd]`; `scripts/bench etcd` runs it.
//! It prints the medians of all rounds as the table in docs/benchmarks.md. Both clusters get the same generated
//! clients.
//! The clients share the CPUs with the servers, so the table also shows the servers' own CPU time.

mod load;
mod members;
mod options;
mod report;
mod watching;

use std::{process::ExitCode, time::Duration};

use autoradio_proto::etcd::etcdserverpb::{PutRequest, RangeRequest};
use autoradio_system::CpuTime;
use bytes::Bytes;

use load::{Sample, connect, fill, hammer, key};
use members::{Members, Side};
use options::{Invocation, Options, USAGE};
use report::Report;

/// Concurrent clients. Each sends its next request as soon as it has a response.
const CLIENTS: usize = 256;

/// Connections per member, shared by the clients.
const CONNECTIONS: usize = 11;

/// The conventional exit code for a usage error.
const EXIT_USAGE: u8 = 2;

/// The measurements, in order.
const MEASURES: [&str; 6] = ["sequential put", "put", "linearizable get", "serializable get", "watch", AMONG_OTHERS];
const AMONG_OTHERS: &str = "one of 20,000 watches";

fn main() -> ExitCode {
    let options = match Invocation::parse(std::env::args().skip(1)) {
        Ok(Invocation::Run(options)) => options,
        Ok(Invocation::Help) => {
            println!("{USAGE}");
            return ExitCode::SUCCESS;
        }
        Err(reason) => {
            eprintln!("etcd-bench: {reason}\n\n{USAGE}");
            return ExitCode::from(EXIT_USAGE);
        }
    };
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build().expect("a runtime");
    runtime.block_on(run(&options));
    ExitCode::SUCCESS
}

async fn run(options: &Options) {
    // Store the data below `target`, because the benchmark needs a real disk and /tmp may be in memory.
    let folder = tempfile::tempdir_in("target").expect("a folder below target/");
    let mut clusters = Vec::new();
    for side in &options.sides {
        let members = Members::start(*side, folder.path());
        members.wait_ready().await;
        fill(&connect(&members.endpoints, CONNECTIONS)).await;
        clusters.push(members);
    }
    let cpus = std::thread::available_parallelism().map_or(1, usize::from);
    println!("{} rounds of {} s, {CLIENTS} clients, {cpus} processors\n", options.rounds, options.seconds);
    let mut report = Report::default();
    for round in 1..=options.rounds {
        for measure in MEASURES.into_iter().filter(|measure| measure.contains(&options.only)) {
            for members in &clusters {
                let others = if measure == AMONG_OTHERS {
                    watching::others(&connect(&members.endpoints, CONNECTIONS)).await
                } else {
                    Vec::new()
                };
                let before = members.cpu_times();
                let sample = measured(measure, members, Duration::from_secs(options.seconds)).await;
                let taken = Duration::from_secs_f64(before.iter().map(CpuTime::since_s).sum());
                drop(others);
                eprintln!("{round} {:>5} {measure}: {}", members.side.name(), sample.line(taken));
                report.add(measure, members.side, sample, taken);
            }
        }
    }
    print!("{}", report.table());
}

async fn measured(measure: &str, members: &Members, duration: Duration) -> Sample {
    let channels = connect(&members.endpoints, CONNECTIONS);
    match measure {
        "sequential put" => hammer(&connect(&members.endpoints, 1), 1, duration, put).await,
        "put" => hammer(&channels, CLIENTS, duration, put).await,
        "linearizable get" => hammer(&channels, CLIENTS, duration, |client, n| get(client, n, false)).await,
        "serializable get" => hammer(&channels, CLIENTS, duration, |client, n| get(client, n, true)).await,
        AMONG_OTHERS => watching::fan_out(&channels, duration, 1).await,
        _ => watching::fan_out(&channels, duration, watching::WATCHERS).await,
    }
}

async fn put(mut client: load::Client, n: u64) -> Result<(), tonic::Status> {
    let request = PutRequest { key: key(n), value: Bytes::from_static(&load::VALUE), ..PutRequest::default() };
    client.put(request).await.map(drop)
}

async fn get(mut client: load::Client, n: u64, serializable: bool) -> Result<(), tonic::Status> {
    let request = RangeRequest { key: key(n), serializable, ..RangeRequest::default() };
    let found = client.range(request).await?.into_inner();
    assert_eq!(found.count, 1, "every key was filled in");
    Ok(())
}
