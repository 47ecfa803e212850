//! Attributes for what a test needs: [`macro@needs`] for tools, and [`macro@quick`] for seeds.
//!
//! Rust's test harness cannot skip a test that has begun, so the machine is probed when the test is compiled. With `CI=true`
//! nothing is ignored, and the test fails where it uses the missing tool.
#![allow(clippy::disallowed_methods, reason = "the real machine is probed")]

use std::fs::File;
use std::net::UdpSocket;
use std::process::{Command, Stdio};

use proc_macro::{Delimiter, Group, TokenStream, TokenTree};

/// Something that not every machine has.
struct Requirement {
    name: &'static str,
    description: &'static str,
    is_met: fn() -> bool,
}

const REQUIREMENTS: &[Requirement] = &[
    Requirement { name: "absent", description: "a tool that no machine has", is_met: || false },
    Requirement {
        name: "chromium",
        description: "chromium",
        is_met: || succeeds("chromium", &["--version"]),
    },
    Requirement { name: "curl", description: "curl", is_met: || succeeds("curl", &["--version"]) },
    Requirement { name: "ext4", description: "root, mkfs.ext4 and loop devices", is_met: can_mount_ext4 },
    Requirement { name: "gdb", description: "gdb", is_met: || succeeds("gdb", &["--version"]) },
    Requirement { name: "go", description: "golang-go", is_met: || succeeds("go", &["version"]) },
    Requirement { name: "ip", description: "iproute2", is_met: || succeeds("ip", &["-V"]) },
    Requirement {
        name: "ipv6",
        description: "IPv6 on loopback",
        is_met: || UdpSocket::bind("[::1]:0").is_ok(),
    },
    Requirement {
        name: "junit",
        description: "a JDK and junit4",
        is_met: || succeeds("javap", &["-cp", "/usr/share/java/junit4.jar", "org.junit.Test"]),
    },
    Requirement { name: "landlock", description: "Landlock of Linux 6.2", is_met: has_landlock },
    Requirement {
        name: "leveldb",
        description: "libleveldb-dev",
        is_met: || has_header("c++", "leveldb/c.h"),
    },
    Requirement { name: "lmdb", description: "liblmdb-dev", is_met: || has_header("cc", "lmdb.h") },
    Requirement { name: "musl", description: "musl-tools", is_met: || succeeds("musl-gcc", &["--version"]) },
    Requirement { name: "nginx", description: "nginx", is_met: || succeeds("/usr/sbin/nginx", &["-v"]) },
    Requirement { name: "node", description: "nodejs", is_met: || succeeds("node", &["-r", "node:test"]) },
    Requirement { name: "openssl", description: "openssl", is_met: || succeeds("openssl", &["version"]) },
    Requirement {
        name: "postgres",
        description: "postgresql-15",
        is_met: || succeeds("/usr/lib/postgresql/15/bin/postgres", &["-V"]),
    },
    Requirement {
        name: "pytest",
        description: "python3-pytest",
        is_met: || succeeds("/usr/bin/pytest", &["--version"]),
    },
    Requirement { name: "python3", description: "python3", is_met: || succeeds("python3", &["-V"]) },
    Requirement { name: "redis", description: "redis-server", is_met: || succeeds("redis-server", &["-v"]) },
    Requirement {
        name: "script",
        description: "script of util-linux",
        is_met: || succeeds("script", &["-V"]),
    },
    Requirement { name: "socat", description: "socat", is_met: || succeeds("socat", &["-V"]) },
    Requirement { name: "sqlite", description: "libsqlite3-dev", is_met: || has_header("cc", "sqlite3.h") },
    Requirement { name: "ss", description: "iproute2", is_met: || succeeds("ss", &["-V"]) },
];

/// `#[needs(lmdb, leveldb)]` above a test attribute ignores the test unless these requirements are met or `CI` is `true`.
#[proc_macro_attribute]
pub fn needs(names: TokenStream, test: TokenStream) -> TokenStream {
    // Read by `option_env!`, so that cargo compiles the tests again when it changes.
    let is_ci = option_env!("CI") == Some("true");
    let prefix = match ignore_reason(REQUIREMENTS, &names.to_string(), is_ci) {
        Ok(None) => return test,
        // The compiler warns of a second `ignore`.
        Ok(Some(_)) if test.clone().into_iter().any(|token| path_ending_in("ignore", &token).is_some()) => {
            return test;
        }
        Ok(Some(reason)) => format!("#[ignore = {reason:?}]"),
        Err(error) => format!("::core::compile_error!({error:?});"),
    };
    prefix.parse::<TokenStream>().expect("it is Rust").into_iter().chain(test).collect()
}

