//! Reads the lists of faults: that of `x-faultrun` or `--faults`, and those of services.
//!
//! A name is `FAULT`, `no_FAULT`, `FAULT:SERVICE` or `no_FAULT:SERVICE`. The names of a list apply from left to right.

use std::time::Duration;

use sim_io::FaultKind;

use super::has_new_versions;
use crate::file::Reader;
use crate::file::compose::project::EXTENSION;
use crate::file::syntax::problem::{Problem, Result, suggestion};
use crate::file::syntax::value::Value;
use crate::model::cluster::{Load, Service, ServiceId, Test};
use crate::model::faults::{self, DEFAULT, Exposure, Fault, FaultSet, Faults, ROLLBACK, UPGRADE};

/// The faults that the names so far have chosen.
struct Selection<'a> {
    services: &'a [Service],
    /// The members of `default` that depend on the file.
    usual: FaultSet,
    test: &'a Test,
    /// Those that were named without a service.
    general: FaultSet,
    exposures: Vec<Exposure>,
    /// By service: those that were named for it.
    aimed: Vec<FaultSet>,
    /// Whether the list has had a name. One that begins with a removal means the default faults.
    has_begun: bool,
}

/// A name without its service.
struct Change {
    faults: FaultSet,
    removes: bool,
}

impl Selection<'_> {
    /// The error is a suggestion.
    fn change(&self, name: &str, is_for_service: bool) -> std::result::Result<Change, String> {
        let (plain, removes) = match name.strip_prefix("no_") {
            Some(plain) => (plain, true),
            None => (name, false),
        };
        let is_rollback = plain == ROLLBACK && has_new_versions(self.services);
        let rollback = is_rollback.then(|| [Fault::Own(ROLLBACK.to_owned())].into());
        let Some(mut faults) = rollback.or_else(|| faults::named(plain, &self.usual)) else {
            if [UPGRADE, ROLLBACK].contains(&plain) {
                return Err("it needs a new version, as from `--upgrade SERVICE=IMAGE`".to_owned());
            }
            let known = faults::names();
            let own = self.usual.iter().filter(|fault| matches!(fault, Fault::Own(_)));
            return Err(suggestion(plain, known.iter().map(String::as_str).chain(own.map(Fault::name))));
        };
        if is_for_service && faults.iter().any(|fault| fault.name() == plain && !fault.is_of_services()) {
            return Err(format!(
                "`{plain}` concerns the whole cluster; name it in the top-level `{EXTENSION}`, without a service"
            ));
        }
        let has_service =
            self.test.operator.iter().any(|command| command.name == plain && command.service.is_some());
        if is_for_service && (has_service || plain == UPGRADE || is_rollback) {
            return Err(format!("the definition of `{plain}` names its service; change it there"));
        }
        if !removes && self.test.load.workload().is_none() && faults.contains(&Fault::PauseClient) {
            return Err("it pauses a client during an operation, so it needs a `workload`".to_owned());
        }
        // A server may exit when it loses a process, and is then restarted as after a kill.
        if removes && faults.contains(&Fault::Kind(FaultKind::Kill)) {
            faults.insert(Fault::KillProcess);
        }
        faults.retain(|fault| !is_for_service || fault.is_of_services());
        Ok(Change { faults, removes })
    }

    /// Applies a name of the top-level list or of `--faults`.
    fn add(&mut self, word: &str) -> std::result::Result<(), String> {
        let (name, service) =
            word.split_once(':').map_or((word, None), |(name, service)| (name, Some(service)));
        let change = self.change(name, service.is_some())?;
        if let Some(service) = service.filter(|_| change.faults.is_empty()) {
            return Err(format!("to exempt that service, write `no_default:{service}`"));
        }
        if !std::mem::replace(&mut self.has_begun, true) && change.removes {
            self.add(DEFAULT)?;
        }
        if let Some(service) = service {
            let names = || self.services.iter().map(|service| service.name.as_str());
            let id = names().position(|known| known == service);
            self.apply(
                &change,
                id.ok_or_else(|| {
                    format!("no service is named `{service}`; {}", suggestion(service, names()))
                })?,
            );
            return Ok(());
        }
        let struck = self.exposures.iter_mut().map(|exposure| &mut exposure.struck);
        if change.removes {
            let sets = struck.chain(&mut self.aimed).chain([&mut self.general]);
            sets.for_each(|set| set.retain(|fault| !change.faults.contains(fault)));
        } else {
            struck.chain([&mut self.general]).for_each(|set| set.extend(change.faults.iter().cloned()));
        }
        Ok(())
    }

    fn apply(&mut self, change: &Change, service: ServiceId) {
        let (Exposure { struck, spared }, aimed) = (&mut self.exposures[service], &mut self.aimed[service]);
        for fault in &change.faults {
            for (set, has_it) in
                [(&mut *struck, !change.removes), (aimed, !change.removes), (spared, change.removes)]
            {
                if has_it {
                    set.insert(fault.clone())
                } else {
                    set.remove(fault)
                };
            }
        }
    }

    /// Applies the list of a service. Beside `--faults`, it can only take faults away.
    fn add_own_list(&mut self, list: Value<'_>, service: ServiceId, only_limits: bool) -> Result<()> {
        if list.is_map() {
            return Err(list.invalid("expected a list, such as `[kill, pause]`"));
        }
        let (before, aimed) = (self.exposures[service].clone(), std::mem::take(&mut self.aimed[service]));
        // A rolling deploy spares the services that kills spare.
        let all = Fault::built_in().filter(|fault| *fault != Fault::RollingDeploy);
        let everything = Change { faults: all.chain(self.usual.iter().cloned()).collect(), removes: true };
        let changes = list
            .items()
            .into_iter()
            .map(|name| self.change(&name.text()?, true).map_err(|help| name.invalid(help)));
        let changes = changes.collect::<Result<Vec<_>>>()?;
        if changes.first().is_none_or(|first| !first.removes) {
            self.apply(&everything, service);
        }
        changes.iter().for_each(|change| self.apply(change, service));
        if only_limits {
            self.exposures[service].struck.retain(|fault| before.struck.contains(fault));
        }
        // A name with this service is the more specific one.
        self.apply(&Change { faults: aimed, removes: false }, service);
        self.apply(&Change { faults: before.spared, removes: true }, service);
        Ok(())
    }

    /// The loss of the only host of a service loses its data in any system, so such a service must be named.
    fn keep_losses_to_replicas(&mut self) -> std::result::Result<(), Fault> {
        for loss in [Fault::LostDisk, Fault::LostHost] {
            for (id, service) in self.services.iter().enumerate() {
                let peers = self.services.iter().filter(|other| other.family() == service.family());
                if peers.map(|other| other.replicas).sum::<u16>() < 2 && !self.aimed[id].contains(&loss) {
                    self.exposures[id].struck.remove(&loss);
                }
            }
            if self.general.contains(&loss)
                && !self.exposures.iter().any(|exposure| exposure.struck.contains(&loss))
            {
                return Err(loss);
            }
        }
        Ok(())
    }

    fn into_faults(self, longest_outage: Option<Duration>) -> Faults {
        let struck = self.exposures.iter().flat_map(|exposure| &exposure.struck);
        let general =
            self.general.iter().filter(|fault| !fault.is_of_services() || matches!(fault, Fault::Own(_)));
        let (deploy, ids) = (&Fault::RollingDeploy, 0..self.services.len());
        let is_named =
            |id: ServiceId| self.aimed[id].contains(deploy) || self.exposures[id].spared.contains(deploy);
        let is_deployed = |id: &ServiceId| {
            let Exposure { struck, spared } = &self.exposures[*id];
            struck.contains(deploy) && (is_named(*id) || !spared.contains(&Fault::Kind(FaultKind::Kill)))
        };
        let deployed = ids.clone().any(is_named).then(|| ids.filter(is_deployed).collect());
        Faults {
            enabled: struck.chain(general).cloned().collect(),
            services: self.exposures,
            deployed,
            longest_outage,
        }
    }
}

