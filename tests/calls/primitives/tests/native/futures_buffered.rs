use std::future::Ready;

use futures_buffered::FuturesOrdered;

/// The unbounded `FuturesOrdered` panics if its initial capacity is zero.
#[test]
#[should_panic(expected = "overflow")]
fn ordered_with_capacity_zero_panics() {
    drop(FuturesOrdered::<Ready<()>>::with_capacity(0));
}