/// `#[quick(seeds = 10)]` above `#[sim_io::test(seeds = 100)]` replaces the arguments of that attribute, unless the tests are
/// compiled with the variable `FULL_TESTS`, as in `.ci/long full`.
#[proc_macro_attribute]
pub fn quick(arguments: TokenStream, test: TokenStream) -> TokenStream {
    if option_env!("FULL_TESTS").is_some() {
        return test;
    }
    let mut tokens: Vec<TokenTree> = test.into_iter().collect();
    let attribute = tokens.iter_mut().find_map(|token| Some((path_ending_in("test", token)?, token)));
    let (mut path, attribute) = attribute.expect("expected a test attribute below `quick`");
    path.push(Group::new(Delimiter::Parenthesis, arguments).into());
    *attribute = Group::new(Delimiter::Bracket, path.into_iter().collect()).into();
    tokens.into_iter().collect()
}

/// The path in the brackets of an attribute, if it ends with `name`.
fn path_ending_in(name: &str, token: &TokenTree) -> Option<Vec<TokenTree>> {
    let TokenTree::Group(brackets) = token else { return None };
    let path: Vec<_> = brackets
        .stream()
        .into_iter()
        .take_while(|part| !matches!(part, TokenTree::Group(_)) && part.to_string() != "=")
        .collect();
    (brackets.delimiter() == Delimiter::Bracket && path.last()?.to_string() == name).then_some(path)
}

fn ignore_reason(known: &[Requirement], names: &str, is_ci: bool) -> Result<Option<String>, String> {
    let mut missing = Vec::new();
    for name in names.split(',').map(str::trim) {
        let requirement = known.iter().find(|requirement| requirement.name == name);
        let requirement = requirement.ok_or_else(|| format!("unknown requirement `{name}`"))?;
        if !is_ci && !(requirement.is_met)() {
            missing.push(requirement.description);
        }
    }
    Ok((!missing.is_empty()).then(|| format!("skipped: needs {}", missing.join(" and "))))
}

fn succeeds(program: &str, arguments: &[&str]) -> bool {
    let output = Command::new(program).args(arguments).stdin(Stdio::null()).output();
    output.is_ok_and(|output| output.status.success())
}

fn has_header(compiler: &str, header: &str) -> bool {
    succeeds(compiler, &["-E", "-include", header, "-"])
}

#[cfg(target_os = "linux")]
#[expect(unsafe_code, reason = "std has no Landlock")]
fn has_landlock() -> bool {
    // SAFETY: with the flag 1, the call only returns the version.
    unsafe { libc::syscall(libc::SYS_landlock_create_ruleset, 0_usize, 0_usize, 1) >= 3 }
}

#[cfg(not(target_os = "linux"))]
fn has_landlock() -> bool {
    false
}

fn can_mount_ext4() -> bool {
    succeeds("mkfs.ext4", &["-V"])
        && File::options().write(true).open("/dev/loop-control").is_ok()
        // Needs the same capability as a mount.
        && succeeds("unshare", &["--mount", "true"])
}

#[cfg(test)]
mod tests {
    use super::*;

    const KNOWN: &[Requirement] = &[
        Requirement { name: "shell", description: "a shell", is_met: || succeeds("sh", &["-c", ""]) },
        Requirement { name: "absent", description: "a tool", is_met: || succeeds("/no/such/tool", &[]) },
    ];

    #[test]
    fn a_missing_tool_is_named_in_the_reason() {
        assert_eq!(ignore_reason(KNOWN, "shell", false), Ok(None));
        assert_eq!(
            ignore_reason(KNOWN, "shell, absent", false),
            Ok(Some("skipped: needs a tool".to_owned()))
        );
    }

    #[test]
    fn nothing_is_ignored_in_ci() {
        assert_eq!(ignore_reason(KNOWN, "absent", true), Ok(None));
    }

    #[test]
    fn a_misspelt_requirement_is_an_error_in_ci_too() {
        assert_eq!(ignore_reason(KNOWN, "shel", true), Err("unknown requirement `shel`".to_owned()));
    }
}
