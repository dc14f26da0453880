//! The rights that are needed to change a mount, in addition to write access to the mount itself.
//!
//! Every interface changes a mount by writing the mount's key, so these rights are checked only here (invariant 12). A
//! right is needed only for the settings that a change adds. An operator can therefore edit a mount to which an owner
//! has added privileged settings.
//!
//! From feature level 3 on, `apply` repeats the check, so that a write cannot restore a setting that an owner has just
//! removed. The set of fields read here is therefore frozen, and adding a field needs a new feature level.

mod fifth_level;
mod panel;
mod shows;

pub(crate) use fifth_level::ListenerRules;
use serde::{Deserialize, de::DeserializeOwned};

use crate::{
    Access, AuthRefusal, CallerIdentity, Command, Level, MOUNTS_PREFIX, Machine, MountName, PutRequest, Refusal,
    schema::{self, KeyKind},
};

/// A right that a change of a mount needs in addition to write access to that mount.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Right {
    /// The right to let a relay fetch from private addresses. Only owners have this right.
    PrivateAddresses,
    /// The right to set a SHOUTcast stream id, which is unique in the cluster. Requires write access to all mounts.
    StreamId,
    /// The right to set a shortcode, which is unique in the cluster. Requires write access to all mounts.
    Shortcode,
    /// The right to create a mount at a path that SHOUTcast players use to reach other mounts. Requires write access to
    /// all mounts.
    SharedPath,
    /// The right to make another mount play or list the named mount. Requires read access to the named mount.
    UseMount(String),
    /// The right to play the audio of the named mount, which has listener rules, to the listeners of another mount.
    /// Requires read access to the named mount, or its password.
    PassOnAudio(String),
    /// The right to make a change that causes the cluster to create the named mount. Requires write access to that
    /// mount.
    CreateMount(String),
    /// The right to have the nodes connect to an auth URL, which may be a private address. Only owners have this right.
    AuthUrl,
    /// The right to open ports for SHOUTcast sources on every node. Only owners have this right.
    SourcePort,
    /// The right to set a fallback chain that reaches too many mounts for all their listener rules to be checked.
    /// Requires write access to all mounts.
    ManyFallbacks,
}

impl Right {
    /// The refusal for a change of `mount` by a caller who lacks this right.
    #[must_use]
    pub fn denied(&self, mount: &MountName) -> Refusal {
        let reason = match self {
            Self::PrivateAddresses => "only an owner may let a relay fetch from private addresses".to_owned(),
            Self::StreamId => "only an owner or an operator of all mounts may set a stream id (sid)".to_owned(),
            Self::Shortcode => "only an owner or an operator of all mounts may set a shortcode".to_owned(),
            Self::SharedPath => {
                "SHOUTcast players use this path for other mounts; only an owner or an operator of all mounts may use it"
                    .to_owned()
            }
            Self::UseMount(other) | Self::PassOnAudio(other) => format!("using {other} requires read permission for that mount; log in as its operator or an owner"),
            Self::AuthUrl => "only an owner may set an auth URL, because the nodes connect to it".to_owned(),
            Self::SourcePort => "only an owner may turn on SHOUTcast sources or change their port, because every node opens that port".to_owned(),
            Self::ManyFallbacks => "the fallbacks lead to too many other mounts; only an owner or an operator of all mounts may set them".to_owned(),
            Self::CreateMount(other) => {
                format!("HLS in AAC creates the mount {other}, so it requires write permission for that mount")
            }
        };
        Refusal::MountRight { mount: mount.to_string(), reason }
    }
}

/// The settings of a mount that have effects outside that mount.
#[derive(Default, Deserialize)]
#[serde(default)]
struct GuardedSettings {
    relay: Option<GuardedRelay>,
    sid: Option<u32>,
    shortcode: Option<String>,
    hls_aac: bool,
    fallback: Vec<String>,
    variants: Vec<String>,
    transcode: Option<GuardedTranscode>,
}

/// The relay settings that require a permission to change. The fields are in the same order as in [`crate::Relay`],
/// because serde also accepts a JSON array for a struct.
#[derive(Default, Deserialize)]
#[serde(default)]
struct GuardedRelay {
    urls: Vec<String>,
    #[serde(rename = "on_demand")]
    _on_demand: bool,
    allow_private: bool,
}

#[derive(Deserialize, PartialEq)]
struct GuardedTranscode {
    source: String,
}

impl GuardedSettings {
    fn private_urls(&self) -> &[String] {
        self.relay.as_ref().filter(|relay| relay.allow_private).map_or(&[], |relay| &relay.urls)
    }

    /// The rights needed to change `before` into `self`.
    fn rights_added_to(&self, before: &Self, mount: &MountName) -> Vec<Right> {
        let mut rights = Vec::new();
        if self.private_urls().iter().any(|url| !before.private_urls().contains(url)) {
            rights.push(Right::PrivateAddresses);
        }
        if self.shortcode.is_some() && self.shortcode != before.shortcode {
            rights.push(Right::Shortcode);
        }
        if self.sid.is_some() && self.sid != before.sid {
            rights.push(Right::StreamId);
        }
        if self.hls_aac && !before.hls_aac {
            rights.push(Right::CreateMount(format!("{mount}.aac")));
        }
        let fallbacks = self.fallback.iter().filter(|it| it.starts_with('/') && !before.fallback.contains(it));
        let variants = self.variants.iter().filter(|it| !before.variants.contains(it));
        let source = self.transcode.iter().filter(|_| self.transcode != before.transcode).map(|made| &made.source);
        let others = fallbacks.chain(variants).chain(source).filter(|other| *other != mount.as_str());
        rights.extend(others.cloned().map(Right::UseMount));
        rights
    }
}

