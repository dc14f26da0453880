//! The one decision on who may get a mount's audio (invariant 12).
//!
//! Every way of hearing, copying, storing, linking or downloading audio calls [`Catalog::permit_audio`]. Access that
//! lasts calls it again while it lasts. The test module `http_api::audio_access` of the daemon crosses every way with every kind of caller.

use std::{collections::BTreeSet, sync::Arc};

use crate::{
    Access, CallerIdentity, Catalog, Command, FileName, Machine, Mount, MountName, Refusal, UniqueId,
    mount_rights::ListenerRules,
    schema::{self, KeyKind},
};

/// The audio that a caller wants.
#[derive(Clone, Copy, Debug)]
pub enum Audio<'a> {
    /// What the mount plays now.
    Live(&'a MountName),
    /// Audio that was recorded under this name, by the current mount or by an earlier one.
    Recorded(&'a MountName, &'a [Recording]),
    /// Only the audio that the mount takes from its fallbacks. Whoever admits listeners to the mount gives it away.
    Fallbacks(&'a MountName),
    /// Only the audio that the mount took from fallbacks that it no longer has.
    PastFallbacks(&'a MountName),
}

/// The origin of recorded audio.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Recording {
    /// The mount that played the audio.
    pub mount_id: UniqueId,
    /// When the audio starts, in milliseconds since 1970.
    pub start_ms: u64,
    /// Whether the mount played a fallback.
    pub is_fallback: bool,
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
    /// The audio may come from a protected fallback that this mount no longer has.
    #[error(
        "{0} may hold audio from an earlier fallback with listener rules; log in as an owner or an operator of all mounts"
    )]
    PastFallback(MountName),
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
    /// The caller must satisfy the mount and every mount from which it is transcoded. Anybody but a listener must also
    /// satisfy the mounts that its fallbacks lead to. Listeners need not, because a fallback is checked where its audio
    /// enters the mount, with that mount as the caller. A variant is a mount of its own, and is checked as such.
    pub fn permit_audio(&self, caller: AudioCaller<'_>, audio: Audio<'_>) -> Result<(), AudioRefusal> {
        if matches!(caller, AudioCaller::Account(machine, who) if machine.is_owner(who)) {
            return Ok(());
        }
        let (Audio::Live(name) | Audio::Recorded(name, _) | Audio::Fallbacks(name) | Audio::PastFallbacks(name)) =
            audio;
        let ruling = self.ruling_mounts(name);
        if ruling.is_empty() {
            return Err(AudioRefusal::NoMount(name.clone()));
        }
        let needs_mount = match audio {
            Audio::Live(_) => true,
            Audio::Recorded(_, recordings) => {
                self.check_holder(caller, name, recordings)?;
                // A show is the DJ's own audio, so the mount's listener rules do not apply to it.
                !matches!(caller, AudioCaller::Dj { .. })
            }
            Audio::Fallbacks(_) | Audio::PastFallbacks(_) => false,
        };
        if needs_mount {
            self.missing_source(&ruling).map_or(Ok(()), |source| Err(AudioRefusal::SourceDeleted(source.clone())))?;
            for (index, (protected, _)) in ruling.iter().enumerate().filter(|(_, (_, it))| it.has_listener_rules()) {
                self.check_rules(caller, name, protected, index)?;
            }
        }
        let (player, with_current, with_past) = match (caller, audio) {
            (AudioCaller::Anyone | AudioCaller::Listener(_), _) => return Ok(()),
            (_, Audio::Live(_) | Audio::Fallbacks(_)) => (Some(name), true, false),
            (_, Audio::PastFallbacks(_)) => (Some(name), false, true),
            (_, Audio::Recorded(_, recordings)) if recordings.iter().any(|it| it.is_fallback) => {
                (Some(name), true, true)
            }
            (AudioCaller::Dj { .. }, _) => return Ok(()),
            // A recording does not show when the mount's source played a fallback.
            _ => (ruling.get(1).map(|(source, _)| *source), true, true),
        };
        for (other, mount) in player.into_iter().flat_map(|player| self.behind_rules(player)) {
            if with_current && mount.has_listener_rules() && ruling.iter().all(|(own, _)| *own != other) {
                self.check_rules(caller, name, other, usize::MAX)?;
            }
            let is_exempt = || matches!(caller, AudioCaller::Account(machine, who) if machine.operates_all_mounts(who));
            if with_past && self.identity(other).is_some_and(|it| it.had_protected_fallback) && !is_exempt() {
                return Err(AudioRefusal::PastFallback(other.clone()));
            }
        }
        Ok(())
    }

    /// Checks that recordings belong to the mount, and that a user or a DJ is entitled to the mount's recordings.
    fn check_holder(
        &self,
        caller: AudioCaller<'_>,
        name: &MountName,
        recordings: &[Recording],
    ) -> Result<(), AudioRefusal> {
        match caller {
            _ if !recordings.iter().all(|it| self.owns(name, *it)) => Err(AudioRefusal::NotOwn),
            AudioCaller::Dj { name: dj, show } if !self.is_show_of(name, dj, show) => Err(AudioRefusal::NotOwn),
            AudioCaller::Account(machine, who) if !machine.is_operator(who, name) => {
                Err(AudioRefusal::NotOperator(name.clone()))
            }
            _ => Ok(()),
        }
    }

    /// Checks that a caller who wants the audio of `name` satisfies `protected`, from which that audio may come.
    fn check_rules(
        &self,
        caller: AudioCaller<'_>,
        name: &MountName,
        protected: &MountName,
        index: usize,
    ) -> Result<(), AudioRefusal> {
        let is_satisfied = match caller {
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
        if is_satisfied { Ok(()) } else { Err(AudioRefusal::Protected(protected.clone())) }
    }

    /// The mounts whose audio can reach `start` through sources and fallbacks without becoming public on the way.
    fn behind_rules<'a>(&'a self, start: &'a MountName) -> Vec<(&'a MountName, &'a Arc<Mount>)> {
        let (mut found, mut seen, mut open) = (Vec::new(), BTreeSet::new(), vec![start]);
        while let Some(next) = open.pop() {
            let ruling = self.ruling_mounts(next);
            if ruling.iter().any(|(_, mount)| mount.has_listener_rules()) {
                for (name, mount) in ruling.into_iter().filter(|(name, _)| seen.insert(*name)) {
                    open.extend(mount.fallback_mounts());
                    found.push((name, mount));
                }
            }
        }
        found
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

    /// Checks the files that a change adds to a mount. A file belongs to the mounts that use it, and is free if there
    /// is none.
    fn permit_files(
        &self,
        who: &CallerIdentity,
        name: &MountName,
        before: &Mount,
        after: &Mount,
    ) -> Result<(), Refusal> {
        let known: BTreeSet<_> = used_files(before).collect();
        let is_foreign = |file: &FileName| {
            let mut users =
                self.catalog.mounts.iter().filter(|(_, it)| used_files(it).any(|used| used == *file)).peekable();
            users.peek().is_some() && !users.any(|(user, _)| self.may_pass_on(who, user.as_str()))
        };
        let mut added = used_files(after).filter(|file| !known.contains(file) && !self.operates_all_mounts(who));
        let Some(file) = added.find(is_foreign) else { return Ok(()) };
        let reason =
            format!("the file {file} belongs to another mount; choose another file, or ask an owner to set it");
        Err(Refusal::MountRight { mount: name.to_string(), reason })
    }

    /// Checks that `who` may get the audio that a command makes a mount play, transcode, record or serve to more
    /// listeners, and the files that it makes a mount use. The check runs before the command is proposed. It may become
    /// stricter, so `apply` must not repeat it.
    ///
    /// # Errors
    /// [`Refusal::MountRight`].
    pub fn permit_audio_changes(&self, who: &CallerIdentity, command: &Command) -> Result<(), Refusal> {
        let permit = |changed: &MountName, audio: Audio<'_>| match self
            .catalog
            .permit_audio(AudioCaller::Account(self, who), audio)
        {
            Ok(()) | Err(AudioRefusal::NoMount(_)) => Ok(()),
            Err(refusal) => Err(refusal.on(changed)),
        };
        if let Command::List(write) = command {
            return write.opened_mount().map_or(Ok(()), |mount| permit(mount, Audio::Fallbacks(mount)));
        }
        command.each_put(&mut |put| {
            let Ok(KeyKind::Mount(name)) = schema::kind(&put.key) else { return Ok(()) };
            let Ok(after) = Mount::from_json(&put.value) else { return Ok(()) };
            let rules = |json: &[u8]| serde_json::from_slice::<ListenerRules>(json).ok();
            if self.store.get(&put.key).is_some_and(|stored| rules(stored.value) != rules(&put.value)) {
                permit(&name, Audio::PastFallbacks(&name))?;
            }
            let before = self.catalog.mounts.get(&name).cloned().unwrap_or_default();
            // An item from the bin gets back the files that it had, also those that it shared with other mounts.
            if !matches!(command.inner(), Command::Bin(_)) {
                self.permit_files(who, &name, &before, &after)?;
            }
            let known: Vec<_> = used_audio(&name, &before).collect();
            let mut added = used_audio(&name, &after).filter(|used| !known.contains(used));
            added.try_for_each(|(_, other)| permit(&name, Audio::Live(other)))
        })
    }
}

/// A mount's fallback files, its intro and its pictures.
fn used_files(mount: &Mount) -> impl Iterator<Item = FileName> {
    mount.all_files().cloned().chain(mount.cover_files())
}

/// The mounts whose audio a mount copies or stores, each with the setting that causes it.
fn used_audio<'a>(name: &'a MountName, mount: &'a Mount) -> impl Iterator<Item = (&'static str, &'a MountName)> {
    mount
        .fallback_mounts()
        .map(|other| ("fallback", other))
        .chain(mount.transcode.as_ref().map(|transcode| ("transcode", &transcode.source)))
        .chain(mount.record_s.map(|_| ("record", name)))
        .chain(mount.rewind_s.map(|_| ("rewind", name)))
}
