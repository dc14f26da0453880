//! Exchanges a user name and password for an auth token. Passwords are never accepted as command-line arguments.

use std::{
    io::{self, BufRead, IsTerminal, Read, Write},
    path::{Path, PathBuf},
    sync::LazyLock,
};

use autoradio_proto::consent::Consent;
use autoradio_proto::etcd::etcdserverpb::{AuthenticateRequest, auth_client::AuthClient};
use autoradio_runtime::input;
use autoradio_text::{file::password::Password, sanitize};
use tonic::{
    Code, Request, Response, Status,
    metadata::{Ascii, MetadataValue},
    service::Interceptor,
    transport::Channel,
};

use super::Session;
use crate::base::error::CliError;

/// Credentials for a cluster that has authentication enabled.
#[derive(Clone, Debug, Default, clap::Args)]
pub(crate) struct LoginArgs {
    /// User to log in as with --server. The password comes from --password-file, AUTORADIO_PASSWORD or a prompt [env:
    /// AUTORADIO_USER]
    #[arg(long, global = true, help_heading = "Global options", value_name = "NAME", conflicts_with = "socket")]
    pub(crate) user: Option<String>,
    /// File whose first line is the password of --user
    #[arg(long, global = true, help_heading = "Global options", value_name = "FILE")]
    pub(crate) password_file: Option<PathBuf>,
}

/// The option of the commands that otherwise generate a password.
#[derive(Clone, Debug, Default, clap::Args)]
pub(crate) struct NewPassword {
    /// Read the password from the first line of this file (- for standard input) instead of generating one
    #[arg(long, value_name = "FILE")]
    password_from: Option<PathBuf>,
}

impl Session {
    /// Reads the file of `--password-from`.
    pub(crate) fn new_password_from(&self, path: &Path) -> Result<String, CliError> {
        if path == Path::new("-") && self.login.as_ref().is_some_and(|login| login.is_from_standard_input) {
            return Err(CliError::Usage(
                "only one of --password-file and --password-from can read standard input".into(),
            ));
        }
        password_from_file(path)
    }
}

impl NewPassword {
    /// The password, or an empty text if the node should generate one.
    pub(crate) async fn read(&self, session: &Session) -> Result<String, CliError> {
        let Some(path) = &self.password_from else { return Ok(String::new()) };
        let password = session.new_password_from(path)?;
        session.check_node_is_recent("--password-from").await?;
        Ok(password)
    }
}

/// Maximum length of a password typed at the prompt. This is eight times the longest password that a node accepts.
const PASSWORD_BYTES_MAX: u64 = 4_096;

/// Maximum size of a password file. Only the first line is used, but password managers put notes below that line.
const FILE_BYTES_MAX: u64 = 64 << 10;

/// Login credentials. The `Debug` output omits the password.
#[derive(Clone)]
pub(crate) struct Login {
    user: String,
    password: Password,
    is_from_standard_input: bool,
}

impl std::fmt::Debug for Login {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Login").field("user", &self.user).finish_non_exhaustive()
    }
}

/// Interceptor that adds the auth token, if any, and the consent to each request.
#[derive(Clone, Debug, Default)]
pub(crate) struct Bearer {
    token: Option<MetadataValue<Ascii>>,
    consent: Consent,
}

impl Bearer {
    pub(super) fn with_consent(self, consent: Consent) -> Self {
        Self { consent, ..self }
    }
}

impl Interceptor for Bearer {
    fn call(&mut self, mut request: Request<()>) -> Result<Request<()>, Status> {
        if let Some(token) = &self.token {
            request.metadata_mut().insert("token", token.clone());
        }
        if let Some(name) = self.consent.name() {
            request.metadata_mut().insert(Consent::HEADER, MetadataValue::from_static(name));
        }
        Ok(request)
    }
}

impl Login {
    /// Takes the credentials from the options or else the environment. Returns `None` if no user is specified.
    pub(crate) fn choose(args: LoginArgs, env: impl Fn(&str) -> Option<String>) -> Result<Option<Self>, CliError> {
        let env = |name| env(name).filter(|value| !value.is_empty());
        let Some(user) = args.user.or_else(|| env("AUTORADIO_USER")) else { return Ok(None) };
        let given = env("AUTORADIO_PASSWORD").and_then(|text| Password::from_text(&text));
        Self::of_user(user, args.password_file.as_deref(), given).map(Some)
    }

    /// Reads the password from `file`. Without a file it uses `given`, and if both are missing it prompts for the
    /// password.
    pub(crate) fn of_user(user: String, file: Option<&Path>, given: Option<Password>) -> Result<Self, CliError> {
        let password = match (file, given) {
            (Some(path), _) => from_file(path)?,
            (None, Some(password)) => password,
            (None, None) => Password::from_text(&prompt_password(&user)?)
                .ok_or_else(|| CliError::NoPassword("nothing was entered".into()))?,
        };
        Ok(Self { user, password, is_from_standard_input: file == Some(Path::new("-")) })
    }

    /// Returns `(user, password)`.
    pub(crate) fn into_parts(self) -> (String, Password) {
        (self.user, self.password)
    }