/// Whether a mount at this path would shadow one of SHOUTcast's URLs. `/listen` is included because the playlist of
/// such a mount would be `/listen.pls`.
fn is_shared_path(path: &str) -> bool {
    ["/stats", "/7.html", "/currentsong", "/listen"].contains(&path)
        || path.starts_with("/;")
        || path.strip_prefix("/stream/").and_then(|id| id.split(';').next()).is_some_and(|id| id.parse::<u32>().is_ok())
}

impl Machine {
    /// Calls `permit` for each right that the command's changes of mounts need, on either branch of a transaction.
    /// Fails with `Invalid` for a value from which the rights cannot be determined.
    fn each_mount_right(
        &self,
        command: &Command,
        mut permit: impl FnMut(&MountName, &Right) -> Result<(), Refusal>,
    ) -> Result<(), Refusal> {
        command.each_put(&mut |put| {
            let Ok(KeyKind::Mount(mount)) = schema::kind(&put.key) else { return Ok(()) };
            if put.ignore_value {
                return Ok(());
            }
            let (before, after) = self.before_and_after::<GuardedSettings>(put)?;
            if self.store.get(&put.key).is_none() && is_shared_path(mount.as_str()) {
                permit(&mount, &Right::SharedPath)?;
            }
            let mut rights = after.rights_added_to(&before, &mount);
            if self.level >= Level::FIFTH {
                let (before, after) = self.before_and_after(put)?;
                rights.extend(self.fifth_level_rights(&mount, &before, &after));
            }
            if self.level >= Level::EIGHTH {
                let (before, after) = self.before_and_after::<shows::GuardedShows>(put)?;
                rights.extend(after.right_added_to(&before));
            }
            rights.iter().try_for_each(|it| permit(&mount, it))
        })
    }

    /// Parses the stored mount and the mount that `put` writes. A missing or unreadable stored mount yields the default
    /// settings.
    fn before_and_after<T: Default + DeserializeOwned>(&self, put: &PutRequest) -> Result<(T, T), Refusal> {
        let after = serde_json::from_slice(&put.value)
            .map_err(|error| schema::invalid(&put.key, format!("is not a mount's JSON: {error}")))?;
        let before = self.store.get(&put.key).and_then(|pair| serde_json::from_slice(pair.value).ok());
        Ok((before.unwrap_or_default(), after))
    }

    /// Checks that `who` has the rights for all changes of mounts in a command.
    ///
    /// # Errors
    /// [`Refusal::MountRight`]; `Invalid` for a value from which the rights cannot be determined.
    pub fn permit_mount_changes(&self, who: &CallerIdentity, command: &Command) -> Result<(), Refusal> {
        if self.is_owner(who) {
            return Ok(());
        }
        self.each_mount_right(command, |mount, right| self.permit_right(who, mount, right))
    }

    /// Whether the caller may do everything.
    #[must_use]
    pub fn is_owner(&self, who: &CallerIdentity) -> bool {
        !matches!(who, CallerIdentity::Panel { .. }) && self.permit(who, Access::Root).is_ok()
    }

    pub(crate) fn operates_all_mounts(&self, who: &CallerIdentity) -> bool {
        self.check_right(who, &Right::ManyFallbacks).is_ok()
    }

    /// Whether `who` has [`Right::PassOnAudio`].
    pub(crate) fn may_pass_on(&self, who: &CallerIdentity, protected: &str) -> bool {
        self.check_right(who, &Right::PassOnAudio(protected.to_owned())).is_ok()
    }

    /// Checks that `who` may use one right for `mount`.
    ///
    /// # Errors
    /// [`Refusal::MountRight`]; an [`AuthRefusal`] if the caller is not logged in.
    pub fn permit_right(&self, who: &CallerIdentity, mount: &MountName, right: &Right) -> Result<(), Refusal> {
        self.check_right(who, right).map_err(|refusal| match refusal {
            Refusal::Auth(AuthRefusal::Denied) => right.denied(mount),
            other => other,
        })
    }

    fn check_right(&self, who: &CallerIdentity, right: &Right) -> Result<(), Refusal> {
        if let CallerIdentity::Panel { mount, .. } = who {
            return self.has_panel_right(mount, right).then_some(()).ok_or(AuthRefusal::Denied.into());
        }
        let key = |path: &str| format!("{MOUNTS_PREFIX}{path}").into_bytes();
        match right {
            Right::PrivateAddresses | Right::AuthUrl | Right::SourcePort => self.permit(who, Access::Root),
            // `0` is the byte after `/`, so this range covers all mounts.
            Right::StreamId | Right::Shortcode | Right::SharedPath | Right::ManyFallbacks => {
                self.permit(who, Access::Write(&key("/"), &key("0")))
            }
            Right::UseMount(other) | Right::PassOnAudio(other) => self.permit(who, Access::Read(&key(other), b"")),
            Right::CreateMount(other) => self.permit(who, Access::Write(&key(other), b"")),
        }
    }
}
