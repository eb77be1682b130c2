//! The sources from which `COPY … FROM STDIN` can read.

use tokio::io::AsyncRead;

/// The input of [`Connection::copy_in`](crate::Connection::copy_in): a [`std::fs::File`], or any Tokio [`AsyncRead`],
/// such as `tokio::fs::File` or `&[u8]`.
///
/// The compiler infers `Kind`, which only keeps the two implementations from overlapping.
pub trait CopyInput<Kind> {
    /// The asynchronous form of the input.
    #[doc(hidden)]
    type Reader: AsyncRead;

    /// Converts the input to its asynchronous form.
    #[doc(hidden)]
    fn into_reader(self) -> Self::Reader;
}

/// The kind of an input that implements [`AsyncRead`].
#[derive(Debug)]
pub enum Asynchronous {}

/// The kind of a [`std::fs::File`].
#[derive(Debug)]
pub enum StandardFile {}

impl<R: AsyncRead> CopyInput<Asynchronous> for R {
    type Reader = R;

    fn into_reader(self) -> R {
        self
    }
}

impl CopyInput<StandardFile> for std::fs::File {
    type Reader = tokio::fs::File;

    fn into_reader(self) -> tokio::fs::File {
        tokio::fs::File::from_std(self)
    }
}
