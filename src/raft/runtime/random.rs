//! Random values for ids and election timeouts.

use rand::distr::{Distribution, StandardUniform};

/// Returns a random value. In the simulator it is derived from the seed.
pub(in crate::raft) fn random<T>() -> T
where
    StandardUniform: Distribution<T>,
{
    #[cfg(test)]
    if let Some(mut rng) = crate::raft::tests::sim::random::seeded() {
        return rand::RngExt::random(&mut rng);
    }
    rand::random()
}
