//! Plans a push and checks it against the stored series, without changing the state.

pub(super) mod consistency;
pub(super) mod inspect;
pub(super) mod plan;
