//! The programs of a service, and how they are started: its keys over the values of its image, as Docker combines them.

use std::time::Duration;

use sim_images::{Config, Healthcheck};

use super::place::Place;
use super::service::path_in_node;
use crate::file::Reader;
use crate::file::syntax::problem::{Problem, Result};
use crate::file::syntax::value::{Dialect, Fields, Value};
use crate::model::cluster::{HealthCheck, Hook, Service, Words};

/// Docker's first check would come after 30 s, which every run would have to simulate.
pub(crate) const DEFAULT_POLL: Duration = Duration::from_millis(250);

/// Docker's interval while a container starts. An entrypoint can pass a check on a temporary server, so checks of an image are
/// no quicker than its file asks for; longer intervals would add up to more than `start_timeout`.
const LONGEST_IMAGE_POLL: Duration = Duration::from_secs(5);

/// Docker's interval and timeout of a health check.
const DEFAULT_TIME: Duration = Duration::from_secs(30);

/// The names that a node without an image has in /etc/passwd or /etc/group.
const ACCOUNTS: [&str; 5] = ["", "root", "user", "nobody", "nogroup"];

impl Reader<'_> {
    /// For a service whose programs come from this machine.
    pub(crate) fn read_programs(&mut self, service: &mut Service, value: Value<'_>) -> Result<()> {
        self.set_path(&mut service.environment, value)?;
        let parts: Vec<_> = ["entrypoint", "command"].into_iter().filter_map(|key| value.get(key)).collect();
        let words =
            parts.iter().map(|part| part.words(Dialect::Compose)).collect::<Result<Vec<_>>>()?.concat();
        if words.first().is_none_or(|first| first.starts_with('-')) {
            let cause = format!("the service `{}` names no program", value.key);
            let help = "add `image`, or begin `command` with a program of this machine";
            return Err(Problem::new(parts.first().unwrap_or(&value).line, cause, help));
        }
        service.command = self.resolved(words, parts[0], Place::of(service).as_ref())?;
        self.read_further_programs(service, value, None)
    }

    pub(crate) fn read_programs_of_image(
        &mut self,
        service: &mut Service,
        value: Value<'_>,
        image: &Config,
    ) -> Result<()> {
        let words = |key| value.get(key).map(|words| words.words(Dialect::Compose)).transpose();
        let (entrypoint, command) = (words("entrypoint")?, words("command")?.unwrap_or_default());
        service.words_of_image = entrypoint.as_ref().map_or(image.entrypoint.clone(), |_| Vec::new());
        let mut entrypoint = entrypoint.unwrap_or_default();
        if entrypoint.is_empty() && command.is_empty() {
            service.words_of_image.extend_from_slice(&image.cmd);
        }
        // `[""]` removes the entrypoint of the image, and unlike `[]` its command, too.
        if entrypoint == [""] {
            entrypoint.clear();
        }
        service.command = [entrypoint, command].concat();
        if !service.has_program() {
            let cause = format!("neither the service `{}` nor its image has a command", value.key);
            return Err(Problem::new(value.line, cause, "add `command`"));
        }
        let flag = |key| Ok(value.get(key).map(Value::flag).transpose()? == Some(true));
        (service.has_init, service.keeps_input_open) = (flag("init")?, flag("stdin_open")?);
        service.groups = value.get("group_add").map_or(Ok(Vec::new()), Value::texts)?;
        self.read_further_programs(service, value, Some(image))
    }

    fn read_further_programs(
        &mut self,
        service: &mut Service,
        value: Value<'_>,
        image: Option<&Config>,
    ) -> Result<()> {
        let place = Place::of(service);
        let health = self.health_check(value.get("healthcheck"), image, place.as_ref())?;
        let hooks = value.get("post_start").map(Value::items).unwrap_or_default();
        let hooks = hooks.into_iter().map(|hook| self.hook(hook, place.as_ref())).collect::<Result<_>>()?;
        (service.health, service.post_start) = (health, hooks);
        service.stop_signal = value.get("stop_signal").map(stop_signal).transpose()?;
        Ok(())
    }

    /// Without an image, there are few names of users.
    pub(crate) fn user(&mut self, value: Option<Value<'_>>, has_image: bool) -> Result<Option<String>> {
        let Some(value) = value else { return Ok(None) };
        let user = if has_image { value.text()? } else { value.text().unwrap_or_default() };
        if has_image || user.split(':').all(|part| ACCOUNTS.contains(&part) || part.parse::<u32>().is_ok()) {
            return Ok(Some(user).filter(|user| !user.is_empty()));
        }
        value.note(format!(
            "`user: {user}` has no effect, since only an image has such users; write a number"
        ));
        Ok(None)
    }

    fn hook(&mut self, value: Value<'_>, place: Option<&Place<'_>>) -> Result<Hook> {
        let fields = value.fields(&["command", "user", "privileged", "working_dir", "environment"])?;
        fields.get("privileged").into_iter().for_each(|key| self.note_no_effect(key));
        let command = fields.get("command").ok_or_else(|| value.invalid("add `command`"))?;
        let given =
            fields.read("environment", |given| given.environment(Dialect::Compose, self.variables))?;
        Ok(Hook {
            command: self.resolved(command.words(Dialect::Compose)?, command, place)?,
            user: self.user(fields.get("user"), place.is_none())?,
            working_dir: fields.read("working_dir", |folder| path_in_node(&folder.text()?, folder))?,
            environment: given
                .into_iter()
                .flatten()
                .filter_map(|(name, value)| Some((name, value?)))
                .collect(),
        })
    }

    /// Each key that is missing or zero has the value of the image.
    fn health_check(
        &mut self,
        value: Option<Value<'_>>,
        image: Option<&Config>,
        place: Option<&Place<'_>>,
    ) -> Result<Option<HealthCheck>> {
        const KEYS: [&str; 7] =
            ["test", "interval", "timeout", "retries", "start_period", "start_interval", "disable"];
        let fields = value.map_or(Ok(Fields(Vec::new())), |value| value.fields(&KEYS))?;
        if fields.read("disable", Value::flag)? == Some(true) {
            return Ok(None);
        }
        let inherited = image.and_then(|image| image.healthcheck.clone()).unwrap_or_default();
        let own_test = fields.get("test").filter(|test| !test.items().is_empty());
        let test = match (own_test, value) {
            (Some(test), _) => match test_words(test, image)? {
                Some(words) => self.resolved(words, test, place)?,
                None => return Ok(None),
            },
            (None, Some(value)) if image.is_none() => return Err(value.invalid("add `test`")),
            (None, _) if inherited.command.is_empty() => return Ok(None),
            (None, _) => inherited.command.clone(),
        };
        let time = |key| {
            let time = fields.read(key, |time| match time.any_duration()? {
                Duration::ZERO => Ok(None),
                short if short.as_millis() == 0 && key != "start_period" => {
                    Err(time.invalid("expected 1ms or more"))
                }
                time => Ok(Some(time)),
            });
            time.map(Option::flatten)
        };
        let Healthcheck { interval, timeout, start_period, start_interval, retries, .. } = inherited;
        let interval = time("interval")?.or(interval);
        let retries =
            fields.read("retries", |retries| retries.count(u32::MAX))?.filter(|own| *own > 0).or(retries);
        let poll = time("start_interval")?.or(start_interval).or(interval);
        Ok(Some(HealthCheck {
            test,
            is_of_image: own_test.is_none(),
            poll: match image {
                Some(_) => poll.unwrap_or(DEFAULT_TIME).clamp(Duration::from_millis(1), LONGEST_IMAGE_POLL),
                None => poll.unwrap_or(DEFAULT_POLL),
            },
            timeout: time("timeout")?.or(timeout).unwrap_or(DEFAULT_TIME),
            interval: interval.unwrap_or(DEFAULT_TIME),
            retries: retries.unwrap_or(3),
            start_period: time("start_period")?.or(start_period).unwrap_or_default(),
        }))
    }
}

/// `None` for `NONE`.
fn test_words(test: Value<'_>, image: Option<&Config>) -> Result<Option<Words>> {
    // As in Docker, further items are arguments of the shell, and no part of the script.
    let shell = image.map_or(vec!["sh".to_owned(), "-c".to_owned()], |image| image.shell.clone());
    let in_shell = |script: &[String]| [&shell[..], script].concat();
    Ok(Some(match test.texts()?.as_slice() {
        script if !test.is_list() => in_shell(script),
        [kind, ..] if kind == "NONE" => return Ok(None),
        [kind, words @ ..] if kind == "CMD" => words.to_vec(),
        [kind] if kind == "CMD-SHELL" => in_shell(&[String::new()]),
        [kind, script @ ..] if kind == "CMD-SHELL" => in_shell(script),
        _ => return Err(test.invalid("begin the list with CMD, CMD-SHELL or NONE")),
    }))
}

fn stop_signal(value: Value<'_>) -> Result<i32> {
    sim_process::signal_number(&value.text()?)
        .ok_or_else(|| value.invalid("expected a signal such as SIGTERM or SIGQUIT"))
}
