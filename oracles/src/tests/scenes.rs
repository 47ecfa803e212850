//! Runs scenes: one that must violate a property, and a similar one that must not.

use crate::property::{Premise, Property};
use sim_runtime::verdict::Findings;

use crate::tests::script::Script;

/// The property or premise of a scene.
#[derive(Copy, Clone)]
pub enum Subject {
    Property(Property),
    Premise(Premise),
}

impl Subject {
    fn name(self) -> &'static str {
        match self {
            Self::Property(property) => property.name(),
            Self::Premise(premise) => premise.name(),
        }
    }
}

fn play(scene: fn(&mut Script), disabled: &[&'static str]) -> Findings {
    let mut script = Script::new(3, disabled, None);
    scene(&mut script);
    script.found().clone()
}

/// The scene breaks its subject, breaks no other property, and nobody sees it when that one oracle is off.
pub fn is_caught_by_its_oracle_alone(subject: Subject, scene: fn(&mut Script)) {
    let seen = play(scene, &[]);
    let unseen = play(scene, &[subject.name()]);
    match subject {
        Subject::Property(property) => {
            assert!(!seen.failures.is_empty(), "{} was not violated", property.name());
            for failure in &seen.failures {
                assert_eq!(failure.property, property.name(), "{failure:?}");
                assert!(!failure.shape.contains(|c: char| c.is_ascii_digit()), "{:?}", failure.shape);
                assert!(failure.evidence.contains(|c: char| c.is_ascii_digit()), "{:?}", failure.evidence);
            }
            assert_eq!(unseen.failures, [], "somebody else saw it");
        }
        Subject::Premise(premise) => {
            assert!(seen.premise.contains_key(premise.name()), "{:?}", seen.premise);
            assert!(!unseen.premise.contains_key(premise.name()), "{:?}", unseen.premise);
            assert_eq!(seen.failures, [], "a premise is no outcome");
        }
    }
}

/// The scene comes close and breaks nothing.
pub fn is_no_violation(subject: Subject, scene: fn(&mut Script)) {
    let found = play(scene, &[]);
    assert_eq!(found.failures, []);
    if let Subject::Premise(premise) = subject {
        assert!(!found.premise.contains_key(premise.name()), "{:?}", found.premise_evidence);
    }
}

/// Declares scenes: each is played as a test of its own.
macro_rules! scenes {
    ($subject:expr; $($(#[$doc:meta])* $wrong:ident $bad:expr, $right:ident $good:expr;)*) => {
        $(
            $(#[$doc])*
            #[test]
            fn $wrong() {
                $crate::tests::scenes::is_caught_by_its_oracle_alone($subject, $bad);
            }
            $(#[$doc])*
            #[test]
            fn $right() {
                $crate::tests::scenes::is_no_violation($subject, $good);
            }
        )*
    };
}
