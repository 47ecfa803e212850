//! The real processor. Executables choose their code by `cpuid`, which a node cannot hide, so a run can differ on another one.

use serde::{Deserialize, Serialize};

/// The prefixes of the x86 flags that name instruction sets of programs. The other flags change with the kernel.
const INSTRUCTION_SETS: [&str; 23] = [
    "abm", "adx", "aes", "amx", "apx", "avx", "bmi", "erms", "f16c", "fma", "fsrm", "gfni", "movbe",
    "pclmul", "popcnt", "rdrand", "rdseed", "rtm", "sha", "sse", "ssse", "vaes", "vpclmul",
];

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Processor {
    model: String,
    /// Sorted, and separated by spaces.
    features: String,
}

impl Processor {
    /// `None` on systems without `/proc/cpuinfo`, which run no executables in nodes.
    pub(crate) fn here() -> Option<Self> {
        std::fs::read_to_string("/proc/cpuinfo").ok().map(|text| Self::read(&text))
    }

    fn read(cpuinfo: &str) -> Self {
        let field = |name: &str| {
            let mut fields = cpuinfo.lines().filter_map(|line| line.split_once(':'));
            fields.find(|(key, _)| key.trim() == name).map(|(_, value)| value.trim())
        };
        let x86 = field("flags").unwrap_or_default().split_whitespace();
        let x86 = x86.filter(|flag| INSTRUCTION_SETS.iter().any(|prefix| flag.starts_with(prefix)));
        let mut features: Vec<_> =
            x86.chain(field("Features").unwrap_or_default().split_whitespace()).collect();
        features.sort_unstable();
        // Virtual machines of several generations can have the same name.
        let parts = ["model name", "cpu family", "model", "CPU implementer", "CPU part"];
        let model: Vec<_> = parts.into_iter().filter_map(field).collect();
        Self { model: model.join("/"), features: features.join(" ") }
    }

    /// A sentence about the difference, if there is one.
    pub(crate) fn difference_from(&self, recorded: &Self) -> Option<String> {
        let only_in = |word, one: &Self, other: &Self| {
            let is_shared = |feature: &&str| other.features.split(' ').any(|known| known == *feature);
            let features: Vec<_> =
                one.features.split_whitespace().filter(|feature| !is_shared(feature)).collect();
            if features.is_empty() { String::new() } else { format!(", {word} {}", features.join(" ")) }
        };
        (self != recorded).then(|| {
            format!(
                "recorded on the processor {}; this is {}{}{}: programs can behave differently",
                recorded.model,
                self.model,
                only_in("without", recorded, self),
                only_in("with", self, recorded),
            )
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn processors_differ_in_their_model_and_instruction_sets() {
        let x86 = |model, flags| {
            Processor::read(&format!("model\t: {model}\nmodel name : X\nflags : {flags}\n\nmodel : 9"))
        };
        assert_eq!(x86(1, "sse avx2 ibpb").difference_from(&x86(1, "avx2 sse")), None);
        assert_eq!(
            x86(2, "sse sha_ni").difference_from(&x86(1, "sse avx2 aes")).unwrap(),
            "recorded on the processor X/1; this is X/2, without aes avx2, with sha_ni: programs can behave differently"
        );
        let arm = Processor::read("Features : fp asimd\nCPU implementer : 0x41\nCPU part : 0xd0c");
        assert_eq!([arm.model, arm.features], ["0x41/0xd0c", "asimd fp"]);
    }
}
