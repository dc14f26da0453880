//! The settings of `radioctl send`. In order of precedence: the command line, `--env-file`, the environment.

use std::{
    collections::BTreeMap,
    net::SocketAddr,
    path::{Path, PathBuf},
};

use autoradio_send::Options;
use autoradio_text::file::{
    TextFile,
    environment::{self, Assignment, Quotes},
    password::Password,
    spelling,
};

use super::SendArgs;
use crate::base::{error::CliError, input};

/// Maximum size of an environment file. A file with every variable and its comments is far smaller.
const FILE_BYTES_MAX: u64 = 64 << 10;

/// The default of `LISTEN` in `autoradio-send@.service`.
const UNIT_LISTEN: &str = "127.0.0.1:8000";
const PASSWORD: &str = "AUTORADIO_PASSWORD";
/// The variables that an environment file can set.
const VARIABLES: [&str; 7] =
    ["MOUNT", "LISTEN", "AUTORADIO_TO", "AUTORADIO_USER", PASSWORD, "AUTORADIO_CACERT", "SSL_CERT_FILE"];

#[derive(Debug, PartialEq, Eq)]
pub(super) struct Settings {
    pub(super) mount: String,
    pub(super) to: String,
    pub(super) listen: Option<SocketAddr>,
    pub(super) user: String,
    pub(super) password: Option<Password>,
    pub(super) ca: Option<PathBuf>,
}

impl Settings {
    /// Merges the command line, the environment file and the environment. `warn` receives a message for each ignored
    /// line of the file.
    pub(super) fn read(
        args: &SendArgs,
        env: impl Fn(&str) -> Option<String>,
        warn: impl FnMut(String),
    ) -> Result<Self, CliError> {
        let mut file = match &args.env_file {
            Some(path) => EnvFile::parse(path, &input::read(path, FILE_BYTES_MAX)?, warn),
            None => EnvFile { path: Path::new(""), variables: BTreeMap::new() },
        };
        if env("CREDENTIALS_DIRECTORY").is_some() {
            file.variables.retain(|name, line| !env(name).is_some_and(|value| is_from_drop_in(line, &value)));
        }
        let variable = |name: &str| -> Result<Option<String>, CliError> {
            // MOUNT and LISTEN are too general to be taken from the environment of an interactive shell.
            let inherited = || env(name).filter(|_| args.env_file.is_some() || name.starts_with("AUTORADIO_"));
            Ok(file.value(name)?.or_else(inherited).filter(|value| !value.is_empty()))
        };
        let choose = |given: Option<&String>, name| given.map_or_else(|| variable(name), |it| Ok(Some(it.clone())));
        let mount = choose(args.mount.as_ref(), "MOUNT")?
            .ok_or_else(|| file.error("MOUNT", "no mount is set; add a line such as MOUNT=/live.mp3"))?;
        let to = choose(args.to.as_ref(), "AUTORADIO_TO")?.unwrap_or_else(|| "localhost".into());
        if args.mount.is_none() {
            Options::check_mount(&mount).map_err(|error| file.error("MOUNT", &error.to_string()))?;
        }
        if args.to.is_none() && file.variables.contains_key("AUTORADIO_TO") {
            Options::check_servers(&to).map_err(|error| file.error("AUTORADIO_TO", &error.to_string()))?;
        }
        let listen = if args.listen.is_some() || args.file.is_some() {
            args.listen
        } else {
            let parsed = variable("LISTEN")?.map(|text| text.parse()).transpose();
            parsed.map_err(|_| file.error("LISTEN", "expected IP:PORT, such as LISTEN=127.0.0.1:8000"))?
        };
        let password = match file.variables.get(PASSWORD) {
            Some(line) => password(line).map_err(|reason| file.error(PASSWORD, reason))?,
            None => env(PASSWORD).and_then(|text| Password::from_text(&text)),
        };
        let user = variable("AUTORADIO_USER")?.unwrap_or_else(|| "source".into());
        let ca = variable("AUTORADIO_CACERT")?.or(file.value("SSL_CERT_FILE")?.filter(|path| !path.is_empty()));
        Ok(Self { mount, to, listen, user, password, ca: ca.map(PathBuf::from) })
    }
}

/// Whether a systemd drop-in file overrides this line. systemd exports the variables of both drop-in files and the
/// settings file. The `inherited` value is therefore an override only if it differs from the value on this line.
fn is_from_drop_in(line: &Assignment, inherited: &str) -> bool {
    let is_unit_default = line.name == "LISTEN" && inherited == UNIT_LISTEN;
    !is_unit_default && line.verbatim.as_ref().is_some_and(|verbatim| verbatim != inherited)
}

/// Returns the possible interpretations of a password line. Text that looks like a comment or a typographic quote may
/// be part of the password.
fn password(line: &Assignment) -> Result<Option<Password>, &str> {
    match (&line.value, &line.verbatim) {
        (Err(error), None) => Err(&error.reason),
        (value, verbatim) => Ok(Password::from_readings(value.iter().chain(verbatim).map(String::as_str))),
    }
}

/// The known variables of an environment file.
struct EnvFile<'a> {
    path: &'a Path,
    variables: BTreeMap<String, Assignment>,
}

