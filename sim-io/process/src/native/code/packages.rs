//! Tells from the name of a function whose code it is. Go and Rust link a few lines of the user with megabytes of others.

use sim_runtime::rng::hash_name;

/// The first parts of the paths of Go's own packages, and of the names of functions that its compiler generates.
const OF_GO: &str = "archive bufio bytes cmp compress container crypto embed encoding errors flag fmt go hash html internal io iter log \
                     maps math mime net os path reflect regexp runtime slices sort strconv strings syscall testing text time type \
                     unicode unique vendor weak";
const OF_RUST: &str = "addr2line alloc core getopts gimli hashbrown miniz_oxide object rustc_demangle serde_core serde_json std test";
const OF_CPP: [&str; 5] = ["_ZSt", "_ZNS", "_ZNKS", "_ZN9__gnu_cxx", "_ZNK9__gnu_cxx"];
const LIBRARIES: [&str; 10] =
    ["ld", "libc", "libgcc_s", "libjava", "libjimage", "libjli", "libjvm", "libm", "libpthread", "libstdc++"];

#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(crate) enum Package {
    /// The library or runtime of a language. A race is rarely there, and each call of it is a site of the caller.
    Standard,
    /// The function of CPython that runs all bytecodes.
    Python,
    /// With the hash of its name.
    Other(u64),
}

pub(crate) fn is_standard_library(file_name: &str) -> bool {
    file_name.contains(".so")
        && file_name.split(['.', '-']).next().is_some_and(|stem| LIBRARIES.contains(&stem))
}

impl Package {
    /// All of C, and all that has no symbol.
    pub(super) const UNNAMED: Self = Self::Other(0);

    /// Of `example.com/shop/pool.(*Pool).Get[...]`.
    pub(crate) fn of_go(name: &str) -> Self {
        let name = name.split(['[', '(']).next().unwrap_or(name);
        let folders = name.rfind('/').unwrap_or(0);
        // The runtime's functions in assembly have no package.
        let Some(dot) = name[folders..].find('.') else { return Self::Standard };
        let path = &name[..folders + dot];
        let first = path.split(['/', ':']).next();
        if OF_GO.split(' ').any(|it| first == Some(it)) {
            Self::Standard
        } else {
            Self::Other(hash_name(path))
        }
    }

    /// `name` is a result of [`sim_binary::without_arguments`].
    pub(super) fn of_symbol(name: &str) -> Self {
        // Most names of an unoptimised program are these, and they need no parsing.
        if ["_ZN4core", "_ZN5alloc", "_ZN3std"].iter().any(|start| name.starts_with(start))
            && without_hash(name).is_some()
        {
            return Self::Standard;
        }

        // How much of the simulator's own code runs in a node depends on what is logged.
        let is_ours = |name: &str| name.starts_with("sim_") || name.starts_with("tracing");
        match crate_of(name) {
            Some(name) if is_ours(name) || OF_RUST.split(' ').any(|it| it == name) => Self::Standard,
            Some(name) => Self::Other(hash_name(name)),
            None if name == "_PyEval_EvalFrameDefault" => Self::Python,
            None if OF_CPP.iter().any(|start| name.starts_with(start)) => Self::Standard,
            None => Self::UNNAMED,
        }
    }
}

/// The part before the hash of the build, if this is the path of a function of Rust.
pub(super) fn without_hash(name: &str) -> Option<&str> {
    /// `17h`, sixteen digits and `E`.
    const HASH_LEN: usize = 20;

    if !name.starts_with("_ZN") {
        return None;
    }
    // A test has some 200,000 names, and a search in each is slow without optimisation. Nearly all end with the hash.
    let start = name.len().saturating_sub(HASH_LEN);
    if let [b'1', b'7', b'h', .., b'E'] = name.as_bytes()[start..] {
        return Some(&name[..start]);
    }
    Some(name.rsplit_once("17h")?.0)
}

/// The first crate in a mangled name of Rust.
fn crate_of(name: &str) -> Option<&str> {
    let counted = without_hash(name)?.strip_prefix("_ZN")?;
    let (len, rest) = counted.split_at(counted.find(|letter: char| !letter.is_ascii_digit())?);
    // Programs in images may come from a compiler before `v0`, where the implementation of a trait begins as
    // `_$LT$alloc..string..String`.
    rest.get(..len.parse().ok()?)?.split("..").next()?.rsplit('$').next()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_code_of_a_language_is_told_from_that_of_its_users() {
        let other = |name| Package::Other(hash_name(name));
        assert_eq!(Package::of_go("go.etcd.io/raft.(*node).run[a/b.C]"), other("go.etcd.io/raft"));
        assert_eq!(Package::of_go("main.main.func1"), other("main"));
        for name in ["net/http.Get", "aeshashbody", "type:.eq.main.T"] {
            assert_eq!(Package::of_go(name), Package::Standard, "{name}");
        }
        for name in ["_ZN4pool3get17h01E", "_ZN19_$LT$pool..Pool$GT$3get17h01E"] {
            assert_eq!(Package::of_symbol(name), other("pool"), "{name}");
        }
        assert_eq!(
            ["_ZN3std2io17h01E", "_ZNSt5mutex4lockEv"].map(Package::of_symbol),
            [Package::Standard; 2]
        );
        assert_eq!(["_ZN4Pool3getEv", "_ZN99é17h"].map(Package::of_symbol), [Package::UNNAMED; 2]);
    }
}
