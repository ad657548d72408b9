//! A byte stream with or without TLS.

use tokio::io::{AsyncRead, AsyncWrite};

/// A bidirectional async byte stream.
pub(crate) trait Duplex: AsyncRead + AsyncWrite + Send + Unpin + 'static {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin + 'static> Duplex for T {}

/// A type-erased connection, plaintext or TLS.
pub(crate) type BoxedIo = Box<dyn Duplex>;
