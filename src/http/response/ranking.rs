//! Selects one page of a sorted list without sorting the entire list.

/// Returns `count` items from position `from`, highest rank first. Ties keep their input order.
/// `reverse` inverts the entire order, ties included.
pub(crate) fn ranked<T, R: Ord>(
    items: impl Iterator<Item = T>,
    rank: impl Fn(&T) -> R,
    reverse: bool,
    (from, count): (usize, usize),
) -> Vec<T> {
    let order = |a: &(R, usize, T), b: &(R, usize, T)| {
        let order = b.0.cmp(&a.0).then(a.1.cmp(&b.1));
        if reverse { order.reverse() } else { order }
    };
    let end = from.saturating_add(count);
    let cut = |best: &mut Vec<_>| {
        if end < best.len() {
            best.select_nth_unstable_by(end, order);
            best.truncate(end);
        }
    };
    let mut best = Vec::new();
    for (position, item) in items.enumerate() {
        best.push((rank(&item), position, item));
        // Keeps memory low for the first pages, however long the list is.
        if best.len() / 4 > end {
            cut(&mut best);
        }
    }
    cut(&mut best);
    best.sort_unstable_by(order);
    best.into_iter().skip(from).map(|(_, _, item)| item).collect()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn equals_a_slice_of_the_sorted_list(
            items in prop::collection::vec(any::<u8>(), 0..200),
            reverse: bool,
            (from, count) in (0..30_usize, 0..10_usize),
        ) {
            let found = super::ranked(items.iter().copied(), |n| n % 8, reverse, (from, count));
            let mut sorted = items;
            sorted.sort_by_key(|n| 8 - n % 8);
            if reverse {
                sorted.reverse();
            }
            let part: Vec<_> = sorted.into_iter().skip(from).take(count).collect();
            prop_assert_eq!(found, part);
        }
    }
}
