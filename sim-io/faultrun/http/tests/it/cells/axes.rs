//! A style has one choice on each of several independent axes. The first choice of each axis is the plain one.

/// The index of an axis, and that of one of its choices.
pub(crate) type Choice = (usize, usize);

/// The default is the plain style.
pub(crate) trait Axes: Copy + Eq + Default {
    /// The names of the choices of each axis.
    const NAMES: &[&[&str]];

    /// Whether its choices can be those of one correct server. A plain choice goes with any other.
    fn is_coherent(self) -> bool;

    fn choices(self) -> impl Iterator<Item = Choice>;

    fn with(self, choice: Choice) -> Self;

    fn all_choices() -> impl Iterator<Item = Choice> {
        Self::NAMES
            .iter()
            .enumerate()
            .flat_map(|(axis, names)| (0..names.len()).map(move |index| (axis, index)))
    }

    /// As in `uuid+cursor`.
    fn name(self) -> String {
        let own = self.choices().filter(|(_, index)| *index > 0);
        let names = Vec::from_iter(own.map(|(axis, index)| Self::NAMES[axis][index]));
        if names.is_empty() { "plain".to_owned() } else { names.join("+") }
    }

    /// The reverse of [`Self::name`].
    fn named(names: &str) -> Self {
        let choice =
            |name| Self::all_choices().find(|(axis, index)| Self::NAMES[*axis][*index] == name).expect(name);
        names.split('+').map(choice).fold(Self::default(), Self::with)
    }
}

/// Defines an enum for each axis, and the struct `Style`, which needs a method `has_conflict`.
macro_rules! axes {
    ($($(#[$about:meta])* $field:ident: $axis:ident { $plain:ident, $($(#[$doc:meta])* $choice:ident $name:literal,)+ })+) => {
        $(
            $(#[$about])*
            #[derive(Copy, Clone, PartialEq, Eq, Default)]
            pub(super) enum $axis { #[default] $plain, $($(#[$doc])* $choice,)+ }
        )+

        #[derive(Copy, Clone, PartialEq, Eq, Default)]
        pub(super) struct Style { $(pub(super) $field: $axis,)+ }

        impl $crate::cells::Axes for Style {
            const NAMES: &[&[&str]] = &[$(&["plain", $($name,)+],)+];

            fn is_coherent(self) -> bool {
                !self.has_conflict()
            }

            fn choices(self) -> impl Iterator<Item = $crate::cells::Choice> {
                [$(self.$field as usize,)+].into_iter().enumerate()
            }

            fn with(mut self, (axis, index): $crate::cells::Choice) -> Self {
                let setters: &[fn(&mut Self, usize)] =
                    &[$(|style, index| style.$field = [$axis::$plain, $($axis::$choice,)+][index],)+];
                setters[axis](&mut self, index);
                self
            }
        }
    };
}

pub(crate) use axes;
