//! The user that a program starts as, found in the node's `/etc/passwd` and `/etc/group` as a container engine finds it.

use std::rc::Rc;

use sim_ordered::CompactSort;

use super::Process;
use crate::abi::{Credentials, ROOT, USER};
use crate::machine::Machine;
use crate::vfs::Vfs;

/// Container engines accept no larger id.
const MAX_ID: u32 = i32::MAX as u32;

#[derive(Default)]
pub(super) struct UserSettings {
    pub(super) name: Option<String>,
    groups: Vec<String>,
}

impl Process {
    /// Runs the program as `user`, written as for Docker: `name`, `uid`, `name:group` or `uid:gid`. An empty text means root. The
    /// default is user 1000, or that of the image.
    ///
    /// Names are looked up at each start in the node's `/etc/passwd` and `/etc/group`, and the program fails if one is missing. Unless
    /// `user` names a group, the program gets the user's groups from these files. An executable gets the user's home folder as
    /// `HOME`, unless its command sets that variable. Root has the default capabilities of a container.
    ///
    /// Users are simulated: the test needs no privileges, and the program gains none on the real machine.
    ///
    /// ```no_run
    /// # use std::process::Command;
    /// let server = sim_process::exec(&mut Command::new("nginx")).user("root");
    /// ```
    #[must_use]
    pub fn user(mut self, user: impl Into<String>) -> Self {
        self.settings.user.name = Some(user.into());
        self
    }

    /// Adds a supplementary group, by name or number, under the rules of [`Process::user`].
    #[must_use]
    pub fn group(mut self, group: impl Into<String>) -> Self {
        self.settings.user.groups.push(group.into());
        self
    }
}

impl UserSettings {
    /// The credentials of the program, and the home folder if it has a user, on a machine that has its files.
    pub(super) fn resolve(&self, machine: &Rc<Machine>) -> Result<(Credentials, Option<String>), String> {
        let name = match &self.name {
            Some(name) => name.clone(),
            None if self.groups.is_empty() => return Ok((Credentials::default(), None)),
            None => USER.to_string(),
        };
        machine.container.is_in_use.set(true);
        let [passwd, group] = ["/etc/passwd", "/etc/group"].map(|path| {
            String::from_utf8_lossy(&Vfs::as_root(machine).contents(path.as_ref()).unwrap_or_default())
                .into_owned()
        });
        let (credentials, home) = look_up(&name, &self.groups, &passwd, &group)?;
        Ok((credentials, Some(home)))
    }
}

/// A line of `/etc/passwd` or `/etc/group`. Both begin with a name, a password and an id.
struct Account<'a> {
    name: &'a str,
    id: u32,
    rest: Vec<&'a str>,
}

fn accounts(file: &str) -> impl Iterator<Item = Account<'_>> {
    file.lines().map(str::trim).filter(|line| !line.starts_with('#')).filter_map(|line| {
        let mut fields = line.split(':');
        Some(Account { name: fields.next()?, id: id_of(fields.nth(1)?)?, rest: fields.collect() })
    })
}

fn id_of(text: &str) -> Option<u32> {
    text.parse().ok().filter(|id| *id <= MAX_ID)
}

/// The id of a name or number, and its line. A number needs none.
fn find<'a>(file: &'a str, wanted: &str) -> Option<(u32, Option<Account<'a>>)> {
    match id_of(wanted) {
        Some(id) => Some((id, accounts(file).find(|account| account.id == id))),
        None => {
            accounts(file).find(|account| account.name == wanted).map(|account| (account.id, Some(account)))
        }
    }
}

