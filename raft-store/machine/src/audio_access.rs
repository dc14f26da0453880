//! The one decision on who may get a mount's audio (invariant 12).
//!
//! Every way of hearing, copying, storing, linking or downloading audio calls [`Catalog::permit_audio`]. Access that
//! lasts calls it again while it lasts. The test module `http_api::audio_access` of the daemon crosses every way with every kind of caller.

use std::sync::Arc;

use crate::{
    Access, CallerIdentity, Catalog, Command, Fallback, Machine, Mount, MountName, Refusal, UniqueId,
    schema::{self, KeyKind},
};

/// The audio that a caller wants.
#[derive(Clone, Copy, Debug)]
pub enum Audio<'a> {
    /// What the mount plays now.
    Live(&'a MountName),
    /// Audio that was recorded under this name, by the current mount or by an earlier one.
    Recorded(&'a MountName, &'a [Recording]),
}

/// The origin of recorded audio.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Recording {
    /// The mount that played the audio.
    pub mount_id: UniqueId,
    /// When the audio starts, in milliseconds since 1970.
    pub start_ms: u64,
}

/// A caller who wants audio.
#[derive(Clone, Copy)]
pub enum AudioCaller<'a> {
    /// Somebody to whom no listener rule can be applied, such as a listener of the local Icecast.
    Anyone,
    /// A listener. The function returns whether they satisfy the rules of the mount with this index in
    /// [`Catalog::ruling_mounts`].
    Listener(&'a dyn Fn(usize) -> bool),
    /// A mount that plays the audio as its fallback, to its own listeners.
    Fallback(&'a MountName),
    /// A user, a login or a control panel.
    Account(&'a Machine, &'a CallerIdentity),
    /// A DJ of the mount who wants a show.
    Dj {
        /// The name with which the DJ has logged in.
        name: &'a str,
        /// The id of the DJ who sent the show.
        show: UniqueId,
    },
}

/// Why a caller may not get audio.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum AudioRefusal {
    /// The mount does not exist.
    #[error("there is no mount {0}; only an owner can get the recordings of a deleted mount")]
    NoMount(MountName),
    /// The audio comes from a mount that is gone, so its rules cannot be checked.
    #[error("the mount is closed, because its source {0} does not exist; create that mount, or set another source")]
    SourceDeleted(MountName),
    /// The caller does not satisfy the rules of this mount.
    #[error(
        "{0} has listener rules, so its audio requires permission for that mount; log in as its operator or an owner"
    )]
    Protected(MountName),
    /// The recording belongs to an earlier mount or another DJ.
    #[error("the recording belongs to another mount or DJ; an owner can download or reassign it")]
    NotOwn,
    /// The caller does not operate the mount.
    #[error("only an owner or an operator of {0} can download its recordings")]
    NotOperator(MountName),
}

impl AudioRefusal {
    /// The refusal of a request that concerns `mount`.
    #[must_use]
    pub fn on(&self, mount: &MountName) -> Refusal {
        Refusal::MountRight { mount: mount.to_string(), reason: self.to_string() }
    }
}

impl Catalog {
    /// Decides whether `caller` may get `audio`.
    ///
    /// The caller must satisfy the mount and every mount from which it is transcoded. A fallback is checked where its
    /// audio enters the mount, with that mount as the caller. A variant is a mount of its own, and is checked as such.
    ///
    /// # Errors
    /// [`AudioRefusal`].
    pub fn permit_audio(&self, caller: AudioCaller<'_>, audio: Audio<'_>) -> Result<(), AudioRefusal> {
        if matches!(caller, AudioCaller::Account(machine, who) if machine.is_owner(who)) {
            return Ok(());
        }
        let (Audio::Live(name) | Audio::Recorded(name, _)) = audio;
        let ruling = self.ruling_mounts(name);
        if ruling.is_empty() {
            return Err(AudioRefusal::NoMount(name.clone()));
        }
        if matches!(audio, Audio::Recorded(_, recordings) if !recordings.iter().all(|it| self.owns(name, *it))) {
            return Err(AudioRefusal::NotOwn);
        }
        match (caller, audio) {
            // A show is the DJ's own audio, so no listener rule applies to it.
            (AudioCaller::Dj { name: dj, show }, Audio::Recorded(..)) => {
                return self.is_show_of(name, dj, show).then_some(()).ok_or(AudioRefusal::NotOwn);
            }
            (AudioCaller::Account(machine, who), Audio::Recorded(..)) if !machine.is_operator(who, name) => {
                return Err(AudioRefusal::NotOperator(name.clone()));
            }
            _ => {}
        }
        if let Some(source) = self.missing_source(&ruling) {
            return Err(AudioRefusal::SourceDeleted(source.clone()));
        }
        let satisfies = |index: usize, protected: &MountName| match caller {
            AudioCaller::Anyone | AudioCaller::Dj { .. } => false,
            AudioCaller::Listener(satisfies) => satisfies(index),
            AudioCaller::Fallback(player) => {
                self.identity(player).is_none_or(|it| it.is_granted(name, protected))
                    || self.ruling_mounts(player).iter().any(|(inherited, _)| *inherited == protected)
            }
            AudioCaller::Account(machine, who) => {
                machine.may_pass_on(who, protected.as_str()) || machine.is_operator(who, protected)
            }
        };
        let mut protected = ruling.iter().enumerate().filter(|(_, (_, mount))| mount.has_listener_rules());
        match protected.find(|(index, (name, _))| !satisfies(*index, name)) {
            Some((_, (name, _))) => Err(AudioRefusal::Protected((*name).clone())),
            None => Ok(()),
        }
    }

