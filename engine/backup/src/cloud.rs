//! Clients for S3, Google Cloud Storage and Azure. Only the cargo feature `cloud` compiles this module.

use std::collections::BTreeMap;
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
