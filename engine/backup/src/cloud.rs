//! Clients for S3, Google Cloud Storage and Azure. Only the cargo feature `cloud` compiles this module.

use std::collections::BTreeMap;
use std::error::Error;
use std::sync::Arc;

use object_store::prefix::PrefixStore;
use object_store::{ObjectStore, ObjectStoreScheme, parse_url_opts};
use tokio_rustls::rustls::crypto::ring;

use crate::location::is_storage_variable;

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
    variables.filter(|(name, _)| is_storage_variable(name)).collect()
}

/// Returns a readable reason for an error at the location `name`, if the client's message hides the cause or contains
/// the service's XML response. Returns `None` for a missing file.
pub(crate) fn explain(name: &str, error: &object_store::Error) -> Option<String> {
    let mut causes = std::iter::successors(error.source(), |cause| (*cause).source());
    if causes.any(|cause| cause.downcast_ref().is_some_and(reqwest::Error::is_builder)) {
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
    // The client exposes the body of a response only in its message.
    let text = error.to_string();
    let code = element(&text, "Code")?;
    let advice = match &*code {
        "NoSuchBucket" | "ContainerNotFound" => ". Check the name in the URL, or create it first",
        _ if matches!(error, object_store::Error::NotFound { .. }) => return None,
        "InvalidAccessKeyId" | "SignatureDoesNotMatch" if name.starts_with("s3") => {
            ". Check AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY"
        }
        _ => "",
    };
    let message = element(&text, "Message").unwrap_or_default();
    let message = message.lines().next().unwrap_or("no message").trim_end_matches('.');
    Some(format!("the storage returned {code}: {message}{advice}"))
}

/// Returns the text of the first XML element with this name.
fn element(xml: &str, name: &str) -> Option<String> {
    let (text, _) = xml.split_once(&format!("<{name}>"))?.1.split_once(&format!("</{name}>"))?;
    let entities =
        [("&lt;", "<"), ("&gt;", ">"), ("&quot;", "\""), ("&apos;", "'"), ("&amp;", "&")];
    Some(entities.iter().fold(text.to_owned(), |text, (entity, it)| text.replace(entity, it)))
}