    /// Whether a recording belongs to the mount that has this name now.
    #[must_use]
    pub fn owns(&self, name: &MountName, recording: Recording) -> bool {
        match self.identity(name) {
            Some(identity) => identity.owns_recording(recording.mount_id, recording.start_ms),
            None => self.mounts.contains_key(name) && recording.mount_id.is_none(),
        }
    }

    /// Whether a mount is closed and hidden, because it inherited rules from a mount that is gone.
    #[must_use]
    pub fn is_closed(&self, name: &MountName) -> bool {
        self.missing_source(&self.ruling_mounts(name)).is_some()
    }

    /// The missing source at the end of a chain, unless it is known to have had no rules.
    fn missing_source<'a>(&self, ruling: &[(&'a MountName, &'a Arc<Mount>)]) -> Option<&'a MountName> {
        let (name, mount) = *ruling.last()?;
        let source = mount.transcode.as_ref().map(|transcode| &transcode.source)?;
        let is_known = self.mounts.contains_key(source) || self.identity(name).is_some_and(|it| it.was_source_open());
        (!is_known).then_some(source)
    }
}

impl Machine {
    fn is_operator(&self, who: &CallerIdentity, mount: &MountName) -> bool {
        !matches!(who, CallerIdentity::Panel { .. }) && self.permit(who, Access::Write(&mount.key(), b"")).is_ok()
    }

    /// Checks that `who` may get the audio that a command makes a mount play, transcode or record. The check runs
    /// before the command is proposed. It may become stricter, so `apply` must not repeat it.
    ///
    /// # Errors
    /// [`Refusal::MountRight`].
    pub fn permit_audio_changes(&self, who: &CallerIdentity, command: &Command) -> Result<(), Refusal> {
        command.each_put(&mut |put| {
            let Ok(KeyKind::Mount(name)) = schema::kind(&put.key) else { return Ok(()) };
            let Ok(after) = Mount::from_json(&put.value) else { return Ok(()) };
            let before = self.catalog.mounts.get(&name).cloned().unwrap_or_default();
            let known: Vec<_> = used_audio(&name, &before).collect();
            let added = used_audio(&name, &after).filter(|used| !known.contains(used));
            for (_, other) in added.filter(|(_, other)| self.catalog.mounts.contains_key(*other)) {
                let permitted = self.catalog.permit_audio(AudioCaller::Account(self, who), Audio::Live(other));
                permitted.map_err(|refusal| refusal.on(&name))?;
            }
            Ok(())
        })
    }
}

/// The mounts whose audio a mount copies or stores, each with the setting that causes it.
fn used_audio<'a>(name: &'a MountName, mount: &'a Mount) -> impl Iterator<Item = (&'static str, &'a MountName)> {
    let fallbacks = mount.fallback.iter().filter_map(|fallback| match fallback {
        Fallback::Mount(other) => Some(("fallback", other)),
        Fallback::File(_) | Fallback::Silence => None,
    });
    fallbacks
        .chain(mount.transcode.as_ref().map(|transcode| ("transcode", &transcode.source)))
        .chain(mount.record_s.map(|_| ("record", name)))
        .chain(mount.rewind_s.map(|_| ("rewind", name)))
}
