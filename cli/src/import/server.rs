//! Converts the server-wide settings other than sockets: directories and address lists.

use std::collections::BTreeSet;

use autoradio_machine::{BanTarget, Setting};

use super::{
    Remarks,
    disk::Disk,
    protection::{self, Protection},
    roles::roles,
    xml::{Element, children, take_in, take_text, text},
};

/// The URL of the first usable directory, in the form of Icecast 2.4 or 2.5.
pub(super) fn directory(root: Element<'_>, remarks: &mut Remarks) -> Option<String> {
    root.children().find_map(|element| {
        let url = match element.name() {
            "directory" => take_text(element, "yp-url")?,
            "yp-directory" => element.attribute("url").inspect(|_| element.mark_used(&["url"]))?,
            _ => return None,
        };
        Setting::Directory.parse(url).inspect_err(|error| remarks.not_imported(element, &error.to_string())).ok()
    })
}

pub(super) fn bans(root: Element<'_>, disk: &Disk<'_>, remarks: &mut Remarks) -> BTreeSet<BanTarget> {
    let Some(file) = take_in(root, "paths", "deny-ip") else { return BTreeSet::new() };
    disk.bans(file.text, &mut remarks.notes).unwrap_or_else(|reason| {
        remarks.not_imported(
            file.element,
            &format!("{reason}. The addresses in the file are not banned until you import it"),
        );
        BTreeSet::new()
    })
}

/// The reason why no mount can be imported, if the server restricts listeners in a way that autoradio cannot.
pub(super) fn unsupported_restriction(root: Element<'_>) -> Option<String> {
    let advice =
        "enforce this restriction with a firewall, then import a copy of the file with the restriction removed";
    if let Some(list) = take_in(root, "paths", "allow-ip") {
        return Some(format!("<allow-ip> in line {} admits only listed addresses; {advice}", list.element.line()));
    }
    let is_open = |socket: &Element<'_>| matches!(protection::evaluate(roles(*socket)), Ok(Protection::Open(_)));
    let socket = children(root, "listen-socket").find(|socket| !is_open(socket))?;
    Some(format!(
        "the <listen-socket> in line {} restricts which listeners may connect to its port; {advice}",
        socket.line()
    ))
}

/// The message that tells the operator what to do after the import.
pub(super) fn next_step(root: Element<'_>) -> String {
    let name = text(root, "hostname").filter(|name| *name != "localhost").unwrap_or("the server's name");
    format!("To switch over, stop Icecast and point {name} at the nodes.")
}
