//! The surroundings of the client in one run.

use std::any::Any;
use std::cell::RefCell;
use std::ops::Deref;
use std::rc::Rc;
use std::time::Duration;

use sim_runtime::secrets::Secrets;

use super::testbed::Testbed;
use crate::plan::hosts::Hosts;
use crate::plan::pairs::Pairs;

/// The settings of a run. It dereferences to its [`Testbed`].
pub struct Context {
    pub testbed: Box<dyn Testbed>,
    pub cluster: Hosts,
    pub purpose: Purpose,
    pub limits: Limits,
    /// All contexts of one run must have the same.
    pub memory: Rc<Memory>,
    /// The secrets of the cluster file.
    pub masked: Secrets,
    /// The plan of a seed that sends pairs of requests.
    pub pairs: Option<Pairs>,
    /// Whether threads of the hosts are paused in this run.
    pub has_holds: bool,
    /// Whether the run begins with the disks of an earlier first start.
    pub has_saved_disks: bool,
    /// The name of the check of the upgrade, if the campaign has one.
    pub upgrade: Option<&'static str>,
    /// Whether the user has a final check, which further items could fail.
    pub has_final_check: bool,
    /// Whether the further collections of a large document are left to other runs.
    pub has_only_main: bool,
}

#[derive(Copy, Clone, PartialEq, Eq)]
pub enum Purpose {
    FirstStart,
    FirstStartOfNewVersion,
    Pilot,
    Seed,
}

/// The time limits of the cluster file.
#[derive(Copy, Clone)]
pub struct Limits {
    pub start_timeout: Duration,
    pub operation_timeout: Duration,
    pub settle: Option<Duration>,
}

/// What the tasks and the checks of the client share in a run: one value of each type.
#[derive(Default)]
pub struct Memory(RefCell<Vec<Rc<dyn Any>>>);

impl Deref for Context {
    type Target = dyn Testbed;

    fn deref(&self) -> &Self::Target {
        &*self.testbed
    }
}

impl Context {
    /// Whether a failure of the client counts.
    pub(crate) fn is_judged(&self) -> bool {
        self.purpose == Purpose::Seed
    }

    /// Whether some seeds send pairs of requests. A campaign with a new version has only deploys.
    pub(crate) fn has_pairs(&self) -> bool {
        self.plan().has_pairs() && self.upgrade.is_none()
    }

    pub(crate) fn shared<T: Default + 'static>(&self) -> Rc<T> {
        let mut all = self.memory.0.borrow_mut();
        let found = all.iter().find_map(|value| value.clone().downcast().ok());
        found.unwrap_or_else(|| {
            let new = Rc::new(T::default());
            all.push(new.clone());
            new
        })
    }

    /// Waits for a `step` that has time limits of its own.
    pub(crate) async fn without_limit<T>(&self, step: impl Future<Output = T>) -> T {
        let was_unlimited = self.set_unlimited(true);
        let result = step.await;

        self.set_unlimited(was_unlimited);
        self.allow(Duration::ZERO);
        result
    }
}
