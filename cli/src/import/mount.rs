//! Converts one mount: its descriptions, limits, fallback, intro, relay and listener rules.

use std::{collections::BTreeSet, sync::Arc};

use autoradio_machine::{Mount, MountName};
use autoradio_proto::admin::MountSettings;
use encoding_rs::Encoding;

use super::{
    Remarks,
    config::{Config, path},
    disk::{self, AudioFile, Disk, PasswordFile},
    login,
    protection::{self, Protection},
    relay,
    roles::{self, kind, roles},
    xml::{Element, Value, is_default, is_true, take, take_option},
};

/// A mount as the import will create it.
#[derive(Debug, Default)]
pub(super) struct PlannedMount {
    pub(super) name: String,
    /// The line of the mount's own element, if it has one.
    pub(super) line: Option<usize>,
    /// The encoder's username. Empty for the default username.
    pub(super) username: String,
    /// The encoder's password. If it is empty, a password is generated.
    pub(super) password: String,
    /// The settings without the intro and fallback files. Those files are named later, because their names depend on
    /// the files that the cluster already stores.
    pub(super) settings: MountSettings,
    pub(super) intro: Option<AudioFile>,
    pub(super) fallback_file: Option<AudioFile>,
    pub(super) password_files: Vec<Arc<PasswordFile>>,
    /// The names and passwords of listeners that `icecast.xml` itself lists.
    pub(super) logins: Vec<(String, String)>,
    /// Remarks that apply only if the mount is imported.
    pub(super) remarks: Remarks,
}

/// Converts the mount `name`. Notes about files are added to `file_notes`, because several mounts may share a file.
pub(super) fn convert<'a>(
    config: &Config<'a>,
    disk: &mut Disk<'a>,
    name: &str,
    file_notes: &mut Vec<String>,
) -> Result<PlannedMount, String> {
    let parsed = MountName::parse(name).map_err(|reason| format!("the name is not valid ({reason})"))?;
    parsed.check_not_reserved()?;
    let layers = config.layers(name);
    for layer in &layers {
        layer.mark_used(&["type"]);
        take(*layer, "mount-name");
        protection::check_spelling(*layer)?;
    }
    let mut converter = Converter {
        layers,
        mount: PlannedMount { name: name.into(), line: config.line(name), ..PlannedMount::default() },
    };
    converter.source(config)?;
    converter.listeners(config, disk, file_notes)?;
    check(&converter.mount.settings)?;
    converter.descriptions();
    converter.limits();
    converter.fallback(config, disk);
    if let Some(intro) = converter.given("intro") {
        let file = disk::audio_file(disk.web_path(intro.text));
        converter.mount.intro = converter.or_note(intro, file);
    }
    Ok(converter.mount)
}

/// Validates the settings as a node does.
fn check(settings: &MountSettings) -> Result<(), String> {
    autoradio_settings::apply(&mut Mount::default(), settings).map_err(|error| error.to_string())
}

struct Converter<'a> {
    layers: Vec<Element<'a>>,
    mount: PlannedMount,
}

