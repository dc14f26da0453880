//! Validates requests for aliases, and turns them into steps. This module does no IO.

use std::collections::BTreeSet;

use autoradio_icy::{head::first_chars, target::percent_decode};
use autoradio_machine::{
    Catalog, MountName, UniqueId,
    alias::{self, Address, Alias, Kind},
};
use autoradio_placement::{ClusterView, mounts::alias::problem, routing::extra_ports::check_alias_port};
use autoradio_proto::{
    admin::{AliasInfo, AliasSettings, EditAliasRequest, PutAliasesRequest},
    failure,
};
use autoradio_text::{InvalidValue, invalid, redact};
use tonic::Status;
use url::Url;

use crate::error::from_refusal;

/// The planned state of one address.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Step {
    pub(crate) address: Address,
    pub(crate) before: Option<Alias>,
    /// `None` deletes the alias.
    pub(crate) after: Option<Alias>,
}

impl Step {
    pub(crate) fn new(catalog: &Catalog, address: Address, after: Option<Alias>) -> Self {
        Self { before: catalog.aliases.get(&address).map(|alias| Alias::clone(alias)), address, after }
    }

    pub(crate) fn is_change(&self) -> bool {
        self.before != self.after
    }
}

/// Parses an address as people paste it: also as a whole URL with any query, with escapes, or with a slash at its end.
pub(crate) fn parse_address(text: &str) -> Result<Address, InvalidValue> {
    let parse = || {
        let text = match Url::parse(text.trim()) {
            Ok(url) if matches!(url.scheme(), "http" | "https") => {
                let port = url.port().map(|port| format!(":{port}")).unwrap_or_default();
                format!("{port}{}", url.path())
            }
            _ => text.trim().to_owned(),
        };
        let decoded = percent_decode(text.as_bytes()).and_then(|bytes| String::from_utf8(bytes).ok());
        let decoded = decoded.ok_or("a % in the path must begin an escape such as %20")?;
        decoded.strip_suffix('/').filter(|rest| !rest.is_empty()).unwrap_or(&decoded).parse::<Address>()
    };
    parse().map_err(|reason| reason.in_field("address"))
}

/// An address as it was given, for an error. A pasted URL may have a password.
pub(crate) fn shown(text: &str) -> String {
    match parse_address(text) {
        Ok(address) => address.to_string(),
        Err(_) if text.contains("://") => redact::url(first_chars(text, Address::PATH_BYTES_MAX)),
        Err(_) => first_chars(text, Address::PATH_BYTES_MAX).to_owned(),
    }
}

/// Validates one alias. An unchanged one is accepted even if its target was deleted, so that an export can be applied.
pub(crate) fn wanted(view: &ClusterView, settings: &AliasSettings) -> Result<(Address, Alias), InvalidValue> {
    let (catalog, address) = (&view.catalog, parse_address(&settings.address)?);
    let mount = MountName::parse(settings.mount.trim()).map_err(|it| it.within("the mount").in_field("mount"))?;
    let kind = if settings.kind.is_empty() { Ok(Kind::Stream) } else { settings.kind.parse::<Kind>() };
    let kind = kind.map_err(|reason| reason.in_field("kind"))?;
    let stored = catalog.aliases.get(&address).filter(|stored| stored.mount == mount);
    let show = match catalog.mounts.get(&mount).and_then(|mount| mount.find_show(&settings.show)) {
        Some(show) => Some(show.id),
        None => settings.show.parse::<UniqueId>().ok(),
    };
    let alias = Alias { mount, kind, show };
    if stored.is_some_and(|stored| **stored == alias) && show.is_some() != settings.show.is_empty() {
        return Ok((address, alias));
    }
    let name = &alias.mount;
    let mount = catalog.mounts.get(name).ok_or_else(|| invalid!("there is no mount {name}").in_field("mount"))?;
    if !settings.show.is_empty() && show.and_then(|id| mount.show(id)).is_none() {
        return Err(invalid!("{name} has no show {:?}", settings.show).in_field("show"));
    }
    alias.check(&address)?;
    if let Some(port) = address.port() {
        check_alias_port(view, port).map_err(|reason| {
            invalid!("{reason}, or leave the port out so that the alias applies on all ports").in_field("address")
        })?;
    }
    Ok((address, alias))
}