impl Reader<'_> {
    /// `entries` are those of `services`.
    pub(crate) fn faults(&self, test: &Test, services: &[Service], entries: &[Value<'_>]) -> Result<Faults> {
        let key = |name| self.root.get(EXTENSION).and_then(|extension| extension.get(name));
        let longest_outage = key("longest_outage").map(Value::positive_duration).transpose()?;
        let mut selection = Selection {
            services,
            usual: usual(test, services, longest_outage.is_some()),
            test,
            general: FaultSet::new(),
            exposures: vec![Exposure::default(); services.len()],
            aimed: vec![FaultSet::new(); services.len()],
            has_begun: false,
        };
        add_list_of_file(&mut selection, key("faults"), longest_outage.is_some())?;
        let (has_flag, of_file) = (!self.flags.faults.is_empty(), selection.exposures.clone());
        if has_flag {
            selection.has_begun = false;
            selection.general.clear();
            selection.exposures.fill(Exposure::default());
            selection.aimed.fill(FaultSet::new());
        }
        for name in &self.flags.faults {
            let unknown =
                |help| Problem::without_place(format!("unknown fault `{name}` in `--faults`"), help);
            selection.add(name).map_err(unknown)?;
        }
        // A list of faults says what strikes during the upgrade.
        if has_flag && has_new_versions(services) && !self.flags.has_no_upgrade() {
            selection.add(UPGRADE).expect("it is known");
        }
        let is_on = |name: &str| selection.general.contains(&Fault::Own(name.to_owned()));
        if has_new_versions(services) && is_on(ROLLBACK) && !is_on(UPGRADE) {
            return Err(Problem::without_place("`rollback` needs the upgrade", "remove `no_upgrade`"));
        }
        if let Some(key) = key("longest_outage").filter(|_| !selection.general.contains(&Fault::LongOutage)) {
            key.note("`longest_outage` has no effect, since the faults do not include `long_outage`");
        }
        for (id, entry) in entries.iter().enumerate() {
            // What the file spares stays spared, unless the flag names that service.
            let faults = of_file[id].spared.difference(&selection.aimed[id]).cloned().collect();
            selection.apply(&Change { faults, removes: true }, id);
            let fields =
                entry.get(EXTENSION).map(|extension| extension.entries()).transpose()?.unwrap_or_default();
            for field in fields {
                match field.key {
                    "faults" => selection.add_own_list(field, id, has_flag)?,
                    key => field.note(format!("`{key}` has no effect inside a service; only `faults` has. Move it to the top-level `{EXTENSION}`")),
                }
            }
        }
        selection.keep_losses_to_replicas().map_err(|loss| {
            let name = loss.name();
            let help = format!("give a service `replicas`, or name one that the others can do without, as in `{name}:SERVICE`");
            Problem::without_place(format!("`{name}` finds no service with several hosts"), help)
        })?;
        let has_asked = has_flag && !selection.general.is_empty();
        let faults = selection.into_faults(longest_outage);
        if has_asked && faults.is_empty() {
            let help = "name a service, as in `kill:SERVICE`, or use `--faults none`";
            return Err(Problem::without_place("the file exempts every service from `--faults`", help));
        }
        Ok(faults)
    }
}

