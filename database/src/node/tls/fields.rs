//! Reads the fields of an X.509 certificate (RFC 5280, section 4.1) that rustls does not expose.

use x509_cert::certificate::{CertificateInner, Raw, TbsCertificateInner};
use x509_cert::der::Decode as _;
use x509_cert::der::oid::ObjectIdentifier;
use x509_cert::der::oid::db::{rfc4519, rfc5280, rfc5912};
use x509_cert::ext::pkix::{
    AuthorityKeyIdentifier, ExtendedKeyUsage, SubjectAltName, SubjectKeyIdentifier,
};

use crate::node::env::UNIX_TO_2000_SECONDS;

/// The signature algorithms whose identifier names SHA-1, SHA-256, SHA-384 or SHA-512.
const COMMON_SIGNATURES: [ObjectIdentifier; 7] = [
    rfc5912::SHA_1_WITH_RSA_ENCRYPTION,
    rfc5912::SHA_256_WITH_RSA_ENCRYPTION,
    rfc5912::SHA_384_WITH_RSA_ENCRYPTION,
    rfc5912::SHA_512_WITH_RSA_ENCRYPTION,
    rfc5912::ECDSA_WITH_SHA_256,
    rfc5912::ECDSA_WITH_SHA_384,
    rfc5912::ECDSA_WITH_SHA_512,
];

/// The fields of one certificate. Times are in seconds since 1970.
pub(super) struct Fields {
    pub(super) not_before: u64,
    pub(super) not_after: u64,
    /// The default profile would reject certificates that rustls accepts, such as those with a long serial number.
    signed: TbsCertificateInner<Raw>,
}

impl Fields {
    /// Returns `None` if the certificate is malformed.
    pub(super) fn of(certificate: &[u8]) -> Option<Self> {
        let signed = CertificateInner::<Raw>::from_der(certificate).ok()?.tbs_certificate().clone();
        let not_before = signed.validity().not_before.to_unix_duration().as_secs();
        let not_after = signed.validity().not_after.to_unix_duration().as_secs();
        Some(Self { not_before, not_after, signed })
    }

    /// Describes why the certificate is not valid at `now`, without naming it.
    pub(super) fn date_problem(&self, now: u64) -> Option<String> {
        if now > self.not_after {
            return Some(format!("expired at {}: renew it", utc(self.not_after)));
        }
        (now < self.not_before).then(|| format!("is not valid before {}", utc(self.not_before)))
    }

    /// Returns whether the identifier of the signature's algorithm names SHA-1, SHA-256, SHA-384 or SHA-512.
    pub(super) fn names_common_hash(&self) -> bool {
        COMMON_SIGNATURES.contains(&self.signed.signature().oid)
    }

    pub(super) fn is_self_issued(&self) -> bool {
        self.signed.issuer() == self.signed.subject()
    }

    /// Returns whether `other` names this certificate as its issuer. Key identifiers distinguish authorities with equal
    /// names. The signature is not checked.
    pub(super) fn has_issued(&self, other: &Self) -> bool {
        let own = self.signed.get_extension::<SubjectKeyIdentifier>().ok().flatten();
        let named = other.signed.get_extension::<AuthorityKeyIdentifier>().ok().flatten();
        let keys = own.zip(named.and_then(|(_, it)| it.key_identifier));
        self.signed.subject() == other.signed.issuer()
            && keys.is_none_or(|((_, own), named)| own.0 == named)
    }

    pub(super) fn has_extensions(&self) -> bool {
        self.signed.extensions().is_some_and(|it| !it.is_empty())
    }

    /// Returns whether the certificate lists its usages, and omits that of a TLS client.
    pub(super) fn lacks_client_usage(&self) -> bool {
        let usages = self.signed.get_extension::<ExtendedKeyUsage>().ok().flatten();
        usages.is_some_and(|(_, usages)| !usages.0.contains(&rfc5280::ID_KP_CLIENT_AUTH))
    }

    /// Returns the subject's common name, unless alternative names supersede it.
    pub(super) fn common_name(&self) -> Option<&str> {
        if self.signed.filter_extensions::<SubjectAltName>().next().is_some() {
            return None;
        }
        let name = self.signed.subject().iter().find(|it| it.oid == rfc4519::COMMON_NAME)?;
        str::from_utf8(name.value.value()).ok()
    }
}

/// Formats a time of a certificate, whose year is at most 9999.
pub(super) fn utc(unix_seconds: u64) -> String {
    crate::node::sqlstate::utc((unix_seconds.cast_signed() - UNIX_TO_2000_SECONDS) * 1_000_000)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_serial_number_is_accepted() {
        let mut parameters = rcgen::CertificateParams::default();
        parameters.serial_number = Some(rcgen::SerialNumber::from_slice(&[1; 32]));
        let certificate = parameters.self_signed(&rcgen::KeyPair::generate().unwrap()).unwrap();

        assert!(Fields::of(certificate.der()).unwrap().is_self_issued());
    }
}
