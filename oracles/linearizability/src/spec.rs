//! Specifications: the outputs of an object that one client at a time uses.
//!
//! ```text
//!   Spec ── step ──────► transitions between plain states, for brute force, replays and tests
//!        ── footprint ─► values that a call reads and writes, to find operations that cannot matter
//!        ── compile ───► Machine: the same transitions between numbered states, for the search
//! ```
//!
//! Invariants: `step` is deterministic, so an unknown operation is a step without a check of its output; a machine agrees
//! with `step`.
//! Not here: the models themselves (`models/`), the general machine (`table.rs`).

use std::fmt::Debug;

use crate::history::OpId;

/// A sequential object.
pub trait Spec {
    /// Input of a call. Unknown operations with equal inputs are interchangeable.
    type Input: Ord + Debug;
    /// Output of a call.
    type Output: Debug;
    /// State of the object.
    type State: Clone + Ord + Debug;
    /// The compiled object for one key of one history.
    type Machine<'h>: Machine
    where
        Self: 'h;

    /// The state before the first operation.
    fn initial(&self) -> Self::State;

    /// The state after `input`, or `None` if its output in `state` is not `output`. Without an `output`, which stands for an
    /// unknown outcome, the output is not checked.
    fn step(
        &self,
        state: &Self::State,
        input: &Self::Input,
        output: Option<&Self::Output>,
    ) -> Option<Self::State>;

    /// The values that the call reads and writes. See [`Footprint`] for the requirements.
    fn footprint<'a>(&self, input: &'a Self::Input, output: Option<&'a Self::Output>) -> Footprint<'a>;

    /// Compiles the calls of one key, in the order of their invocations. Call `i` is operation `i` of the machine.
    fn compile<'h>(&'h self, calls: Vec<Call<'h, Self::Input, Self::Output>>) -> Self::Machine<'h>;

    /// The effect of the call on the whole value of the object, for the near-linear algorithm. By default the object is
    /// searched instead.
    ///
    /// Requirement: with these effects, starting from [`Spec::first_value`], the same histories are legal.
    fn shape<'a>(&self, input: &'a Self::Input, output: Option<&'a Self::Output>) -> Shape<'a> {
        let _ = (input, output);
        Shape::Unsupported
    }

    /// The initial value, for [`Spec::shape`].
    fn first_value(&self) -> Whole<'static> {
        Whole::Absent
    }

    /// The description of the call for explanations, with the `name` of each value.
    fn phrase(
        &self,
        input: &Self::Input,
        output: Option<&Self::Output>,
        name: &dyn Fn(u64) -> String,
    ) -> Phrase;

    /// The name of an operation in explanations: `put#7`.
    fn operation_name(&self, id: OpId, phrase: &Phrase) -> String {
        format!("{}{id}", phrase.verb)
    }

    /// Its name with its argument, where an explanation introduces it: `put#7(5)`.
    fn introduction(&self, id: OpId, phrase: &Phrase) -> String {
        let name = self.operation_name(id, phrase);
        if phrase.argument.is_empty() { name } else { format!("{name}({})", phrase.argument) }
    }

    /// The name of a value of a [`Footprint`] in explanations.
    fn value_name(&self, value: u64) -> String {
        value.to_string()
    }
}

/// One operation as a specification sees it.
#[derive(Debug)]
pub struct Call<'h, I, O> {
    /// The input.
    pub input: &'h I,
    /// The output; `None` if unknown.
    pub output: Option<&'h O>,
}

impl<I, O> Clone for Call<'_, I, O> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<I, O> Copy for Call<'_, I, O> {}

/// Description of a call: `verb#7(argument) saw 5`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Phrase {
    /// `put`
    pub verb: &'static str,
    /// `8`, or empty.
    pub argument: String,
    /// `7`, if the output contains the value of the object.
    pub saw: Option<String>,
}

/// The values that a call reads and writes.
///
/// Requirement: if all calls that read or write one of a set of values are removed from a legal sequence, the rest must be
/// legal, unless a removed call is `Fixed` or a remaining one is `opaque`. The same holds for a single write whose value is
/// never read. So unknown writes that were never read are ignored, and violations are reduced to the relevant operations.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Footprint<'a> {
    /// Values without which the call would not have been legal (or, if it is unknown, not effective).
    pub sees: Touch<'a>,
    /// Values that the object holds right after the call because of it.
    pub writes: Touch<'a>,
    /// The effect on the state.
    pub role: Role,
    /// The answer depends on the state beyond the values that it sees ("something else was there").
    pub opaque: bool,
}

/// The values of a [`Footprint`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Touch<'a> {
    /// None, or only ones (absence, emptiness) that no deletable call writes.
    Nothing,
    /// One whole value.
    Value(u64),
    /// Elements of a collection. Never equal to a whole value.
    Elements(&'a [u64]),
}

/// The effect of a call on the state.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    /// Changes no state in which it is legal. Deleting it from a legal sequence is always sound.
    Read,
    /// Changes the state through the values that it writes.
    Write,
    /// Changes the state in some other way: never deleted.
    Fixed,
}

/// The whole value of an object.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Whole<'a> {
    /// Nothing.
    Absent,
    /// A number.
    Number(u64),
    /// Elements in the order in which they were appended.
    List(&'a [u64]),
}

/// The effect of a call on the whole value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Shape<'a> {
    /// Changes nothing; the value was this.
    Read(Whole<'a>),
    /// Stores this value.
    Store(Whole<'a>),
    /// Replaces the first value by the second, which is different. With a known outcome, it succeeded.
    Swap(Whole<'a>, Whole<'a>),
    /// Appends an element to a list or to an absent value. With a known outcome, it succeeded.
    Append(u64),
    /// Changes nothing; the value was not this.
    ReadOther(Whole<'a>),
    /// Changes nothing; the value was a number.
    ReadNumber,
    /// Changes nothing; the value is not known.
    NoEffect,
    /// Not legal in any state.
    Impossible,
    /// Not supported by the near-linear algorithm.
    Unsupported,
}

/// A number that stands for a state of a [`Machine`].
pub type StateId = u32;

/// A specification over numbered states, for the calls of one key, numbered in the order of their invocations.
pub trait Machine {
    /// The state before the first operation.
    fn initial(&mut self) -> StateId;

    /// The state after operation `op`, or `None` when `state` does not answer so. Equal states have equal numbers.
    fn step(&mut self, state: StateId, op: u32) -> Option<StateId>;

    /// True only if no sequence of this key's operations leads from `state` to one in which `op` is legal.
    /// It prunes; saying `false` is always right.
    fn out_of_reach(&self, state: StateId, op: u32) -> bool {
        let _ = (state, op);
        false
    }

    /// The same for `op` together with all reads invoked after it (of larger numbers), none of which is placed yet.
    fn future_out_of_reach(&self, state: StateId, op: u32) -> bool {
        self.out_of_reach(state, op)
    }
}
