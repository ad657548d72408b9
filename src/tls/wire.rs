//! A connection, whether it has TLS or not.

use tokio::io::{AsyncRead, AsyncWrite};

/// What carries bytes both ways.
pub(crate) trait Duplex: AsyncRead + AsyncWrite + Send + Unpin + 'static {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin + 'static> Duplex for T {}

pub(crate) type Wire = Box<dyn Duplex>;
