//! Starts the futures of a stream ahead of time, and returns their results in order.
//!
//! `StreamExt::buffered` wakes its own task after starting a future, and tokio then wakes another
//! thread. A follower would pay for that with each log entry.

use std::collections::VecDeque;
use std::task::Poll;

use futures_util::future::maybe_done;
use futures_util::{FutureExt as _, Stream, StreamExt as _, stream};

/// Starts up to `limit` futures. After its first poll, a future makes progress only when it is the oldest.
pub(crate) fn pipelined<F: Future>(
    futures: impl Stream<Item = F>,
    limit: usize,
) -> impl Stream<Item = F::Output> {
    let mut futures = Box::pin(futures.fuse());
    let mut started = VecDeque::new();
    stream::poll_fn(move |cx| {
        while started.len() < limit
            && let Poll::Ready(Some(future)) = futures.poll_next_unpin(cx)
        {
            let mut future = Box::pin(maybe_done(future));
            let _progress = future.poll_unpin(cx);
            started.push_back(future);
        }
        let Some(oldest) = started.front_mut() else {
            return if futures.is_done() { Poll::Ready(None) } else { Poll::Pending };
        };
        std::task::ready!(oldest.poll_unpin(cx));
        Poll::Ready(started.pop_front().and_then(|mut done| done.as_mut().take_output()))
    })
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use tokio::time::{Instant, sleep};

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn futures_overlap_up_to_the_limit_and_keep_their_order() {
        let start = Instant::now();
        let futures = stream::iter([3, 1, 2]).map(async |seconds| {
            let started = start.elapsed().as_secs();
            sleep(Duration::from_secs(seconds)).await;
            (seconds, started)
        });
        assert_eq!(pipelined(futures, 2).collect::<Vec<_>>().await, [(3, 0), (1, 0), (2, 3)]);
    }
}
