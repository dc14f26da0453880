//! The types and values of records, and their text form.

use std::{
    fmt,
    net::{Ipv4Addr, Ipv6Addr},
    str::FromStr,
};

use super::{Invalid, caa, name};

/// Maximum length of a TXT or CAA value. A DKIM key of 4,096 bits takes about 750 bytes.
const TEXT_BYTES_MAX: usize = 4_096;

/// The supported record types.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// An IPv4 address.
    A,
    /// An IPv6 address.
    Aaaa,
    /// An alias.
    Cname,
    /// A mail server.
    Mx,
    /// Text.
    Txt,
    /// The location of a service.
    Srv,
    /// A rule for certificate authorities.
    Caa,
}

impl Kind {
    const ALL: [Self; 7] = [Self::A, Self::Aaaa, Self::Cname, Self::Mx, Self::Txt, Self::Srv, Self::Caa];

    fn name(self) -> &'static str {
        match self {
            Self::A => "A",
            Self::Aaaa => "AAAA",
            Self::Cname => "CNAME",
            Self::Mx => "MX",
            Self::Txt => "TXT",
            Self::Srv => "SRV",
            Self::Caa => "CAA",
        }
    }

    /// Describes the format of this type's values, for error messages.
    pub(super) fn format(self) -> &'static str {
        match self {
            Self::A => "an IPv4 address, such as 192.0.2.7",
            Self::Aaaa => "an IPv6 address, such as 2001:db8::7",
            Self::Cname => "a host name, such as web.example.org",
            Self::Mx => "PREFERENCE HOST, such as 10 mail.example.org",
            Self::Txt => "plain text, or strings in double quotes as in a zone file",
            Self::Srv => "PRIORITY WEIGHT PORT HOST, such as 10 5 5060 sip.example.org",
            Self::Caa => "FLAGS TAG VALUE, such as 0 issue letsencrypt.org",
        }
    }
}

impl fmt::Display for Kind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

impl FromStr for Kind {
    type Err = Invalid;

    fn from_str(text: &str) -> Result<Self, Invalid> {
        let found = Self::ALL.into_iter().find(|kind| kind.name().eq_ignore_ascii_case(text.trim()));
        found.ok_or_else(|| Invalid::Kind(text.to_owned()))
    }
}

/// A record's type and value. Host names are in zone file notation: see [`super::absolute`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Data {
    /// An IPv4 address.
    A(Ipv4Addr),
    /// An IPv6 address.
    Aaaa(Ipv6Addr),
    /// The name that an alias stands for.
    Cname(String),
    /// A mail server's preference and host name.
    Mx(u16, String),
    /// The whole text. The server splits it into strings of 255 bytes.
    Txt(String),
    /// A service's priority, weight and port, and its host name.
    Srv([u16; 3], String),
    /// The flags, the tag and the value of a CAA property (RFC 8659).
    Caa(u8, String, String),
}

impl Data {
    /// Parses a value as a user writes it.
    ///
    /// # Errors
    /// [`Invalid::Value`].
    pub fn parse(kind: Kind, text: &str, domain: &str) -> Result<Self, Invalid> {
        let parsed = match kind {
            Kind::Txt => unquote(text.trim()).and_then(check_text).map(Self::Txt),
            _ => Self::parse_fields(kind, text, |host| name::target_from_input(host, domain)),
        };
        parsed.map_err(|reason| Invalid::Value { kind, reason })
    }

    pub(super) fn from_stored(kind: Kind, text: &str) -> Result<Self, Invalid> {
        Self::parse_fields(kind, text, str::to_ascii_lowercase).map_err(|reason| Invalid::Value { kind, reason })
    }

    fn parse_fields(kind: Kind, text: &str, normalize: impl Fn(&str) -> String) -> Result<Self, String> {
        let host = |text: &str| {
            let host = normalize(text);
            name::check_target(&host).map(|()| host)
        };
        let address_error = |_| format!("{:?} is not an address of this type", text.trim());
        Ok(match (kind, text.split_whitespace().collect::<Vec<_>>().as_slice()) {
            (Kind::Txt, _) => Self::Txt(check_text(text.to_owned())?),
            (Kind::A, [address]) => Self::A(address.parse().map_err(address_error)?),
            (Kind::Aaaa, [address]) => Self::Aaaa(address.parse().map_err(address_error)?),
            (Kind::Cname, [target]) if *target == name::ROOT => return Err("the target is empty".into()),
            (Kind::Cname, [target]) => Self::Cname(host(target)?),
            (Kind::Mx, [preference, target]) => Self::Mx(number(preference)?, host(target)?),
            (Kind::Srv, [priority, weight, port, target]) => {
                Self::Srv([number(priority)?, number(weight)?, number(port)?], host(target)?)
            }
            (Kind::Caa, [flags, tag, value @ ..]) if !value.is_empty() => {
                let flags = flags.parse().map_err(|_| format!("the flags {flags:?} are not a number from 0 to 255"))?;
                let (tag, value) = (tag.to_ascii_lowercase(), check_text(unquote(&value.join(" "))?)?);
                caa::check_property(&tag, &value)?;
                Self::Caa(flags, tag, value)
            }
            (_, fields) => return Err(format!("wrong number of fields ({})", fields.len())),
        })
    }

