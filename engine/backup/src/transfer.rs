//! Transfers large files in parts, because the object storage client limits each request to 30 seconds.

use bytes::{Bytes, BytesMut};
use object_store::path::Path;
use object_store::{MultipartUpload, ObjectStoreExt as _};
use rotabase_engine::threshold::Threshold;

use crate::error::BackupError;
use crate::location::Location;
use crate::retry::with_retries;

/// The bytes per request: the smallest part that S3 accepts. One part takes 30 seconds at 1.4 Mbit/s.
const PART_BYTES: Threshold = Threshold::new(5 << 20, 512);

impl Location {
    /// Writes a file, which becomes visible only when it is complete.
    pub(crate) async fn upload(&self, path: &Path, bytes: Bytes) -> Result<(), BackupError> {
        with_retries(|| self.upload_once(path, &bytes)).await.map_err(|error| self.failed(&error))
    }

    async fn upload_once(&self, path: &Path, bytes: &Bytes) -> object_store::Result<()> {
        if self.is_directory() || bytes.len() <= PART_BYTES.get() {
            return self.store().put(path, bytes.clone().into()).await.map(drop);
        }

        let mut upload = self.store().put_multipart(path).await?;
        let uploaded = upload_parts(&mut *upload, bytes).await;
        if uploaded.is_err()
            && let Err(error) = upload.abort().await
        {
            tracing::info!(%path, %error, "could not abort a multipart upload");
        }
        uploaded
    }

    /// Reads a file whose expected size is `length` bytes.
    pub(crate) async fn download(&self, path: &Path, length: u64) -> Result<Bytes, BackupError> {
        let failed = |error| self.failed(&error);
        let part = u64::try_from(PART_BYTES.get()).expect("the value fits 64 bits");
        if self.is_directory() || length <= part {
            return self.store().get(path).await.map_err(failed)?.bytes().await.map_err(failed);
        }
        let mut bytes = BytesMut::new();
        for start in (0..length).step_by(PART_BYTES.get()) {
            let range = start..length.min(start + part);
            bytes.extend_from_slice(&self.store().get_range(path, range).await.map_err(failed)?);
        }
        Ok(bytes.freeze())
    }
}

/// Sends one part at a time, because concurrent parts would share the bandwidth of a slow link.
async fn upload_parts(upload: &mut dyn MultipartUpload, bytes: &Bytes) -> object_store::Result<()> {
    for part in bytes.chunks(PART_BYTES.get()) {
        upload.put_part(bytes.slice_ref(part).into()).await?;
    }
    upload.complete().await.map(drop)
}
