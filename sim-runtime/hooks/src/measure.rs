//! The types that assertions take as numbers.

use std::time::Duration;

/// A number for an assertion: an integer, a truth value or a `Duration`. One beyond the range of `i64` counts as the nearest within it.
pub trait Measure: Copy {
    /// As a number.
    fn measure(self) -> i64;
}

macro_rules! measures {
    ($($type:ty),*) => {
        $(impl Measure for $type {
            fn measure(self) -> i64 {
                i64::try_from(self).unwrap_or_else(|_| if self > 0 as $type { i64::MAX } else { i64::MIN })
            }
        })*
    };
}

measures!(u8, u16, u32, u64, u128, usize, i8, i16, i32, i64, i128, isize);

impl Measure for bool {
    fn measure(self) -> i64 {
        i64::from(self)
    }
}

/// In nanoseconds.
impl Measure for Duration {
    fn measure(self) -> i64 {
        self.as_nanos().measure()
    }
}
