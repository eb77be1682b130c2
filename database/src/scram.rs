//! What is stored of a password: PostgreSQL's SCRAM-SHA-256 verifier, never the password.

use std::borrow::Cow;
use std::fmt;
use std::num::NonZeroU32;
use std::str::FromStr;

use base64::Engine as _;
use base64::alphabet::STANDARD;
use base64::engine::{GeneralPurpose, GeneralPurposeConfig};
use ring::{digest, hmac, pbkdf2};

/// The bytes of a salt that we make.
pub const SALT_BYTES: usize = 16;

const MECHANISM: &str = "SCRAM-SHA-256";
const KEY_BYTES: usize = 32;

/// How often a password is hashed, as in PostgreSQL.
const ITERATIONS: NonZeroU32 = NonZeroU32::new(4096).expect("not zero");

/// What a text of base64 says beyond its last byte is nobody's business.
const BASE64: GeneralPurpose = GeneralPurpose::new(
    &STANDARD,
    GeneralPurposeConfig::new().with_decode_allow_trailing_bits(true),
);

/// A SCRAM-SHA-256 verifier (RFC 5803). Its text is PostgreSQL's:
/// `SCRAM-SHA-256$<iterations>:<salt>$<stored key>:<server key>`.
#[derive(Clone, PartialEq, Eq)]
pub struct ScramVerifier {
    iterations: usize,
    salt: Vec<u8>,
    stored_key: Vec<u8>,
    server_key: Vec<u8>,
}

/// A text is no verifier.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("not a SCRAM-SHA-256 verifier")]
pub struct VerifierError;

impl ScramVerifier {
    /// The verifier of a password, with a random salt. Costs milliseconds, by design.
    pub fn derive(password: &str, salt: [u8; SALT_BYTES]) -> Self {
        let salted = salted_password(password, &salt, ITERATIONS);
        let client_key = authenticated(&salted, b"Client Key");
        Self {
            iterations: iterations(),
            salt: salt.to_vec(),
            stored_key: digest::digest(&digest::SHA256, client_key.as_ref()).as_ref().to_vec(),
            server_key: authenticated(&salted, b"Server Key").as_ref().to_vec(),
        }
    }

    /// Whether it is that of this password. Costs milliseconds, by design.
    pub fn fits(&self, password: &str) -> bool {
        let iterations = u32::try_from(self.iterations).ok().and_then(NonZeroU32::new);
        iterations.is_some_and(|iterations| {
            let salted = salted_password(password, &self.salt, iterations);
            let client_key = authenticated(&salted, b"Client Key");
            digest::digest(&digest::SHA256, client_key.as_ref()).as_ref() == self.stored_key
        })
    }

    /// A verifier that no password fits, for a user that does not exist: the same user always gets the same
    /// salt, so that the exchange does not tell which users there are.
    pub fn mock(user: &str, server_secret: &[u8; KEY_BYTES]) -> Self {
        let salted = |label: &str| {
            salted_password(&format!("{label}:{user}"), server_secret, NonZeroU32::MIN).to_vec()
        };
        let mut salt = salted("salt");
        salt.truncate(SALT_BYTES);
        Self {
            iterations: iterations(),
            salt,
            stored_key: salted("stored"),
            server_key: salted("server"),
        }
    }

    /// How often the password was hashed.
    pub fn iterations(&self) -> usize {
        self.iterations
    }

    /// What the password was salted with.
    pub fn salt(&self) -> &[u8] {
        &self.salt
    }

    /// What the client's proof is checked against.
    pub fn stored_key(&self) -> &[u8] {
        &self.stored_key
    }

    /// What the server proves itself with.
    pub fn server_key(&self) -> &[u8] {
        &self.server_key
    }
}

fn iterations() -> usize {
    usize::try_from(ITERATIONS.get()).expect("a few thousand")
}