impl<'a> Converter<'a> {
    /// The value from the first `<mount>` element that has one.
    fn given(&self, element: &'a str) -> Option<Value<'a>> {
        self.layers.iter().find_map(|mount| take(*mount, element))
    }

    /// Whether a boolean element is on. As in Icecast, 0 counts as not set, so a 1 in the default mount still applies.
    fn is_on(&self, element: &'a str) -> bool {
        self.layers.iter().filter_map(|mount| take(*mount, element)).any(|value| is_true(value.text))
    }

    fn note(&mut self, text: &str) {
        self.mount.remarks.notes.push(format!("{}: {text}.", self.mount.name));
    }

    fn must_change(&mut self, text: &str) {
        self.mount.remarks.must_change.push(format!("{}: {text}.", self.mount.name));
    }

    fn or_note<T>(&mut self, value: Value<'_>, result: Result<T, String>) -> Option<T> {
        let (element, line) = (value.element.name(), value.element.line());
        result.inspect_err(|reason| self.note(&format!("<{element}> in line {line} is not imported: {reason}"))).ok()
    }

    /// Changes a setting, unless a node would reject the result.
    fn set(&mut self, value: Value<'_>, change: impl FnOnce(&mut MountSettings)) {
        let mut settings = self.mount.settings.clone();
        change(&mut settings);
        if self.or_note(value, check(&settings)).is_some() {
            self.mount.settings = settings;
        }
    }

    fn source(&mut self, config: &Config<'a>) -> Result<(), String> {
        let name = self.mount.name.as_str();
        let port = config.sockets.shoutcast_ports.get(name).copied();
        let (relay, is_fallback) = (config.relays.get(name), config.fallbacks.contains(name));
        self.mount.settings.shoutcast = port.map(|_| true);
        self.mount.settings.shoutcast_port = port.filter(|port| *port != Mount::SHOUTCAST_PORT_DEFAULT).map(Into::into);
        let login = login::source_login(config, &self.layers);
        (self.mount.username, self.mount.password) = (login.username.into(), login.password.unwrap_or_default().into());
        if let Some(relay) = relay {
            let mut settings = relay::settings(*relay, config.relays_on_demand)?;
            if is_fallback && std::mem::take(&mut settings.on_demand) {
                self.note(
                    "the relay runs permanently instead of on demand, because this mount is another mount's fallback",
                );
            }
            self.mount.settings.relay = Some(settings);
        } else if let Err(reason) = login.password {
            self.must_change(&format!("the encoder needs the mount's new password, because {reason}"));
        }
        Ok(())
    }

    fn listeners(&mut self, config: &Config<'a>, disk: &mut Disk<'a>, notes: &mut Vec<String>) -> Result<(), String> {
        let is_closed = self.is_on("no-mount")
            || self.given("allow-direct-access").is_some_and(|it| !is_true(it.text))
            || self.given("max-listeners").is_some_and(|it| it.text == "0");
        if is_closed {
            self.close();
            return Ok(());
        }
        let stack = self.layers.iter().flat_map(|mount| roles(*mount)).chain(config.roles.iter().copied());
        let (admitting, rejecting) = match protection::evaluate(stack)? {
            Protection::Open(role) => {
                role.into_iter().for_each(|role| self.use_role(role));
                return Ok(());
            }
            Protection::Restricted { admitting, rejecting } => (admitting, rejecting),
        };
        self.note_wider_rule(rejecting);
        rejecting.into_iter().for_each(protection::mark_used);
        for role in admitting.into_iter().filter(|role| kind(*role) != "static" || roles::is_only_for_listeners(*role))
        {
            self.use_role(role);
            match kind(role) {
                "url" => protection::set_url_authentication(role, &mut self.mount.settings)?,
                "htpasswd" => self.password_file(role, disk, notes),
                _ => {
                    let login = take_option(role, "username").zip(take_option(role, "password"));
                    self.mount.logins.extend(login.map(|(name, password)| (name.text.into(), password.text.into())));
                    self.mount.settings.require_account = Some(true);
                }
            }
        }
        if self.mount.settings.require_account.is_none() && self.mount.settings.auth_url.is_none() {
            self.close();
        }
        Ok(())
    }

    fn close(&mut self) {
        self.mount.settings.private = Some(true);
        self.note(
            "Icecast admits no listeners to this mount, so it is imported as private; create signed links for \
         listeners with radioctl link",
        );
    }

    /// Adds a note if Icecast may have admitted listeners that the imported mount will reject. This happens when no
    /// role rejects anonymous listeners, or when the rejecting role is inherited from the default mount.
    fn note_wider_rule(&mut self, rejecting: Option<Element<'a>>) {
        let has_own_element = !self.layers.iter().all(is_default);
        let is_inherited = |role: Element<'_>| role.parent_element().as_ref().is_some_and(is_default);
        let reason = match rejecting {
            None => "Icecast 2.5 also admits listeners without a login, because no role rejects them",
            Some(role) if has_own_element && is_inherited(role) => {
                "Icecast 2.4 does not apply the default mount's <authentication> to a mount that has its own <mount> element"
            }
            Some(_) => return,
        };
        self.must_change(&format!(
            "all listeners must log in, although {reason}; to allow listening without a login, run radioctl edit-mount \
             MOUNT --clear require-account --clear auth-url"
        ));
    }

    /// Marks a role as imported, and applies its time limit. If several roles have a limit, the shortest applies.
    fn use_role(&mut self, role: Element<'a>) {
        protection::mark_used(role);
        let element = roles::acl(role);
        if let Some(text) = element.attribute("connection-duration") {
            element.mark_used(&["connection-duration"]);
            if !["*", "unlimited"].contains(&text) {
                self.limit_listening_time(Value { text, element });
            }
        }
    }

    fn password_file(&mut self, role: Element<'a>, disk: &mut Disk<'a>, notes: &mut Vec<String>) {
        // The mount is created with this setting, so it is closed even while it has no accounts.
        self.mount.settings.require_account = Some(true);
        let name = take_option(role, "filename").ok_or_else(|| format!("line {} names no htpasswd file", role.line()));
        match name.and_then(|name| disk.password_file(name.text, notes)) {
            Ok(file) => {
                if file.unusable_lines > 0 {
                    let (lines, path) = (file.unusable_lines, file.path.display());
                    self.must_change(&format!(
                        "{path} has unusable lines ({lines}); add those listeners again with radioctl listener add"
                    ));
                } else if file.hashes.is_empty() {
                    self.note(&format!(
                        "{} lists no listeners; add them with radioctl listener add",
                        file.path.display()
                    ));
                }
                self.mount.password_files.push(file);
            }
            Err(reason) => self.must_change(&format!(
                "its listeners are rejected until you import their accounts: {reason}, and import again"
            )),
        }
    }

    fn descriptions(&mut self) {
        type Field = fn(&mut MountSettings) -> &mut Option<String>;
        let texts: [(&str, Field); 4] = [
            ("stream-name", |it| &mut it.title),
            ("stream-description", |it| &mut it.description),
            ("stream-url", |it| &mut it.url),
            ("genre", |it| &mut it.genre),
        ];
        for (element, field) in texts {
            if let Some(value) = self.given(element) {
                self.set(value, |it| *field(it) = Some(value.text.split_whitespace().collect::<Vec<_>>().join(" ")));
            }
        }
        if let Some(value) = self.given("charset") {
            let unknown = || "it is not a charset that browsers support, such as windows-1251".to_owned();
            let charset = Encoding::for_label_no_replacement(value.text.as_bytes()).ok_or_else(unknown);
            self.mount.settings.charset = self.or_note(value, charset).map(|charset| charset.name().into());
        }
        // Skip the value -1, with which Icecast defers to the default mount and then to the encoder.
        let public = self.layers.iter().filter_map(|mount| take(*mount, "public")).find(|value| value.text != "-1");
        let is_unlisted = self.is_on("no-yp");
        self.mount.settings.public = Some(public.is_some_and(|value| is_true(value.text)) && !is_unlisted);
        self.mount.settings.hidden = self.is_on("hidden").then_some(true);
    }

    fn limits(&mut self) {
        let limit = self.layers.iter().filter_map(|mount| take(*mount, "max-listeners")).find(|it| it.text != "-1");
        if let Some(value) = limit {
            self.mount.settings.max_listeners = self.number(value);
        }
        let mut durations = self.layers.iter().filter_map(|mount| take(*mount, "max-listener-duration"));
        if let Some(value) = durations.find(|it| it.text != "0") {
            self.limit_listening_time(value);
        }
    }

    fn limit_listening_time(&mut self, value: Value<'_>) {
        let Some(ms) = self.number(value).map(|seconds| seconds.saturating_mul(1_000)) else { return };
        self.set(value, |it| it.max_listen_time_ms = Some(it.max_listen_time_ms.map_or(ms, |other| other.min(ms))));
    }

    /// Parses a limit. Returns `None` for 0.
    fn number(&mut self, value: Value<'_>) -> Option<u32> {
        let number = value.text.parse().map_err(|_| "it is not a whole number such as 3600".to_owned());
        self.or_note(value, number).filter(|number| *number > 0)
    }

    /// Converts `<fallback-mount>`. Icecast plays the named mount if that mount has a source, and otherwise the file of
    /// the same name in the web root.
    fn fallback(&mut self, config: &Config<'a>, disk: &mut Disk<'a>) {
        if config.is_only_a_fallback(&self.mount.name) {
            let missing = disk.web_path(&self.mount.name);
            self.note(&format!(
                "this mount appears only as a fallback; if it is a file, copy it to {} before you import, or upload it with radioctl put-file",
                missing.display()
            ));
        }
        let Some(value) = self.given("fallback-mount") else { return };
        let (other, file) = (path(value.text), disk.web_path(value.text));
        if other != self.mount.name && config.names.contains(&other) {
            self.mount.settings.fallback = vec![other];
        }
        if disk::may_exist(&file) {
            self.mount.fallback_file = self.or_note(value, disk::audio_file(file));
        }
    }
}

/// Removes the fallbacks that lead to mounts which are not in `available`.
pub(super) fn drop_missing_fallbacks(mounts: &mut [PlannedMount], available: &BTreeSet<String>) {
    for PlannedMount { name, settings, remarks, .. } in mounts {
        for other in settings.fallback.extract_if(.., |other| !available.contains(other)) {
            remarks.notes.push(format!("{name}: the fallback is not imported, because the mount {other} is left out."));
        }
    }
}
