//! Converts the whole file to a [`Plan`]. It reads the files that `icecast.xml` names, but contacts no node.

use std::{collections::BTreeSet, path::Path};

use autoradio_machine::BanTarget;
use autoradio_proto::admin::APPLY_BYTES_MAX;
use autoradio_text::size;
use prost::Message;

use super::{
    Remarks,
    alias::{self, Alias},
    config::{Config, WILDCARDS, path},
    disk::Disk,
    document, dropped,
    mount::{self, PlannedMount},
    server,
};
use crate::apply::mounts_file;

/// The mounts and cluster settings that `icecast.xml` translates to.
#[derive(Debug, Default)]
pub(super) struct Plan {
    pub(super) mounts: Vec<PlannedMount>,
    /// The mounts that cannot be imported.
    pub(super) left_out: Vec<String>,
    pub(super) http_ports: BTreeSet<u16>,
    pub(super) directory: Option<String>,
    pub(super) bans: BTreeSet<BanTarget>,
    pub(super) aliases: Vec<Alias>,
    pub(super) remarks: Remarks,
    /// One note for each kind of XML element or attribute that the import ignored.
    pub(super) dropped: Vec<String>,
    pub(super) next_step: String,
}

impl Plan {
    /// Builds the import plan. It covers the mounts that the file mentions, plus those in `more`, minus those in
    /// `except`. `folder` is the folder that contains `icecast.xml`.
    pub(super) fn read(bytes: &[u8], folder: &Path, more: &[String], except: &[String]) -> Result<Self, String> {
        let document = document::read(bytes)?;
        let root = document.root_element();
        if !root.has_tag_name("icecast") {
            let line = root.line();
            return Err(format!(
                "line {line}: the file is not an Icecast configuration: its root element must be <icecast>"
            ));
        }
        root.mark_used(&[]);
        let (mut plan, mut disk) =
            (Self { next_step: server::next_step(root), ..Self::default() }, Disk::new(root, folder));
        let config = Config::new(root, more, &mut disk, &mut plan.remarks)?;
        mounts_file::check_count(config.names.len())?;
        plan.add_mounts(&config, &mut disk, server::unsupported_restriction(root).as_deref(), except)?;
        plan.directory = server::directory(root, &mut plan.remarks);
        plan.bans = server::bans(root, &disk, &mut plan.remarks);
        plan.http_ports = config.sockets.http_ports;
        plan.aliases = alias::read(root);
        if plan.directory.is_some() {
            plan.remarks.notes.push("The directory lists only mounts with <public>1</public>, and only if the cluster has a domain. An encoder cannot make its mount public; use radioctl edit-mount MOUNT --public.".into());
        }
        if config.names.iter().all(|name| name.contains(WILDCARDS)) {
            plan.remarks.must_change.push("The file lists no mounts, so the nodes reject every encoder. Import again, and name each mount with --mount.".into());
        } else if more.is_empty() {
            plan.remarks.notes.push("Icecast also accepts sources on mounts that are not in its configuration. To import such a mount, name it with --mount.".into());
        }
        plan.dropped = dropped::notes(root);
        Ok(plan)
    }

    fn add_mounts<'a>(
        &mut self,
        config: &Config<'a>,
        disk: &mut Disk<'a>,
        restriction: Option<&str>,
        except: &[String],
    ) -> Result<(), String> {
        let (except, mut bytes): (BTreeSet<_>, _) = (except.iter().map(|name| path(name)).collect(), 0);
        for name in &config.names {
            let converted = match restriction {
                _ if except.contains(name) => {
                    config.mark_reported(name);
                    self.remarks.notes.push(format!("{name} is skipped because of --except."));
                    continue;
                }
                _ if name.contains(WILDCARDS) => {
                    let advice = "add each matching mount with --mount";
                    self.remarks.notes.push(format!("{name} is left out: the name is a wildcard pattern; {advice}."));
                    continue;
                }
                Some(reason) => Err(reason.to_owned()),
                None => mount::convert(config, disk, name, &mut self.remarks.notes),
            };
            match converted {
                Ok(mount) => {
                    // Defaults are copied into every mount, so the result can be far larger than the file.
                    let texts = [&mount.name, &mount.username, &mount.password].into_iter().chain(&mount.remarks.notes);
                    let texts =
                        texts.chain(&mount.remarks.must_change).chain(mount.logins.iter().flat_map(|(a, b)| [a, b]));
                    bytes += mount.settings.encoded_len() + texts.map(String::len).sum::<usize>();
                    self.mounts.push(mount);
                }
                Err(reason) => {
                    bytes += reason.len();
                    config.mark_reported(name);
                    self.leave_out(name, config.line(name), &reason);
                }
            }
            if bytes > APPLY_BYTES_MAX {
                let limit = size::show(APPLY_BYTES_MAX as u64);
                return Err(format!("the mounts' settings exceed the limit of {limit}; split the file"));
            }
        }
        Ok(())
    }

    /// Records that a mount is not imported. The caller removes it from `mounts`.
    pub(super) fn leave_out(&mut self, name: &str, line: Option<usize>, reason: &str) {
        let place = line.map(|line| format!("line {line}: ")).unwrap_or_default();
        self.remarks.notes.push(format!("{place}{name} is left out: {reason}."));
        self.remarks.must_change.push(format!(
            "{name}: this mount is not imported, so its encoder and its listeners must use another mount."
        ));
        self.left_out.push(name.into());
    }
}
