//! Reads the fields of an X.509 certificate (RFC 5280, section 4.1) that rustls does not expose.

use der::asn1::{AnyRef, GeneralizedTime, UtcTime};
use der::{Reader as _, SliceReader, Tag, TagNumber, Tagged as _};

/// Encoded object identifiers.
const COMMON_NAME: &[u8] = &[0x55, 4, 3];
const SUBJECT_KEY_ID: &[u8] = &[0x55, 29, 14];
const AUTHORITY_KEY_ID: &[u8] = &[0x55, 29, 35];
const ALTERNATIVE_NAMES: &[u8] = &[0x55, 29, 17];
const EXTENDED_KEY_USAGE: &[u8] = &[0x55, 29, 37];
const CLIENT_AUTH: &[u8] = &[0x2b, 6, 1, 5, 5, 7, 3, 2];

/// The identifiers of signatures by RSA (PKCS #1) and by ECDSA, without their last byte, which names the hash.
const RSA_SIGNATURE: &[u8] = &[0x2a, 0x86, 0x48, 0x86, 0xf7, 0x0d, 1, 1];
const ECDSA_SIGNATURE: &[u8] = &[0x2a, 0x86, 0x48, 0xce, 0x3d, 4, 3];

/// The tags of the optional fields `version`, `extensions` and `keyIdentifier`.
const VERSION_TAG: Tag = Tag::ContextSpecific { constructed: true, number: TagNumber(0) };
const EXTENSIONS_TAG: Tag = Tag::ContextSpecific { constructed: true, number: TagNumber(3) };
const KEY_ID_TAG: Tag = Tag::ContextSpecific { constructed: false, number: TagNumber(0) };

/// The seconds between 1970 and 2000.
const UNIX_TO_2000_SECONDS: i64 = 946_684_800;

/// The fields of one certificate. Times are in seconds since 1970.
pub(super) struct Fields<'c> {
    pub(super) not_before: u64,
    pub(super) not_after: u64,
    algorithm: &'c [u8],
    issuer: &'c [u8],
    subject: &'c [u8],
    extensions: Vec<AnyRef<'c>>,
}

impl<'c> Fields<'c> {
    /// Returns `None` if the certificate is malformed.
    pub(super) fn of(certificate: &'c [u8]) -> Option<Self> {
        let mut fields = items(first_content(first_content(certificate)?)?);
        fields.retain(|field| field.tag() != VERSION_TAG);
        let [_serial, algorithm, issuer, validity, subject, ..] = fields[..] else { return None };
        let [not_before, not_after] = items(validity.value())[..] else { return None };

        let extensions = fields.iter().find(|field| field.tag() == EXTENSIONS_TAG);
        let extensions = extensions.and_then(|field| first_content(field.value()));
        Some(Self {
            not_before: seconds(not_before)?,
            not_after: seconds(not_after)?,
            algorithm: first_content(algorithm.value())?,
            issuer: issuer.value(),
            subject: subject.value(),
            extensions: extensions.map_or_default(items),
        })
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
        matches!(
            self.algorithm.split_last(),
            Some((5 | 11..=13, RSA_SIGNATURE) | (2..=4, ECDSA_SIGNATURE))
        )
    }

    pub(super) fn is_self_issued(&self) -> bool {
        self.issuer == self.subject
    }

    /// Returns whether `other` names this certificate as its issuer. Key identifiers distinguish authorities with equal
    /// names. The signature is not checked.
    pub(super) fn has_issued(&self, other: &Fields<'_>) -> bool {
        let own_key = find(&self.extensions, SUBJECT_KEY_ID).and_then(first_content);
        let keys = own_key.zip(other.issuer_key_id());
        self.subject == other.issuer && keys.is_none_or(|(own, named)| own == named)
    }

    fn issuer_key_id(&self) -> Option<&'c [u8]> {
        let fields = items(first_content(find(&self.extensions, AUTHORITY_KEY_ID)?)?);
        fields.iter().find(|it| it.tag() == KEY_ID_TAG).map(|it| it.value())
    }

    pub(super) fn has_extensions(&self) -> bool {
        !self.extensions.is_empty()
    }

    /// Returns whether the certificate lists its usages, and omits that of a TLS client.
    pub(super) fn lacks_client_usage(&self) -> bool {
        let usages = find(&self.extensions, EXTENDED_KEY_USAGE).and_then(first_content);
        usages.is_some_and(|usages| items(usages).iter().all(|it| it.value() != CLIENT_AUTH))
    }

    /// Returns the subject's common name, unless alternative names supersede it.
    pub(super) fn common_name(&self) -> Option<&'c str> {
        if find(&self.extensions, ALTERNATIVE_NAMES).is_some() {
            return None;
        }
        let name =
            items(self.subject).iter().find_map(|set| find(&items(set.value()), COMMON_NAME));
        std::str::from_utf8(name?).ok()
    }
}

/// Splits consecutive DER values, up to the first invalid one.
fn items(bytes: &[u8]) -> Vec<AnyRef<'_>> {
    let Ok(mut reader) = SliceReader::new(bytes) else { return Vec::new() };
    std::iter::from_fn(|| reader.decode::<AnyRef<'_>>().ok()).collect()
}

fn first_content(bytes: &[u8]) -> Option<&[u8]> {
    items(bytes).first().map(|item| item.value())
}

/// Returns the value of the extension or attribute with an object identifier.
fn find<'c>(entries: &[AnyRef<'c>], identifier: &[u8]) -> Option<&'c [u8]> {
    entries.iter().find_map(|entry| match items(entry.value())[..] {
        [key, .., value] if key.value() == identifier => Some(value.value()),
        _ => None,
    })
}

fn seconds(time: AnyRef<'_>) -> Option<u64> {
    let short = time.decode_as::<UtcTime>().map(|it| it.to_unix_duration());
    let long = |_| time.decode_as::<GeneralizedTime>().map(|it| it.to_unix_duration());
    Some(short.or_else(long).ok()?.as_secs())
}

/// Formats a time of a certificate, whose year is at most 9999.
pub(super) fn utc(unix_seconds: u64) -> String {
    crate::state::sqlstate::utc((unix_seconds.cast_signed() - UNIX_TO_2000_SECONDS) * 1_000_000)
}