/// Checks the limits in the state after the steps.
pub(crate) fn check_limits(catalog: &Catalog, steps: &[Step]) -> Result<(), Status> {
    let mut all = catalog.aliases.clone();
    for Step { address, after, .. } in steps {
        match after {
            Some(alias) => all.insert(address.clone(), alias.clone().into()),
            None => all.remove(address),
        };
    }
    alias::check_limits(&all).map_err(|refusal| from_refusal(&refusal))
}

fn taken(address: &Address, alias: &Alias) -> Status {
    let reason = invalid!("the alias {address} already leads to {}; edit or delete that alias", alias.mount);
    failure::exists(reason.in_field("address"))
}

/// One step for each alias of the request.
pub(super) fn put(view: &ClusterView, request: &PutAliasesRequest) -> Result<Vec<Step>, Status> {
    if request.replace && request.only_new {
        return Err(failure::invalid("set only one of replace and only_new"));
    }
    let (mut steps, mut listed) = (Vec::new(), BTreeSet::new());
    for settings in &request.aliases {
        // With one alias, a form shows the reason at its field.
        let rejected = |reason: InvalidValue| {
            failure::invalid(if request.aliases.len() == 1 { reason } else { reason.within(shown(&settings.address)) })
        };
        let (address, alias) = wanted(view, settings).map_err(rejected)?;
        if !listed.insert(address.clone()) {
            return Err(rejected("it is listed twice".into()));
        }
        let mut step = Step::new(&view.catalog, address, Some(alias));
        match &step.before {
            Some(_) if request.only_new => step.after.clone_from(&step.before),
            Some(before) if step.is_change() && !request.replace => return Err(taken(&step.address, before)),
            _ => {}
        }
        steps.push(step);
    }
    check_limits(&view.catalog, &steps).map(|()| steps)
}

/// The step that deletes an existing alias.
fn deletion(catalog: &Catalog, text: &str) -> Result<Step, Status> {
    let step = Step::new(catalog, parse_address(text).map_err(failure::invalid)?, None);
    if step.is_change() { Ok(step) } else { Err(failure::not_found(format!("there is no alias {}", step.address))) }
}

pub(super) fn edit(view: &ClusterView, request: &EditAliasRequest) -> Result<Vec<Step>, Status> {
    let (old, mut settings) = (deletion(&view.catalog, &request.address)?, request.alias.clone().unwrap_or_default());
    if settings.address.is_empty() {
        settings.address = old.address.to_string();
    }
    let (address, alias) = wanted(view, &settings).map_err(failure::invalid)?;
    let new = Step::new(&view.catalog, address, Some(alias));
    match &new.before {
        _ if new.address == old.address => Ok(vec![new]),
        Some(other) => Err(taken(&new.address, other)),
        None => Ok(vec![old, new]),
    }
}

pub(super) fn delete(view: &ClusterView, addresses: &[String]) -> Result<Vec<Step>, Status> {
    let mut steps = addresses.iter().map(|text| deletion(&view.catalog, text)).collect::<Result<Vec<_>, _>>()?;
    // A transaction may name a key only once.
    steps.sort_by(|one, other| one.address.cmp(&other.address));
    steps.dedup();
    Ok(steps)
}

/// The settings from which [`wanted`] makes this alias. They name a show by its name, which also works in another cluster.
pub(crate) fn settings(catalog: &Catalog, address: &Address, alias: &Alias) -> AliasSettings {
    let show = alias.show.map(|id| {
        let show = catalog.mounts.get(&alias.mount).and_then(|mount| mount.show(id));
        show.map_or_else(|| id.to_string(), |show| show.name.clone())
    });
    let (mount, kind) = (alias.mount.to_string(), alias.kind.to_string());
    AliasSettings { address: address.to_string(), mount, kind, show: show.unwrap_or_default() }
}

pub(super) fn describe(catalog: &Catalog, address: &Address, alias: &Alias) -> AliasInfo {
    let problem = problem(catalog, address, alias).unwrap_or_default();
    let AliasSettings { address, mount, kind, show } = settings(catalog, address, alias);
    AliasInfo { address, mount, kind, show, problem }
}
