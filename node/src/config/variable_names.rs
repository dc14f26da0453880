//! Decides which warning to give for an environment variable that matches no option. This module does no IO.

use std::{collections::BTreeSet, sync::LazyLock};

use autoradio_text::file::spelling;
use clap::CommandFactory;

use super::{args::Cli, environment::variables_of};

/// Every variable that sets an option.
static KNOWN: LazyLock<BTreeSet<String>> = LazyLock::new(|| {
    let cli = Cli::command();
    let options = cli.get_subcommands().filter(|command| matches!(command.get_name(), "run" | "join"));
    options.flat_map(clap::Command::get_arguments).filter_map(clap::Arg::get_long).flat_map(variables_of).collect()
});

/// Variables that the daemon reads before it reads any file.
const ENVIRONMENT_ONLY: [&str; 3] = ["AUTORADIO_CONFIG_FILE", "AUTORADIO_ENVIRONMENT_FILES", "AUTORADIO_SOCKET_UNIT"];

/// radioctl's variables, without `AUTORADIO_`.
const RADIOCTL: &str = "CACERT CERT KEY PASSWORD SERVER TO USER";

/// The environment variables of etcd 3.3 to 3.6 and of the original autoradio that have no equivalent here. The names
/// are listed without the `ETCD_` prefix.
const UNSUPPORTED_ETCD: &str = "\
    AUTH_TOKEN AUTO_TLS BACKEND_BATCH_INTERVAL BACKEND_BATCH_LIMIT BACKEND_BBOLT_FREELIST_TYPE BCRYPT_COST CA_FILE \
    CIPHER_SUITES CLIENT_CERT_ALLOWED_HOSTNAME CLIENT_CERT_FILE CLIENT_CRL_FILE CLIENT_KEY_FILE CONFIG_FILE CORS DEBUG \
    DISCOVERY DISCOVERY_FALLBACK DISCOVERY_PROXY DISCOVERY_SRV DISCOVERY_SRV_NAME ENABLE_GRPC_GATEWAY \
    ENABLE_LOG_ROTATION ENABLE_PPROF ENABLE_V2 FEATURE_GATES FORCE_NEW_CLUSTER GRPC_KEEPALIVE_INTERVAL \
    GRPC_KEEPALIVE_MIN_TIME GRPC_KEEPALIVE_TIMEOUT HOST_WHITELIST INITIAL_ELECTION_TICK_ADVANCE \
    LISTEN_CLIENT_HTTP_URLS LISTEN_METRICS_URLS LOGGER LOG_FORMAT LOG_LEVEL LOG_OUTPUT LOG_OUTPUTS LOG_PACKAGE_LEVELS \
    LOG_ROTATION_CONFIG_JSON MAX_CONCURRENT_STREAMS MAX_LEARNERS MAX_REQUEST_BYTES MAX_SNAPSHOTS MAX_TXN_OPS MAX_WALS \
    METRICS PEER_AUTO_TLS PEER_CA_FILE PEER_CERT_ALLOWED_CN PEER_CERT_ALLOWED_HOSTNAME PEER_CERT_FILE \
    PEER_CLIENT_CERT_AUTH PEER_CLIENT_CERT_FILE PEER_CLIENT_KEY_FILE PEER_CRL_FILE PEER_KEY_FILE PEER_TRUSTED_CA_FILE \
    PRE_VOTE PROXY PROXY_DIAL_TIMEOUT PROXY_FAILURE_WAIT PROXY_READ_TIMEOUT PROXY_REFRESH_INTERVAL PROXY_WRITE_TIMEOUT \
    RAFT_READ_TIMEOUT RAFT_WRITE_TIMEOUT SELF_SIGNED_CERT_VALIDITY SERVER SNAPSHOT_CATCHUP_ENTRIES SNAPSHOT_COUNT \
    SOCKET_REUSE_ADDRESS SOCKET_REUSE_PORT STRICT_RECONFIG_CHECK TLS_MAX_VERSION TLS_MIN_VERSION UNSAFE_NO_FSYNC \
    UNSUPPORTED_ARCH V2_DEPRECATION WAL_DIR";

/// A message about the configuration.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Warning {
    /// The message, without a final full stop.
    pub text: String,
    /// Whether a setting that the user tried to make probably has no effect. `radioctl status` shows such warnings.
    /// Other warnings are only logged.
    pub is_mistake: bool,
}

impl Warning {
    pub(super) fn mistake(text: String) -> Self {
        Self { text, is_mistake: true }
    }

    pub(super) fn note(text: String) -> Self {
        Self { text, is_mistake: false }
    }
}

pub(super) fn is_known(name: &str) -> bool {
    KNOWN.contains(name)
}

/// The warning for an unknown variable at `location` in a file.
pub(super) fn in_file(location: &str, name: &str) -> Warning {
    let ignored = |reason: &str| format!("{location}: {name} is ignored, because {reason}");
    if ENVIRONMENT_ONLY.contains(&name) {
        return Warning::mistake(ignored(
            "it is read only from the process environment; set it in a systemd drop-in file",
        ));
    }
    if let Some(reason) = other_reader(name) {
        return Warning::note(ignored(reason));
    }
    let (nearest, is_close) = nearest(name);
    let text = ignored(&format!("there is no such option; the closest match is {nearest}"));
    // Other names may belong to an init script that shares the file.
    if is_close || has_prefix(name) { Warning::mistake(text) } else { Warning::note(text) }
}

