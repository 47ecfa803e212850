//! Draws a choice for each of a series of seeds, as from a deck of cards that is shuffled again when it is used up.
//!
//! With plain random draws, a choice of one seed in eight would be missing from every ninth range of 16 seeds. With a deck, every
//! short campaign has about its share of each choice. Each deck has its own order, so no two choices are tied to each other.

use sim_runtime::rng::{Stream, mix};

pub(super) struct Deck<'a, T> {
    /// Decks with different names are shuffled independently.
    pub(super) name: &'a str,
    /// Each card with the number of its copies. There is at least one copy in all.
    pub(super) cards: &'a [(T, u64)],
}

#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub(super) struct Dealt<T> {
    pub(super) card: T,
    /// How often this card has been dealt before.
    pub(super) turn: u64,
}

impl<T: Copy> Deck<'_, T> {
    /// Returns the card that is dealt after `position` others. Another `variant` has other shuffles.
    pub(super) fn deal(&self, position: u64, variant: u64) -> Dealt<T> {
        let copies = |(index, (_, copies)): (usize, &(T, u64))| std::iter::repeat_n(index, *copies as usize);
        let mut order = Vec::from_iter(self.cards.iter().enumerate().flat_map(copies));

        let shuffles = position / order.len() as u64;
        let place = (position % order.len() as u64) as usize;
        Stream::derive(mix(shuffles, variant), self.name).shuffle(&mut order);

        let (card, copies) = self.cards[order[place]];
        let earlier = order[..place].iter().filter(|index| **index == order[place]).count();
        Dealt { card, turn: shuffles * copies + earlier as u64 }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_pass_has_each_copy_once_in_an_order_of_its_own() {
        let deck = Deck { name: "letters", cards: &[('a', 1), ('b', 3), ('c', 0)] };
        let dealt = Vec::from_iter((0..400).map(|position| deck.deal(position, 0)));

        for (card, copies) in deck.cards {
            let turns = dealt.iter().filter(|dealt| dealt.card == *card).map(|dealt| dealt.turn);
            assert!(turns.eq(0..100 * copies), "{card}");
        }
        for place in 0..4 {
            let count = dealt.chunks(4).filter(|pass| pass[place].card == 'a').count();
            assert!((10..=40).contains(&count), "{count} at {place}");
        }
    }
}
