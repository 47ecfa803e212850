//! PostgreSQL 15, as Debian ships it, with the user `shop` and the table `orders`.
//!
//! `initdb` takes longer than several runs. So it runs once, in a simulation of its own, which gives the same files each time.

use std::error::Error;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::mpsc;
use std::{fs, io};

use sim_tokio::{Process, Scenario, Simulation, exec};
use tempfile::TempDir;

const DATA: &str = "/home/user/data";

const CREATE: &str = "
    initdb --username shop --auth trust --no-locale --no-sync --wal-segsize 1
    echo 'host all all all trust' >>data/pg_hba.conf
    echo 'CREATE TABLE orders ()' | postgres --single -F -c exit_on_error=on postgres
    rm -r data/base/1 data/base/4 # the templates, two thirds of the data
";

/// A power loss can leave an incomplete lock file, which PostgreSQL asks its operator to remove.
const SERVE: &str = "
    rm -f data/postmaster.pid
    exec postgres -h 0.0.0.0 -k '' -B 128 -c autovacuum=off -c recovery_init_sync_method=syncfs
";

/// The data folder of a new database.
pub struct Database(TempDir);

impl Database {
    pub fn create() -> Self {
        let (sender, entries) = mpsc::channel();
        let simulation = Simulation::new("initdb").workloads(1, move |_| {
            let sender = sender.clone();
            async move {
                shell(CREATE).await?;
                Ok::<_, Box<dyn Error>>(send_folder(Path::new(DATA), &sender).await?)
            }
        });
        assert_eq!(simulation.run_seed(1).findings.first(), None);

        // A node cannot write a real file itself.
        let folder = tempfile::tempdir().unwrap();
        for (path, contents) in entries.try_iter() {
            let copy = folder.path().join(path.strip_prefix(DATA).unwrap());
            match contents {
                Some(bytes) => fs::write(copy, bytes).unwrap(),
                None => fs::create_dir_all(copy).unwrap(),
            }
        }
        Self(folder)
    }

    /// A server that begins with a copy of the folder.
    pub fn server(&self) -> Process {
        shell(SERVE).initial_copy(DATA, self.0.path())
    }
}

fn shell(script: &str) -> Process {
    let mut command = Command::new("/bin/sh");
    command.args(["-ec", script]).env("PATH", "/usr/lib/postgresql/15/bin:/usr/bin").env("PGDATA", DATA);
    exec(&mut command).reads("/usr/share/postgresql")
}

/// Sends a folder of the simulated disk, and all entries below it. Only a file has contents.
async fn send_folder(folder: &Path, sender: &mpsc::Sender<(PathBuf, Option<Vec<u8>>)>) -> io::Result<()> {
    sender.send((folder.to_owned(), None)).unwrap();
    for entry in sim_tokio::fs::read_dir(folder).await? {
        let path = folder.join(entry.file_name());
        if sim_tokio::fs::metadata(&path).await?.is_dir() {
            Box::pin(send_folder(&path, sender)).await?;
        } else {
            let bytes = sim_tokio::fs::read(&path).await?;
            sender.send((path, Some(bytes))).unwrap();
        }
    }
    Ok(())
}