/// The credentials and the home folder of `user`, who is also in the groups `added`.
fn look_up(
    user: &str,
    added: &[String],
    passwd: &str,
    groups: &str,
) -> Result<(Credentials, String), String> {
    let unknown = |kind: &str, name: &str, file: &str| {
        format!(
            "unknown {kind} `{}`: expected a name in {file}, or a number up to {MAX_ID}",
            name.escape_debug()
        )
    };
    let group_id =
        |name: &str| find(groups, name).map(|(id, _)| id).ok_or_else(|| unknown("group", name, "/etc/group"));
    let (user, group) = user.split_once(':').unwrap_or((user, ""));
    let (id, account) = find(passwd, if user.is_empty() { "0" } else { user })
        .ok_or_else(|| unknown("user", user, "/etc/passwd"))?;
    let field = |index: usize| account.as_ref()?.rest.get(index).copied().filter(|text| !text.is_empty());
    let primary = if group.is_empty() { field(0).and_then(id_of).unwrap_or(ROOT) } else { group_id(group)? };

    let mut all = vec![primary];
    if let Some(account) = account.as_ref().filter(|_| group.is_empty()) {
        let is_listed = |members: &&str| members.split(',').any(|member| member == account.name);
        all.extend(
            accounts(groups).filter(|group| group.rest.first().is_some_and(is_listed)).map(|group| group.id),
        );
    }
    for name in added {
        all.push(group_id(name)?);
    }
    all.compact_sort();
    all.dedup();
    Ok((Credentials::in_container(id, primary, all), field(2).unwrap_or("/").to_owned()))
}

#[cfg(test)]
mod tests {
    use super::look_up;

    const PASSWD: &str = "root:x:0:0:root:/root:/bin/sh\n# old:x:7:7\n\nbroken\ndb:x:999:998::/var/lib/db:/bin/sh\n\
                          bare:x:5:6\n db:x:1:1::/second:/bin/sh\n";
    const GROUPS: &str = "root:x:0:\nssl:x:101:other,db\ndb:x:998:\nnot:x:3:db2\nwheel:x:10:root\n";

    fn described(user: &str, added: &[&str], passwd: &str, groups: &str) -> Result<String, String> {
        let added: Vec<_> = added.iter().map(|name| name.to_string()).collect();
        let (found, home) = look_up(user, &added, passwd, groups)?;
        Ok(format!("{}:{} {:?} {home}", found.user.real, found.group.real, found.groups))
    }

    #[test]
    fn finds_users_as_docker_does() {
        for (user, added, expected) in [
            ("", &[][..], "0:0 [0, 10] /root"),
            ("db", &[], "999:998 [101, 998] /var/lib/db"),
            ("999:", &["wheel", "7", "ssl"], "999:998 [7, 10, 101, 998] /var/lib/db"),
            ("db:wheel", &[], "999:10 [10] /var/lib/db"),
            (":ssl", &[], "0:101 [101] /root"),
            ("7", &[], "7:0 [0] /"),
            ("7:8", &[], "7:8 [8] /"),
            ("bare", &[], "5:6 [6] /"),
        ] {
            assert_eq!(described(user, added, PASSWD, GROUPS).as_deref(), Ok(expected), "{user:?}");
        }
        assert_eq!(described("", &[], "", "").as_deref(), Ok("0:0 [0] /"));
    }

    #[test]
    fn names_what_is_unknown() {
        for (user, added, expected) in [
            ("old", &[][..], "unknown user `old`"),
            ("4294967295", &[], "unknown user `4294967295`"),
            ("-1", &[], "unknown user `-1`"),
            ("db:\x1b", &[], "unknown group `\\u{1b}`"),
            ("db", &["staff"], "unknown group `staff`"),
        ] {
            let error = described(user, added, PASSWD, GROUPS).unwrap_err();
            assert!(error.starts_with(expected), "{error}");
        }
    }

    /// A power loss can leave any part of the files.
    #[test]
    fn damaged_files_never_give_a_name_to_root() {
        for (start, end) in (0..PASSWD.len()).flat_map(|end| (0..end).map(move |start| (start, end))) {
            let found = described("db", &[], &PASSWD[start..end], &GROUPS[start.min(GROUPS.len())..]);
            assert!(!found.is_ok_and(|found| found.starts_with("0:")), "{start}..{end}");
        }
    }
}