impl<'a> EnvFile<'a> {
    fn parse(path: &'a Path, bytes: &[u8], mut warn: impl FnMut(String)) -> Self {
        let mut warn = |line: usize, reason: String| warn(format!("{}:{line}: {reason}", path.display()));
        let mut variables = BTreeMap::new();
        for entry in environment::parse(&TextFile::decode(bytes), Quotes::AtStart) {
            match entry {
                Err(error) => warn(error.line, error.reason),
                Ok(Assignment { line, name, .. }) if !VARIABLES.contains(&name.as_str()) => {
                    let nearest = spelling::nearest(&name, VARIABLES).map_or("", |nearest| nearest.name);
                    warn(line, format!("{name} is unknown and is ignored; the nearest known name is {nearest}"));
                }
                Ok(new) => {
                    let earlier = variables.insert(new.name.clone(), new.clone());
                    if let Some(earlier) = earlier.filter(|earlier| earlier.value != new.value) {
                        warn(new.line, format!("{} replaces the value on line {}", new.name, earlier.line));
                    }
                }
            }
        }
        Self { path, variables }
    }

    fn value(&self, name: &str) -> Result<Option<String>, CliError> {
        let value = self.variables.get(name).map(|line| line.value.clone()).transpose();
        value.map_err(|error| self.error(name, &error.reason))
    }

    fn error(&self, name: &str, reason: &str) -> CliError {
        let line = self.variables.get(name).map_or_else(String::new, |found| format!(":{}: {name}", found.line));
        CliError::Usage(format!("{}{line}: {reason}", self.path.display()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The settings, and the warnings without the file's path.
    fn read(bytes: &[u8]) -> (Result<Settings, String>, Vec<String>) {
        read_with(bytes, &[("LISTEN", UNIT_LISTEN)])
    }

    fn read_with(bytes: &[u8], variables: &[(&str, &str)]) -> (Result<Settings, String>, Vec<String>) {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, bytes).unwrap();
        let args = SendArgs { mount: None, file: None, to: None, listen: None, env_file: Some(file.path().into()) };
        let relative = |text: String| text.replace(file.path().to_str().unwrap(), "FILE");
        let mut warnings = Vec::new();
        let env = |name: &str| variables.iter().find(|(known, _)| *known == name).map(|(_, value)| (*value).to_owned());
        let settings = Settings::read(&args, env, |warning| warnings.push(relative(warning)));
        (settings.map_err(|error| relative(error.to_string())), warnings)
    }

    #[test]
    fn file_saved_on_windows_gives_the_same_settings() {
        let clean = read(b"MOUNT=/live.mp3\nAUTORADIO_TO=radio.test\nAUTORADIO_PASSWORD=it's\n");
        let saved = "\u{feff}MOUNT=“/live.mp3”\r\nexport AUTORADIO_TO=radio.test # main\r\nAUTORADIO_PASSWORD=it's ";
        assert_eq!(read(saved.as_bytes()), clean);
        assert_eq!(read(&saved.encode_utf16().flat_map(u16::to_le_bytes).collect::<Vec<_>>()), clean);
        let settings = clean.0.unwrap();
        assert_eq!((settings.mount.as_str(), settings.to.as_str()), ("/live.mp3", "radio.test"));
        assert_eq!((settings.listen.unwrap().port(), settings.password.unwrap().likely()), (8000, "it's"));
    }

    #[test]
    fn password_is_also_tried_as_systemd_reads_it() {
        let password = read(b"MOUNT=/a\nAUTORADIO_PASSWORD=top #1").0.unwrap().password.unwrap();
        assert_eq!(password.readings().collect::<Vec<_>>(), ["top", "top #1"]);
    }

    #[test]
    fn systemd_drop_in_overrides_the_file() {
        let file = b"MOUNT=/a # main\nAUTORADIO_TO=old.test\nexport LISTEN=127.0.0.1:9000";
        let exported = [
            ("CREDENTIALS_DIRECTORY", "/run"),
            ("MOUNT", "/a # main"),
            ("AUTORADIO_TO", "new.test"),
            ("LISTEN", UNIT_LISTEN),
        ];
        let unit = read_with(file, &exported).0.unwrap();
        assert_eq!((unit.mount.as_str(), unit.to.as_str(), unit.listen.unwrap().port()), ("/a", "new.test", 9000));
        assert_eq!(read_with(file, &exported[1..]).0.unwrap().to, "old.test");
    }

    #[test]
    fn mistakes_name_their_line() {
        let (settings, warnings) = read(b"MOUNT=/a\nAUTORADIO_PASWORD=secret\nMOUNT=/b");
        assert_eq!(settings.unwrap().mount, "/b");
        let unknown =
            "FILE:2: AUTORADIO_PASWORD is unknown and is ignored; the nearest known name is AUTORADIO_PASSWORD";
        assert_eq!(warnings, [unknown, "FILE:3: MOUNT replaces the value on line 1"]);
        for (bytes, start) in [
            (&b"MOUNT=/a\nLISTEN=8000"[..], "FILE:2: LISTEN: expected IP:PORT"),
            (b"MOUNT=/a\nAUTORADIO_PASSWORD=p\xe4ss", "FILE:2: AUTORADIO_PASSWORD: the text is not valid UTF-8"),
            (b"MOUNT=/a\nAUTORADIO_TO=radio.test/a", "FILE:2: AUTORADIO_TO: specify a node"),
            (b"", "FILE: no mount is set"),
        ] {
            let error = read(bytes).0.unwrap_err();
            assert!(error.starts_with(start), "{error}");
        }
    }
}