/// A list in the file does not switch off what other keys of the file ask for.
fn add_list_of_file(
    selection: &mut Selection<'_>,
    list: Option<Value<'_>>,
    has_longest_outage: bool,
) -> Result<()> {
    let Some(list) = list else {
        selection.add(DEFAULT).expect("it is a group");
        return Ok(());
    };
    if list.is_map() {
        return Err(list.invalid("expected a list, such as `[partitions, kill:worker]`"));
    }
    for name in list.items() {
        if name.is_map() {
            return Err(name.invalid("write no space after the colon, as in `kill:worker`"));
        }
        selection.add(&name.text()?).map_err(|help| name.invalid(help))?;
    }
    let (texts, usual) = (list.texts()?, selection.usual.clone());
    for fault in usual
        .iter()
        .filter(|fault| matches!(fault, Fault::Own(_)) || **fault == Fault::LongOutage && has_longest_outage)
    {
        let is_named = |text: &String| text.trim_start_matches("no_").split(':').next() == Some(fault.name());
        if !texts.iter().any(is_named) {
            selection.add(fault.name()).expect("it is known");
        }
    }
    Ok(())
}

/// A client without a workload and the commands of a test template have their own limits, and do not pause for an outage.
fn usual(test: &Test, services: &[Service], has_longest_outage: bool) -> FaultSet {
    let has_workload = test.load.workload().is_some();
    let waits = matches!(test.load, Load::None | Load::Http(_) | Load::Tests(_) | Load::Workload(..));
    let upgrade = (!test.upgrades.is_empty() || has_new_versions(services)).then_some(UPGRADE);
    let own = test.operator.iter().map(|command| command.name.as_str()).chain(upgrade);
    let further = [
        (Fault::KillProcess, true),
        (Fault::HoldThreads, true),
        (Fault::PauseClient, has_workload),
        (Fault::LongOutage, waits || has_longest_outage),
    ];
    let further = further.into_iter().filter_map(|(fault, is_usual)| is_usual.then_some(fault));
    own.map(|name| Fault::Own(name.to_owned())).chain(further).collect()
}
