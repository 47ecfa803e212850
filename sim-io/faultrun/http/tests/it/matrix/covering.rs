//! Generates few styles that together have all choices, or all pairs of choices.

use std::collections::BTreeSet;

use sim_runtime::rng::Stream;

use super::style::{AXES, Choice, Style, all_choices};

/// The plain style, and each style that differs from it in one choice.
pub(super) fn single_choices() -> impl Iterator<Item = Style> {
    let own = all_choices().filter(|(_, index)| *index > 0);
    [Style::default()].into_iter().chain(own.map(|choice| Style::default().with(choice)))
}

/// Styles that share out the choices, with at most `size` in each.
pub(super) fn in_groups(size: usize) -> Vec<Style> {
    let mut styles = Vec::<Style>::new();
    for choice @ (axis, _) in all_choices().filter(|(_, index)| *index > 0) {
        let has_room = |style: &&mut Style| {
            let own = Vec::from_iter(style.choices().filter(|(_, index)| *index > 0).map(|(axis, _)| axis));
            own.len() < size && !own.contains(&axis) && style.with(choice).is_coherent()
        };
        match styles.iter_mut().find(has_room) {
            Some(style) => *style = style.with(choice),
            None => styles.push(Style::default().with(choice)),
        }
    }
    styles
}

/// Styles that fit, with each choice that fits at least once.
pub(super) fn each_choice(fits: impl Fn(Style) -> bool, stream: &mut Stream) -> Vec<Style> {
    cover(all_choices().map(|choice| [choice; 2]).collect(), fits, stream)
}

/// Styles with each coherent pair of choices at least once.
pub(super) fn each_pair(stream: &mut Stream) -> Vec<Style> {
    let pairs = all_choices().flat_map(|one| all_choices().map(move |other| [one, other]));
    cover(pairs.filter(|[one, other]| one.0 < other.0).collect(), |_| true, stream)
}

/// Each style begins with a pair that is still `open`. The other axes follow in random order, and take the choice that closes most.
fn cover(mut open: BTreeSet<[Choice; 2]>, fits: impl Fn(Style) -> bool, stream: &mut Stream) -> Vec<Style> {
    let is_valid = |style: Style| style.is_coherent() && fits(style);
    open.retain(|[one, other]| is_valid(Style::default().with(*one).with(*other)));

    let mut styles = Vec::new();
    while let Some(&[one, other]) = open.first() {
        let mut style = Style::default().with(one).with(other);
        let mut chosen = vec![one, other];
        let mut axes = Vec::from_iter((0..AXES.len()).filter(|axis| ![one.0, other.0].contains(axis)));
        stream.shuffle(&mut axes);

        for axis in axes {
            let mut choices = Vec::from_iter((0..AXES[axis].len()).map(|index| (axis, index)));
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

#[test]
fn the_generated_styles_have_each_coherent_pair_of_choices() {
    let styles = each_pair(&mut Stream::derive(1, "styles"));
    assert!(styles.iter().all(|style| style.is_coherent() && Style::named(&style.to_string()) == *style));

    for one in all_choices() {
        let with_one = styles.iter().filter(|style| style.with(one) == **style);
        let met = BTreeSet::from_iter(with_one.flat_map(|style| style.choices()));
        for other in all_choices().filter(|other| other.0 != one.0) {
            let pair = Style::default().with(one).with(other);
            assert_eq!(met.contains(&other), pair.is_coherent(), "{pair}");
        }
    }
}
