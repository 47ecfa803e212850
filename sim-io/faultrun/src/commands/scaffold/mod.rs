//! The section `x-faultrun` for a Compose project, with HTTP requests or a client to fill in.
//!
//! | module | contents |
//! |---|---|
//! | `http` | the settings of the HTTP client |
//! | `learned` | the values for those settings that a pilot run has found |
//! | `operations` | what the client of each workload has to do |
//! | `language` | the languages, and the text of a client in each |
//!
//! Invariants: names from the Compose file are written only as quoted text; an operation that is not filled in gives an invalid
//! answer, which fails the run and is quoted in its report.

mod http;
mod learned;
mod operations;
mod language;

use std::path::Path;

use faultrun_http::plan::has_word;
use sim_runtime::marks::HELP;

use crate::file::{Outline, ServiceOutline, yaml_text};
pub(crate) use language::Language;
pub(crate) use learned::Learned;
pub(crate) use operations::workload_parser;

const OPENING: &str =
    "# faultrun reads this section together with the Compose file in this folder.\nx-faultrun:\n";
const NO_PLACEHOLDERS: &str = "  placeholders: false # braces in the Compose file stay as they are\n";

pub(crate) struct Scaffold<'a> {
    outline: &'a Outline,
    /// The service that clients talk to.
    server: &'a ServiceOutline,
    language: Language,
    workload: &'a str,
}

impl<'a> Scaffold<'a> {
    /// The error has a further line that begins with `help: `.
    pub(crate) fn new(
        outline: &'a Outline,
        language: Option<Language>,
        workload: Option<&'a str>,
    ) -> Result<Self, String> {
        let file = outline.file.display();
        if outline.has_extension {
            return Err(format!("{file} has `x-faultrun` already{HELP}run it with `faultrun campaign`"));
        }
        let server = server(&outline.services).ok_or_else(|| {
            format!("no service of {file} starts{HELP}choose profiles with COMPOSE_PROFILES in the file .env")
        })?;
        let folder = outline.file.parent().unwrap_or(Path::new("."));
        let language = language.unwrap_or_else(|| Language::of_project(server.source.as_deref(), folder));
        Ok(Self { outline, server, language, workload: workload.unwrap_or("set") })
    }

    /// The text of the cluster file for the HTTP client.
    pub(crate) fn http_section(&self, learned: Option<&Learned>) -> String {
        let folder =
            self.outline.file.parent().filter(|it| !it.as_os_str().is_empty()).unwrap_or(Path::new("."));
        let keys = match learned {
            Some(learned) => http::with_learned(folder, learned),
            None => http::draft(folder, self.server),
        };

        format!("{OPENING}{NO_PLACEHOLDERS}{keys}")
    }

    /// The same for a client of the user.
    pub(crate) fn section(&self) -> String {
        let Self { language, workload, .. } = self;
        let build = self
            .build_command()
            .map(|command| format!("  # Build the client after each change: {command}\n"));
        let image = language.image().map(|image| {
            format!("  # image: {image} # for the client; without it, the client runs with the programs of this machine\n")
        });
        format!(
            "{OPENING}{}  client: {} {{server}}\n\
             {}  workload: {workload}\n  \
             servers: [{}] # the services that the client talks to\n{NO_PLACEHOLDERS}",
            build.unwrap_or_default(),
            language.command(),
            image.unwrap_or_default(),
            yaml_text(&self.server.name),
        )
    }

    /// The path of the client, from the folder of the project.
    pub(crate) fn client_file(&self) -> &'static str {
        self.language.file()
    }

    pub(crate) fn build_command(&self) -> Option<&'static str> {
        self.language.build_command()
    }

    /// The text of the client.
    pub(crate) fn client(&self) -> String {
        let (services, port) = (&self.outline.services, self.server.ports.first().copied());
        self.language.client(services, port, operations::of(self.workload))
    }
}

/// The application is most likely a service with a port that the project builds, and on which no other depends.
fn server(services: &[ServiceOutline]) -> Option<&ServiceOutline> {
    let is_test = |name| has_word(name, "test e2e playwright cypress mock");
    let is_needed = |name: &String| services.iter().any(|other| other.depends_on.contains(name));
    services.iter().min_by_key(|service| {
        (is_test(&service.name), service.ports.is_empty(), service.source.is_none(), is_needed(&service.name))
    })
}