    /// The record's type.
    #[must_use]
    pub fn kind(&self) -> Kind {
        match self {
            Self::A(_) => Kind::A,
            Self::Aaaa(_) => Kind::Aaaa,
            Self::Cname(_) => Kind::Cname,
            Self::Mx(..) => Kind::Mx,
            Self::Txt(_) => Kind::Txt,
            Self::Srv(..) => Kind::Srv,
            Self::Caa(..) => Kind::Caa,
        }
    }

    /// The host name in a CNAME, MX or SRV record.
    #[must_use]
    pub fn target(&self) -> Option<&str> {
        match self {
            Self::Cname(host) | Self::Mx(_, host) | Self::Srv(_, host) => Some(host),
            _ => None,
        }
    }

    /// The address in an A or AAAA record.
    #[must_use]
    pub fn address(&self) -> Option<std::net::IpAddr> {
        match *self {
            Self::A(ip) => Some(ip.into()),
            Self::Aaaa(ip) => Some(ip.into()),
            _ => None,
        }
    }

    /// The value for users, with full host names.
    #[must_use]
    pub fn display(&self, domain: &str) -> String {
        self.text(|host| format!("{}.", name::absolute(host, domain)))
    }

    pub(super) fn stored(&self) -> String {
        self.text(str::to_owned)
    }

    fn text(&self, host: impl Fn(&str) -> String) -> String {
        match self {
            Self::A(ip) => ip.to_string(),
            Self::Aaaa(ip) => ip.to_string(),
            Self::Cname(target) => host(target),
            Self::Mx(preference, target) => format!("{preference} {}", host(target)),
            Self::Txt(text) => text.clone(),
            Self::Srv([priority, weight, port], target) => format!("{priority} {weight} {port} {}", host(target)),
            Self::Caa(flags, tag, value) => format!("{flags} {tag} \"{value}\""),
        }
    }
}

fn number(text: &str) -> Result<u16, String> {
    text.parse().map_err(|_| format!("{text:?} is not a number from 0 to 65535"))
}

fn check_text(text: String) -> Result<String, String> {
    if text.is_empty() || text.len() > TEXT_BYTES_MAX {
        return Err(format!("the text has {} bytes, but must have 1 to {TEXT_BYTES_MAX}", text.len()));
    }
    if text.contains(char::is_control) {
        return Err("the text contains a line break or another control character".into());
    }
    // Word processors and web pages substitute these, and mail servers would ignore the record.
    if text.starts_with(['\u{201c}', '\u{201d}', '\u{201e}']) {
        return Err("the text starts with a typographic quotation mark".into());
    }
    Ok(text)
}

/// Joins quoted strings as zone files and DKIM tools write them: `"a" "b"`, optionally in parentheses. Text that does
/// not start with a quoted string is returned unchanged.
fn unquote(text: &str) -> Result<String, String> {
    let inner = text.strip_prefix('(').and_then(|rest| rest.strip_suffix(')')).unwrap_or(text).trim();
    if !inner.starts_with('"') {
        return Ok(text.to_owned());
    }
    let (mut joined, mut is_quoted, mut bytes) = (Vec::new(), false, inner.bytes());
    while let Some(byte) = bytes.next() {
        match byte {
            b'"' => is_quoted = !is_quoted,
            b'\\' if is_quoted => joined.push(unescape(&mut bytes).ok_or("a backslash starts an invalid escape")?),
            _ if is_quoted => joined.push(byte),
            _ if byte.is_ascii_whitespace() => {}
            _ => return Err("there is text outside the quotes".into()),
        }
    }
    if is_quoted {
        return Err("a closing quote is missing".into());
    }
    String::from_utf8(joined).map_err(|_| "the text is not UTF-8".into())
}

/// Reads the rest of `\X` or `\DDD` (RFC 1035 §5.1).
fn unescape(bytes: &mut impl Iterator<Item = u8>) -> Option<u8> {
    let first = bytes.next()?;
    if !first.is_ascii_digit() {
        return Some(first);
    }
    std::str::from_utf8(&[first, bytes.next()?, bytes.next()?]).ok()?.parse().ok()
}
