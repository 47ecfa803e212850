//! Fail points: the macro, and its entry in the catalogue of all that were linked.
//!
//! Two things keep a fail point off in production. Without the feature `simulator`, it is the constant `false`. Cargo can unify that
//! feature into a production executable, so with it a fail point still asks the [`Backend`], and only a run answers `true`.
//!
//! Not here: when it fires (`fail_point` in crate `sim-runtime`).

use crate::backend::Backend;

/// Defines the macro with one text for both builds. A `cfg` in its expansion would test the features of the caller's crate.
macro_rules! documented {
    ($definition:item) => {
        /// Returns `true` in some seeds of a simulation, so that the program takes a rare path. Outside a simulation it is always `false`.
        ///
        /// ```
        /// fn batch_size(waiting: usize) -> usize {
        ///     if sim_hooks::fail_point!("a batch of one") { 1 } else { waiting }
        /// }
        /// assert_eq!(batch_size(8), 8);
        /// ```
        ///
        /// Each seed enables other fail points, each with a rate of its own. A fail point fires at most 100 times on a node, and never
        /// after the faults have ended. The program must be correct whether it fires or not.
        ///
        /// The name is optional. A stored timeline finds a fail point by its crate and name, or else by its function.
        ///
        /// In a build without the simulator, the macro is the constant `false`, and the compiler removes the rare path.
        #[macro_export]
        $definition
    };
}

#[cfg(not(feature = "simulator"))]
documented! {
    macro_rules! fail_point {
        ($($name:literal $(,)?)?) => {{
            $(const _: &str = $name;)?
            false
        }};
    }
}

#[cfg(feature = "simulator")]
documented! {
    macro_rules! fail_point {
        ($($name:literal $(,)?)?) => {{
            fn fail_point() -> &'static str {
                ::std::any::type_name_of_val(&fail_point)
            }
            static SITE: $crate::backend::FailPoint = $crate::backend::FailPoint {
                name: [$($name,)? ""][0],
                label: ::std::concat!("fail point ", $("\"", $name, "\" ",)? "at ", ::std::file!(), ":", ::std::line!()),
                module: ::std::module_path!(),
                function: fail_point,
                line: ::std::line!(),
            };
            $crate::backend::inventory::submit! { $crate::backend::ListedFailPoint(&SITE) }
            SITE.fires()
        }};
    }
}

/// A fail point in the source.
#[derive(Debug)]
pub struct FailPoint {
    /// Empty if it has none.
    pub name: &'static str,
    /// How reports name it: `fail point "name" at file:line`.
    pub label: &'static str,
    /// The module, as `module_path!()` says.
    pub module: &'static str,
    /// Returns the path of an item in the function that contains it.
    pub function: fn() -> &'static str,
    /// The line.
    pub line: u32,
}

impl FailPoint {
    /// Asks the simulator. Inlined, the load of the backend would be an atomic operation of the program, at which threads switch.
    #[inline(never)]
    pub fn fires(&'static self) -> bool {
        Backend::linked().is_some_and(|backend| (backend.fail_point)(self))
    }
}

/// An entry of the catalogue.
#[derive(Debug)]
pub struct ListedFailPoint(pub &'static FailPoint);

inventory::collect!(ListedFailPoint);
