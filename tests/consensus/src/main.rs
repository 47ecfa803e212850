//! `campaign`, `replay`, `shrink`, `sweep` and the other commands, for the library after `--library`.

fn main() -> std::process::ExitCode {
    consensus::main()
}