/// `Hi(Normalize(password), salt, iterations)` of RFC 5802. What cannot be normalised is taken as it is, as in PostgreSQL.
fn salted_password(password: &str, salt: &[u8], iterations: NonZeroU32) -> [u8; KEY_BYTES] {
    let normal = stringprep::saslprep(password).unwrap_or(Cow::Borrowed(password));
    let mut salted = [0; KEY_BYTES];
    pbkdf2::derive(pbkdf2::PBKDF2_HMAC_SHA256, iterations, salt, normal.as_bytes(), &mut salted);
    salted
}

fn authenticated(key: &[u8], message: &[u8]) -> hmac::Tag {
    hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, key), message)
}

impl fmt::Display for ScramVerifier {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { iterations, salt, stored_key, server_key } = self;
        let [salt, stored, server] = [salt, stored_key, server_key].map(|it| BASE64.encode(it));
        write!(f, "{MECHANISM}${iterations}:{salt}${stored}:{server}")
    }
}

impl fmt::Debug for ScramVerifier {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("ScramVerifier(..)")
    }
}

impl FromStr for ScramVerifier {
    type Err = VerifierError;

    fn from_str(text: &str) -> Result<Self, VerifierError> {
        let mut parts = text.split('$');
        let (Some(MECHANISM), Some(costs), Some(keys), None) =
            (parts.next(), parts.next(), parts.next(), parts.next())
        else {
            return Err(VerifierError);
        };
        let (iterations, salt) = costs.split_once(':').ok_or(VerifierError)?;
        let (stored, server) = keys.split_once(':').ok_or(VerifierError)?;
        let iterations = iterations.parse().ok().filter(|count| *count > 0).ok_or(VerifierError)?;
        let bytes = |text: &str| BASE64.decode(text).map_err(|_| VerifierError);
        let key = |text| bytes(text).ok().filter(|key| key.len() == KEY_BYTES).ok_or(VerifierError);
        Ok(Self {
            iterations,
            salt: bytes(salt)?,
            stored_key: key(stored)?,
            server_key: key(server)?,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_verifier_fits_its_password_alone() {
        let verifier = ScramVerifier::derive("secret", [7; SALT_BYTES]);
        assert!(verifier.fits("secret"));
        assert!(!verifier.fits("Secret"));
        assert!(!ScramVerifier::mock("anna", &[1; KEY_BYTES]).fits(""));
    }

    #[test]
    fn a_verifier_survives_its_text() {
        let verifier = ScramVerifier::derive("secret", [7; SALT_BYTES]);
        assert_eq!(verifier.to_string().parse(), Ok(verifier));
    }

    #[test]
    fn a_verifier_is_that_of_the_standard() {
        // Computed with another implementation of RFC 5802.
        let expected = "SCRAM-SHA-256$4096:c2FsdHNhbHRzYWx0c2FsdA==$dZlmrh7I0LnHceDghEqYL0S8xG0pPdNFM8mwJhOULo4=\
                        :Yi3zwLFGAfxDFwlAhQExDkkW2yYE/O02WI+y5mXAwDo=";
        let salt = *b"saltsaltsaltsalt";
        assert_eq!(ScramVerifier::derive("foo", salt).to_string(), expected);
    }

    #[test]
    fn what_is_no_verifier_is_refused() {
        let text = ScramVerifier::derive("secret", [7; SALT_BYTES]).to_string();
        assert!(text.parse::<ScramVerifier>().is_ok());
        for bad in [text.replace('$', "!"), text.replace("4096", "0"), text.replace('=', "")] {
            assert_eq!(bad.parse::<ScramVerifier>(), Err(VerifierError), "{bad}");
        }
    }

    #[test]
    fn a_mock_is_stable_for_a_user() {
        let secret = [1; KEY_BYTES];
        assert_eq!(ScramVerifier::mock("a", &secret), ScramVerifier::mock("a", &secret));
        assert_ne!(ScramVerifier::mock("a", &secret), ScramVerifier::mock("b", &secret));
    }
}
