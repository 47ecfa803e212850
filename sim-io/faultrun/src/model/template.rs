//! Test templates in the format of Antithesis: folders of commands whose names say when they run.
//!
//! Not here: finding them (`file::extension::templates`), running them (`load::templates`).

use std::collections::BTreeSet;

use sim_runtime::rng::Stream;

use super::cluster::ServiceId;

/// Where a service has its templates.
pub(crate) const TEST_FOLDER: &str = "/opt/antithesis/test/v1";

/// When a command runs.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub(crate) enum Timing {
    First,
    ParallelDriver,
    SerialDriver,
    SingletonDriver,
    Anytime,
    Eventually,
    Finally,
}

impl Timing {
    pub(crate) const PREFIXES: [(&str, Self); 7] = [
        ("first_", Self::First),
        ("parallel_driver_", Self::ParallelDriver),
        ("serial_driver_", Self::SerialDriver),
        ("singleton_driver_", Self::SingletonDriver),
        ("anytime_", Self::Anytime),
        ("eventually_", Self::Eventually),
        ("finally_", Self::Finally),
    ];

    pub(crate) const DRIVERS: [Self; 3] = [Self::ParallelDriver, Self::SerialDriver, Self::SingletonDriver];

    pub(crate) fn is_under_faults(self) -> bool {
        self == Self::Anytime || Self::DRIVERS.contains(&self)
    }
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct TestCommand {
    pub(crate) timing: Timing,
    pub(crate) service: ServiceId,
    /// On the hosts of that service.
    pub(crate) path: String,
}

/// The commands in the folders of one name, in all services. At least one of them runs under faults.
#[derive(Debug)]
pub(crate) struct Template {
    pub(crate) name: String,
    pub(crate) commands: Vec<TestCommand>,
}

impl Template {
    /// `None` if no command has one of the `timings`.
    pub(crate) fn draw(&self, timings: &[Timing], stream: &mut Stream) -> Option<&TestCommand> {
        let fitting: Vec<_> =
            self.commands.iter().filter(|command| timings.contains(&command.timing)).collect();
        (!fitting.is_empty()).then(|| *stream.pick(&fitting))
    }
}

/// The commands of one run.
#[derive(Copy, Clone)]
pub(crate) struct Selection<'a> {
    pub(crate) template: &'a Template,
    pub(crate) first: Option<&'a TestCommand>,
    /// With one, no other driver runs.
    pub(crate) singleton: Option<&'a TestCommand>,
}

impl<'a> Selection<'a> {
    /// `None` without templates.
    pub(crate) fn of_seed(templates: &'a [Template], seed: u64) -> Option<Self> {
        let mut stream = Stream::derive(seed, "test template");
        let template = (!templates.is_empty()).then(|| stream.pick(templates))?;
        let first = template.draw(&[Timing::First], &mut stream);
        let driver = template.draw(&Timing::DRIVERS, &mut stream);
        Some(Self {
            template,
            first,
            singleton: driver.filter(|driver| driver.timing == Timing::SingletonDriver),
        })
    }
}

/// Seed 1, and further seeds that together select each template, `first_` command and singleton, since their times differ.
pub(crate) fn pilot_seeds(templates: &[Template]) -> Vec<u64> {
    const TRIED: u64 = 200;
    let mut known = BTreeSet::new();
    let selects_more = |seed: &u64| {
        let Some(Selection { template, first, singleton }) = Selection::of_seed(templates, *seed) else {
            return *seed == 1;
        };
        let count = known.len();
        known.extend(first.into_iter().chain(singleton).map(|command| &command.path).chain([&template.name]));
        known.len() > count
    };
    (1..=TRIED).filter(selects_more).collect()
}

/// Whether each run has one driver, which runs once. Faults then last as long as it does.
pub(crate) fn have_only_singletons(templates: &[Template]) -> bool {
    let has = |template: &Template, timing| template.commands.iter().any(|command| command.timing == timing);
    !templates.is_empty()
        && templates.iter().all(|template| {
            Timing::DRIVERS
                .iter()
                .all(|timing| has(template, *timing) == (*timing == Timing::SingletonDriver))
        })
}
