//! Random requests to the etcd API, of any method and any kind: valid, nearly valid, and nonsense, up to 1.5 MB each.
//!
//! `etcd-fuzz SEED SECONDS ENDPOINT…` runs anonymous, ordinary and root clients against all endpoints, while auth is
//! switched on and off. It fails if a node is unresponsive for too long, or if the members differ at the end.
//! A seed determines each client's requests, but not how the clients interleave. The exit code is 0 on success.

mod call;
mod finals;
mod house;
mod make;

use std::{
    process::ExitCode,
    sync::{Arc, Mutex},
    time::Duration,
};

use call::{Method, StatusCounts};
use house::Harness;
use make::Generator;
use tokio::{task::JoinSet, time::Instant};
use tonic::transport::Endpoint;

/// Clients per endpoint, two of each kind: anonymous, ordinary user, root, and a random login per request.
const CLIENTS_EACH: usize = 8;
/// How long a node may be unresponsive. The limit can be generous, because a frozen node never recovers. On two shared
/// cores, healthy nodes and their clients have waited fifteen seconds for the CPU.
const UNRESPONSIVE_MAX: Duration = Duration::from_secs(40);
/// How long the members may take to converge after the clients have stopped.
const CONVERGENCE_TIMEOUT: Duration = Duration::from_secs(60);

#[tokio::main]
async fn main() -> ExitCode {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let parsed = match &arguments[..] {
        [seed, seconds, endpoints @ ..] if !endpoints.is_empty() => {
            seed.parse().ok().zip(seconds.parse().ok()).zip(Some(endpoints))
        }
        _ => None,
    };
    let Some(((seed, seconds), endpoints)) = parsed else {
        eprintln!("etcd-fuzz SEED SECONDS ENDPOINT…");
        return ExitCode::from(2);
    };
    match run(seed, Duration::from_secs(seconds), endpoints).await {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            println!("FAILED, seed {seed}: {error}");
            ExitCode::FAILURE
        }
    }
}

async fn run(seed: u64, lasts: Duration, endpoints: &[String]) -> Result<(), String> {
    let connect = |url: &String| Endpoint::from_shared(url.clone()).map(|endpoint| endpoint.connect_lazy());
    let channels: Result<Vec<_>, _> = endpoints.iter().map(connect).collect();
    let channels = channels.map_err(|error| error.to_string())?;
    let house = Arc::new(Harness::open(channels.clone()).await?);
    let (methods, answered) = (Arc::new(Method::all()), Arc::new(Mutex::new(StatusCounts::default())));
    let end = Instant::now() + lasts;
    let mut tasks = JoinSet::new();
    for number in 0..CLIENTS_EACH * endpoints.len() {
        let (channel, house, methods) = (channels[number % channels.len()].clone(), house.clone(), methods.clone());
        let answered = answered.clone();
        let mut maker = Generator::new(seed.wrapping_add(number as u64));
        tasks.spawn(async move {
            while Instant::now() < end {
                let token = house.token(maker.login(number / house.channels.len()));
                let call = maker.call(&methods, house.revision());
                let code = call::make(channel.clone(), &call, token).await;
                answered.lock().expect("the lock is not poisoned").count(&call.method, code);
            }
        });
    }
    tasks.spawn({
        let house = house.clone();
        async move { house.clean_periodically(end).await }
    });
    let mut probes = JoinSet::new();
    for number in 0..channels.len() {
        let house = house.clone();
        probes.spawn(async move { (number, house.probe(number, end).await) });
    }
    let mut outages = probes.join_all().await;
    // Report a panic in a client: it is a bug in the fuzzer.
    while let Some(ended) = tasks.join_next().await {
        ended.map_err(|error| format!("a client panicked: {error}"))?;
    }
    println!("{}", answered.lock().expect("the lock is not poisoned"));
    outages.sort();
    for (number, longest) in &outages {
        println!("{}: unresponsive for at most {longest:?}", endpoints[*number]);
    }
    let converged = tokio::time::timeout(CONVERGENCE_TIMEOUT, finals::equal(&house, endpoints)).await;
    converged
        .map_err(|_| format!("the members did not answer, or were not equal, within {CONVERGENCE_TIMEOUT:?}"))??;
    match outages.iter().find(|(_, longest)| *longest > UNRESPONSIVE_MAX) {
        Some((number, longest)) => Err(format!("{} was unresponsive for {longest:?}", endpoints[*number])),
        None => Ok(()),
    }
}