    /// Requests an auth token. The `Bearer` is empty if the cluster has authentication disabled.
    pub(crate) async fn log_in(&self, channel: Channel) -> Result<Response<Bearer>, Status> {
        for password in self.password.readings() {
            let request = AuthenticateRequest { name: self.user.clone(), password: password.to_owned() };
            match AuthClient::new(channel.clone()).authenticate(request).await {
                Ok(reply) => {
                    let token = reply.into_inner().token.parse();
                    let token = token.map_err(|_| Status::internal("the server returned a malformed auth token"))?;
                    return Ok(Response::new(Bearer { token: Some(token), ..Bearer::default() }));
                }
                Err(status) if status.code() == Code::FailedPrecondition => {
                    return Ok(Response::new(Bearer::default()));
                }
                Err(status) if status.code() == Code::InvalidArgument => {}
                Err(status) => return Err(status),
            }
        }
        Err(Status::unauthenticated(format!("wrong user name or password for {}", self.user)))
    }
}

/// Reads a password file. The path `-` means standard input.
fn from_file(path: &Path) -> Result<Password, CliError> {
    let wrong = |reason: String| CliError::NoPassword(format!("{}: {reason}", path.display()));
    let bytes = if path == Path::new("-") {
        // A command that asks a question starts again, and cannot read standard input twice.
        static STANDARD_INPUT: LazyLock<io::Result<Vec<u8>>> =
            LazyLock::new(|| input::read(io::stdin(), FILE_BYTES_MAX));
        STANDARD_INPUT.as_ref().cloned().map_err(|error| io::Error::new(error.kind(), error.to_string()))
    } else {
        input::read_file(path, FILE_BYTES_MAX)
    };
    Password::from_file(&bytes.map_err(|error| wrong(error.to_string()))?).map_err(|error| wrong(error.to_string()))
}

/// Reads a new password from a file or, for `-`, from standard input. Spaces around it are removed.
pub(crate) fn password_from_file(path: &Path) -> Result<String, CliError> {
    Ok(from_file(path)?.likely().to_owned())
}

/// Prompts twice for a new password.
pub(crate) fn prompt_new_password(user: &str) -> Result<String, CliError> {
    let alternative = "use --password-from FILE";
    let password = prompt(&format!("New password for {user}"), alternative)?;
    if password.is_empty() {
        return Err(CliError::NoPassword("nothing was entered".into()));
    }
    if prompt("Repeat the new password", alternative)? != password {
        return Err(CliError::NoPassword("the two entries differ, so nothing was changed".into()));
    }
    Ok(password)
}

fn prompt_password(user: &str) -> Result<String, CliError> {
    prompt(&format!("Password for {user}"), "use --password-file FILE or set AUTORADIO_PASSWORD")
}

/// Prompts on the terminal, without echo. `alternative` is the advice if there is no terminal.
fn prompt(label: &str, alternative: &str) -> Result<String, CliError> {
    if !io::stdin().is_terminal() {
        return Err(CliError::NoPassword(format!("there is no terminal to prompt on; {alternative}")));
    }
    let mut stderr = io::stderr();
    let asked = write!(stderr, "{}: ", sanitize::line(label));
    asked.and_then(|()| stderr.flush()).map_err(CliError::Output)?;
    let is_raw = crossterm::terminal::enable_raw_mode().is_ok();
    let read = if is_raw {
        raw_line()
    } else {
        io::stdin().lock().take(PASSWORD_BYTES_MAX).lines().next().unwrap_or(Ok(String::new()))
    };
    if is_raw {
        // Ignore errors, because nothing else can be done if the terminal cannot be restored.
        let _ = crossterm::terminal::disable_raw_mode();
        let _ = writeln!(stderr);
    }
    read.map_err(|error| CliError::NoPassword(error.to_string()))
}

/// Reads a line from a terminal in raw mode, handling backspace itself.
fn raw_line() -> io::Result<String> {
    let (mut typed, mut byte) = (Vec::new(), [0]);
    let mut stdin = io::stdin().lock();
    while typed.len() < PASSWORD_BYTES_MAX as usize && stdin.read(&mut byte)? == 1 {
        match byte[0] {
            b'\r' | b'\n' => break,
            // Ctrl-C and Ctrl-D cancel the input.
            3 | 4 => return Ok(String::new()),
            8 | 127 => drop(typed.pop()),
            other => typed.push(other),
        }
    }
    String::from_utf8(typed).map_err(|error| io::Error::new(io::ErrorKind::InvalidData, error))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn passwords_come_from_files_or_the_environment_and_are_not_shown() {
        let path = std::env::temp_dir().join(format!("radioctl-password-{}", std::process::id()));
        std::fs::write(&path, "pass word\nmore\n").unwrap();
        let args = LoginArgs { user: Some("anna".into()), password_file: Some(path.clone()) };
        let login = Login::choose(args.clone(), |_| Some("other".into())).unwrap().unwrap();
        assert_eq!((login.user.as_str(), login.password.likely()), ("anna", "pass word"));
        assert!(!format!("{login:?}").contains("pass"));
        std::fs::write(&path, "\n").unwrap();
        assert!(Login::choose(args, |_| None).is_err());
        std::fs::remove_file(path).unwrap();
        let env = |name: &str| Some(if name == "AUTORADIO_USER" { "bert" } else { "secret" }.to_owned());
        let login = Login::choose(LoginArgs::default(), env).unwrap().unwrap();
        assert_eq!((login.user.as_str(), login.password.likely()), ("bert", "secret"));
        assert!(Login::choose(LoginArgs::default(), |_| None).unwrap().is_none());
    }
}
