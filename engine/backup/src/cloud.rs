//! Clients for S3, Google Cloud Storage and Azure. Only the cargo feature `cloud` compiles this module.

use std::collections::BTreeMap;
use std::error::Error;
use std::sync::Arc;

use object_store::client::{HttpError, HttpErrorKind};
use object_store::prefix::PrefixStore;
use object_store::{ObjectStore, ObjectStoreScheme, RetryError, parse_url_opts};
use reqwest::StatusCode;
use tokio_rustls::rustls::crypto::ring;

use crate::location::is_storage_variable;

/// The variable that selects the checksum of uploads to S3. The clients of the other services ignore it.
const CHECKSUM_VARIABLE: &str = "AWS_CHECKSUM_ALGORITHM";

/// The error codes with which a store rejects a header that it does not support. The last one is Azure's.
const UNSUPPORTED_CODES: [&str; 4] =
    ["NotImplemented", "InvalidArgument", "InvalidRequest", "UnsupportedHeader"];

/// Creates the client for a URL. Returns `None` if `name` is not the URL of a supported service.
pub(crate) fn open(
    name: &str,
    environment: impl IntoIterator<Item = (String, String)>,
) -> object_store::Result<Option<Arc<dyn ObjectStore>>> {
    let Ok(url) = name.parse() else { return Ok(None) };
    let Ok((
        ObjectStoreScheme::AmazonS3
        | ObjectStoreScheme::GoogleCloudStorage
        | ObjectStoreScheme::MicrosoftAzure,
        _,
    )) = ObjectStoreScheme::parse(&url)
    else {
        return Ok(None);
    };
    // Keep the crypto provider if the program has already installed one.
    #[expect(deprecated, reason = "ring lacks only post-quantum key exchange")]
    let _ = ring::default_provider().install_default();
    let (store, prefix) = parse_url_opts(&url, storage_options(environment))?;
    Ok(Some(Arc::new(PrefixStore::new(store, prefix))))
}

/// Selects the variables for object storage. The last of two synonyms wins, so sorting makes `AWS_ENDPOINT_URL`
/// override `AWS_ENDPOINT` in any order of the variables.
fn storage_options(
    environment: impl IntoIterator<Item = (String, String)>,
) -> BTreeMap<String, String> {
    let variables = environment.into_iter().map(|(name, value)| (name.to_ascii_uppercase(), value));
    let mut options: BTreeMap<_, _> =
        variables.filter(|(name, _)| is_storage_variable(name)).collect();

    // A bucket with Object Lock requires checksums. The client has no value that turns them off.
    let checksum = options.remove(CHECKSUM_VARIABLE).unwrap_or_else(|| "sha256".to_owned());
    if !checksum.is_empty() {
        options.insert(CHECKSUM_VARIABLE.to_owned(), checksum);
    }
    options
}

/// Returns whether a request has failed in transit, and may have been executed. This omits the errors that the client
/// has already retried, such as a refused connection or status 503.
pub(crate) fn is_transient(error: &object_store::Error) -> bool {
    use HttpErrorKind::{Decode, Interrupted, Timeout, Unknown};
    match cause::<HttpError>(error) {
        Some(error) => matches!(error.kind(), Timeout | Interrupted | Decode | Unknown),
        None => response_element(error, "Code").is_some_and(|code| code == "RequestTimeout"),
    }
}

/// Returns whether the store has rejected a request as one that it does not support.
pub(crate) fn is_unsupported(error: &object_store::Error) -> bool {
    cause(error).and_then(RetryError::status) == Some(StatusCode::NOT_IMPLEMENTED)
        || response_element(error, "Code").is_some_and(|code| UNSUPPORTED_CODES.contains(&&*code))
}

/// Returns a readable reason for an error at the location `name`, if the client's message hides the cause or contains
/// the service's XML response. Returns `None` for a missing file.
pub(crate) fn explain(name: &str, error: &object_store::Error) -> Option<String> {
    if cause(error).is_some_and(reqwest::Error::is_builder) {
        let variable = match ObjectStoreScheme::parse(&name.parse().ok()?).ok()?.0 {
            ObjectStoreScheme::AmazonS3 => "AWS_ALLOW_HTTP",
            ObjectStoreScheme::MicrosoftAzure => "AZURE_ALLOW_HTTP",
            _ => return None,
        };
        return Some(format!(
            "the storage's endpoint is not a valid https:// URL. To use an unencrypted http:// endpoint, set \
             {variable}=true"
        ));
    }

    let code = response_element(error, "Code")?;
    let advice = match &*code {
        "NoSuchBucket" | "ContainerNotFound" => ". Check the name in the URL, or create it first",
        _ if matches!(error, object_store::Error::NotFound { .. }) => return None,
        "InvalidAccessKeyId" | "SignatureDoesNotMatch" if name.starts_with("s3") => {
            ". Check AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY"
        }
        "NotImplemented" | "InvalidArgument" if name.starts_with("s3") => {
            ". If the store rejects checksums, set AWS_CHECKSUM_ALGORITHM to an empty value"
        }
        _ => "",
    };
    let message = response_element(error, "Message").unwrap_or_default();
    let message = message.lines().next().unwrap_or("no message").trim_end_matches('.');
    Some(format!("the storage returned {code}: {message}{advice}"))
}

/// Returns the first of an error's causes that has the type `E`.
fn cause<E: Error + 'static>(error: &object_store::Error) -> Option<&E> {
    let mut causes = std::iter::successors(error.source(), |cause| (*cause).source());
    causes.find_map(|cause| cause.downcast_ref())
}

/// Returns the text of the first XML element with this name in the service's response.
fn response_element(error: &object_store::Error, name: &str) -> Option<String> {
    let xml = cause::<RetryError>(error)?.body()?;
    let (text, _) = xml.split_once(&format!("<{name}>"))?.1.split_once(&format!("</{name}>"))?;
    let entities =
        [("&lt;", "<"), ("&gt;", ">"), ("&quot;", "\""), ("&apos;", "'"), ("&amp;", "&")];
    Some(entities.iter().fold(text.to_owned(), |text, (entity, it)| text.replace(entity, it)))
}
