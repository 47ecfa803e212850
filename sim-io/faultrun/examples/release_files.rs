//! Writes the shell completions and the man pages of `faultrun`, from the definitions of its commands.
//!
//! `cargo run -p faultrun --example release_files -- DIR` writes `DIR/completions` and `DIR/man`.

use std::path::Path;
use std::process::ExitCode;
use std::{env, fs, io};

use clap_complete::Shell;

fn main() -> ExitCode {
    let [folder] = &env::args_os().skip(1).collect::<Vec<_>>()[..] else {
        eprintln!("error: expected one argument, the folder to write to");
        return ExitCode::from(2);
    };
    match write(folder.as_ref()) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("error: cannot write to {}: {error}", folder.display());
            ExitCode::FAILURE
        }
    }
}

fn write(folder: &Path) -> io::Result<()> {
    let (completions, man) = (folder.join("completions"), folder.join("man"));
    fs::create_dir_all(&completions)?;
    fs::create_dir_all(&man)?;
    let commands = faultrun::app().definition();
    for shell in [Shell::Bash, Shell::Zsh, Shell::Fish] {
        clap_complete::generate_to(shell, &mut commands.clone(), "faultrun", &completions)?;
    }
    clap_mangen::generate_to(commands, man)
}
