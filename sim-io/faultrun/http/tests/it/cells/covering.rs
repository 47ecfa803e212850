//! Generates few styles that together have all choices, or all pairs of choices.

use std::collections::BTreeSet;

use sim_runtime::rng::Stream;

use super::axes::{Axes, Choice};

/// The plain style, and each style that differs from it in one choice.
pub(crate) fn single_choices<S: Axes>() -> impl Iterator<Item = S> {
    let own = S::all_choices().filter(|(_, index)| *index > 0);
    [S::default()].into_iter().chain(own.map(|choice| S::default().with(choice)))
}

/// Styles that share out the choices, with at most `size` in each.
pub(crate) fn in_groups<S: Axes>(size: usize) -> Vec<S> {
    let mut styles = Vec::<S>::new();
    for choice @ (axis, _) in S::all_choices().filter(|(_, index)| *index > 0) {
        let has_room = |style: &&mut S| {
            let own = Vec::from_iter(style.choices().filter(|(_, index)| *index > 0).map(|(axis, _)| axis));
            own.len() < size && !own.contains(&axis) && style.with(choice).is_coherent()
        };
        match styles.iter_mut().find(has_room) {
            Some(style) => *style = style.with(choice),
            None => styles.push(S::default().with(choice)),
        }
    }
    styles
}

/// Styles that fit, with each choice that fits at least once.
pub(crate) fn each_choice<S: Axes>(fits: impl Fn(S) -> bool, stream: &mut Stream) -> Vec<S> {
    cover(S::all_choices().map(|choice| [choice; 2]).collect(), fits, stream)
}

/// Styles with each coherent pair of choices at least once.
pub(crate) fn each_pair<S: Axes>(stream: &mut Stream) -> Vec<S> {
    let pairs = S::all_choices().flat_map(|one| S::all_choices().map(move |other| [one, other]));
    cover(pairs.filter(|[one, other]| one.0 < other.0).collect(), |_| true, stream)
}

/// Each style begins with a pair that is still `open`. The other axes follow in random order, and take the choice that closes most.
fn cover<S: Axes>(mut open: BTreeSet<[Choice; 2]>, fits: impl Fn(S) -> bool, stream: &mut Stream) -> Vec<S> {
    let is_valid = |style: S| style.is_coherent() && fits(style);
    open.retain(|[one, other]| is_valid(S::default().with(*one).with(*other)));

    let mut styles = Vec::new();
    while let Some(&[one, other]) = open.first() {
        let mut style = S::default().with(one).with(other);
        let mut chosen = vec![one, other];
        let mut axes = Vec::from_iter((0..S::NAMES.len()).filter(|axis| ![one.0, other.0].contains(axis)));
        stream.shuffle(&mut axes);

        for axis in axes {
            let mut choices = Vec::from_iter((0..S::NAMES[axis].len()).map(|index| (axis, index)));
            choices.retain(|choice| is_valid(style.with(*choice)));
            stream.shuffle(&mut choices);

            let gain = |new: &Choice| {
                chosen.iter().chain([new]).filter(|it| open.contains(&[*new.min(it), *new.max(it)])).count()
            };
            let best = choices.into_iter().max_by_key(gain).expect("the present choice is valid");
            style = style.with(best);
            chosen.push(best);
        }

        open.retain(|pair| !pair.iter().all(|choice| chosen.contains(choice)));
        styles.push(style);
    }
    styles
}
