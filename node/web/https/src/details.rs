//! Reads the fields of a certificate that `radioctl cert show` and renewal information need.

use std::net::IpAddr;

use autoradio_cluster::tls::CertificateBundle;
use autoradio_placement::status::https::Lifetime;
use data_encoding::HEXUPPER;
use instant_acme::CertificateIdentifier;
use rustls::pki_types::Der;
use x509_parser::prelude::{FromDer, GeneralName, ParsedExtension, X509Certificate};

use crate::context::lifetime;

/// The public fields of a leaf certificate.
#[derive(Clone, Debug)]
pub struct CertificateDetails {
    /// The DNS names and the addresses that the certificate covers.
    pub names: Vec<String>,
    /// The issuer's distinguished name.
    pub issuer: String,
    /// The serial number in hexadecimal, as `openssl x509 -serial` prints it.
    pub serial: String,
    /// The validity period.
    pub lifetime: Lifetime,
    /// The identifier of RFC 9773 §4.1. `None` if the certificate has no authority key identifier.
    pub(crate) renewal_id: Option<CertificateIdentifier<'static>>,
}

impl CertificateDetails {
    /// Returns `None` if the leaf certificate is malformed.
    pub(crate) fn of(bundle: &CertificateBundle) -> Option<Self> {
        let (_, leaf) = X509Certificate::from_der(bundle.leaf()).ok()?;
        let (mut names, mut authority_key) = (Vec::new(), None);
        for extension in leaf.iter_extensions() {
            match extension.parsed_extension() {
                ParsedExtension::SubjectAlternativeName(all) => {
                    names.extend(all.general_names.iter().filter_map(name_or_address));
                }
                ParsedExtension::AuthorityKeyIdentifier(authority) => {
                    authority_key = authority.key_identifier.as_ref().map(|key| key.0);
                }
                _ => {}
            }
        }
        let raw_serial = leaf.raw_serial();
        Some(Self {
            names,
            issuer: leaf.issuer().to_string(),
            serial: HEXUPPER.encode(&leaf.serial.to_bytes_be()),
            lifetime: lifetime(bundle),
            renewal_id: authority_key
                .map(|key| CertificateIdentifier::new(Der::from_slice(key), Der::from_slice(raw_serial)).into_owned()),
        })
    }
}

fn name_or_address(name: &GeneralName<'_>) -> Option<String> {
    match *name {
        GeneralName::DNSName(name) => Some(name.to_owned()),
        GeneralName::IPAddress(bytes) => {
            let v4 = <[u8; 4]>::try_from(bytes).map(IpAddr::from);
            v4.or_else(|_| <[u8; 16]>::try_from(bytes).map(IpAddr::from)).ok().map(|ip| ip.to_string())
        }
        _ => None,
    }
}