/// The warning for an unknown variable in the process's environment. Only a close misspelling causes a warning, because
/// other programs use the same prefixes: Kubernetes sets `AUTORADIO_SERVICE_HOST`, for example.
pub(super) fn in_environment(name: &str) -> Option<Warning> {
    if !has_prefix(name) || is_known(name) || ENVIRONMENT_ONLY.contains(&name) || other_reader(name).is_some() {
        return None;
    }
    let (nearest, is_close) = nearest(name);
    let reason = format!("there is no such option; the closest match is {nearest}");
    is_close.then(|| Warning::mistake(format!("the environment variable {name} is ignored, because {reason}")))
}

/// The warning for a variable whose value is not UTF-8, if the daemon would have used that variable.
pub(super) fn not_utf_8(name: &str) -> Option<Warning> {
    let text = format!("the environment variable {name} is ignored, because its value is not valid UTF-8");
    (has_prefix(name) && (is_known(name) || ENVIRONMENT_ONLY.contains(&name))).then(|| Warning::mistake(text))
}

/// If `name` is a variable of radioctl or etcd, returns the reason why the daemon ignores it.
fn other_reader(name: &str) -> Option<&'static str> {
    let is_in = |list: &str, rest: &str| list.split(' ').any(|known| known == rest);
    match name.split_once('_')? {
        ("AUTORADIO", rest) if is_in(RADIOCTL, rest) => {
            Some("this variable is for radioctl, which reads it only from its own environment")
        }
        ("ETCD", rest) if is_in(UNSUPPORTED_ETCD, rest) || rest.starts_with("EXPERIMENTAL_") => {
            Some("autoradio does not support this etcd option")
        }
        _ => None,
    }
}

fn has_prefix(name: &str) -> bool {
    without_prefix(&name.to_ascii_uppercase()).len() < name.len()
}

fn without_prefix(name: &str) -> &str {
    name.strip_prefix("AUTORADIO_").or_else(|| name.strip_prefix("ETCD_")).unwrap_or(name)
}

/// Returns the known variable whose name is most similar to `name`, and whether `name` is a misspelling of that
/// variable.
fn nearest(name: &str) -> (String, bool) {
    let whole = spelling::nearest(name, KNOWN.iter().map(String::as_str));
    if let Some(close) = whole.filter(|nearest| nearest.is_close) {
        return (close.name.to_owned(), true);
    }
    // The prefix may be wrong or missing, as in `ETCD_DOMAIN` and `BWLIMIT`.
    let options = KNOWN.iter().filter_map(|known| known.strip_prefix("AUTORADIO_"));
    let option = spelling::nearest(without_prefix(&name.to_ascii_uppercase()), options);
    match (option, whole) {
        (Some(option), _) if option.is_close => (format!("AUTORADIO_{}", option.name), false),
        (_, whole) => (whole.map_or("", |nearest| nearest.name).to_owned(), false),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn misspelt_name_in_a_file_is_a_mistake_with_the_nearest_real_name() {
        for (name, nearest) in [
            ("AUTORADIO_BWLIMT", "AUTORADIO_BWLIMIT"),
            ("AUTORADO_BWLIMIT", "AUTORADIO_BWLIMIT"),
            ("autoradio_max-clients", "AUTORADIO_MAX_CLIENTS"),
            ("AUTORADIO_BW_LIMIT_MB", "AUTORADIO_BWLIMIT"),
            ("ETCD_NAEM", "ETCD_NAME"),
            ("ETCD_LISTEN_PEER_URL", "ETCD_LISTEN_PEER_URLS"),
            ("ETCD_DOMAIN", "AUTORADIO_DOMAIN"),
            ("DOMIAN", "DOMAIN"),
        ] {
            let warning = in_file("f:2", name);
            assert!(!is_known(name) && warning.is_mistake, "{name}");
            assert!(
                warning.text.starts_with(&format!("f:2: {name} ")) && warning.text.ends_with(nearest),
                "{warning:?}"
            );
        }
    }

    #[test]
    fn variables_of_other_programs_are_only_logged() {
        for name in ["ETCD_SNAPSHOT_COUNT", "ETCD_EXPERIMENTAL_X", "AUTORADIO_SERVER", "DAEMON_ARGS", "PUBLIC_IP"] {
            assert!(!in_file("f:2", name).is_mistake, "{name}");
        }
    }

    #[test]
    fn only_close_misspellings_in_the_environment_are_reported() {
        assert!(in_environment("AUTORADIO_BWLIMT").unwrap().text.ends_with("AUTORADIO_BWLIMIT"));
        for name in ["AUTORADIO_BWLIMIT", "AUTORADIO_SERVICE_HOST", "AUTORADIO_CONFIG_FILE", "AUTORADIO_TO", "DOMAINS"]
        {
            assert_eq!(in_environment(name), None, "{name}");
        }
    }
}
