//! A list indexed by number that grows on demand with default values.

/// The list. Its capacity is the next power of two above the highest index in use.
#[derive(Debug)]
pub(crate) struct Dense<T> {
    items: Vec<T>,
    blank: T,
}

/// Initial capacity. Most runs stay below it, so that nothing is reallocated.
pub(crate) const FIRST_ROOM: usize = 256;

/// Initial length of a [`Dense`]. Each server has one for each session, and most sessions are short.
const FIRST_LEN: usize = 32;

impl<T: Copy> Dense<T> {
    /// A list whose elements all are `blank`.
    pub(crate) fn of(blank: T) -> Self {
        Self { items: Vec::new(), blank }
    }

    /// Element number `at`.
    #[inline]
    pub(crate) fn get(&self, at: usize) -> T {
        self.items.get(at).copied().unwrap_or(self.blank)
    }

    /// Element number `at`, for changes.
    #[inline]
    pub(crate) fn entry(&mut self, at: usize) -> &mut T {
        if at >= self.items.len() {
            self.make_room(at);
        }
        &mut self.items[at]
    }

    #[cold]
    fn make_room(&mut self, at: usize) {
        let room = (at + 1).next_power_of_two().max(FIRST_LEN);
        self.items.resize(room, self.blank);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn missing_elements_are_blank() {
        let mut list = Dense::of(7);
        assert_eq!(list.get(1_000), 7);
        for at in [0, 255, 256, 1_000] {
            assert_eq!(*list.entry(at), 7);
            *list.entry(at) = at;
            assert_eq!((list.get(at), list.get(at + 1)), (at, 7));
        }
    }
}
