//! Random values for ids and election timeouts.

use rand::distr::{Distribution, StandardUniform};

/// Returns a random value. In the simulator it is derived from the seed.
pub(crate) fn random<T>() -> T
where
    StandardUniform: Distribution<T>,
{
    #[cfg(test)]
    if let Some(mut rng) = crate::simulator::random::seeded() {
        return rand::RngExt::random(&mut rng);
    }
    rand::random()
}
