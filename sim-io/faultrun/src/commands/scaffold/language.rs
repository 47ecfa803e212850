//! The languages of clients. A template is a whole client, apart from its lines `@NAME`.

use std::fs;
use std::path::{Path, PathBuf};

use clap::ValueEnum;
use serde_json::Value;

use super::operations::Operation;
use crate::file::ServiceOutline;

#[derive(ValueEnum, Copy, Clone, Debug)]
pub(crate) enum Language {
    Python,
    Javascript,
    Go,
}

/// Files that show the language of a folder. Projects in other languages often have a `package.json` for their pages.
const SIGNS: [(&str, Language); 7] = [
    ("go.mod", Language::Go),
    ("pyproject.toml", Language::Python),
    ("requirements.txt", Language::Python),
    ("setup.py", Language::Python),
    ("Pipfile", Language::Python),
    ("manage.py", Language::Python),
    ("package.json", Language::Javascript),
];

impl Language {
    /// That of the `source` of the server, of the `folder` of the project, or of a folder in that.
    pub(super) fn of_project(source: Option<&Path>, folder: &Path) -> Self {
        let mut inner: Vec<PathBuf> =
            fs::read_dir(folder).into_iter().flatten().flatten().map(|entry| entry.path()).collect();
        inner.sort();
        let mut folders = source.into_iter().chain([folder]).chain(inner.iter().map(PathBuf::as_path));
        let sign = folders.find_map(|folder| SIGNS.iter().find(|(name, _)| folder.join(name).is_file()));
        sign.map_or(Self::Python, |(_, language)| *language)
    }

    /// Go has a folder, since it would take a file beside others for a part of their package.
    pub(super) fn file(self) -> &'static str {
        match self {
            Self::Python => "faultrun_client.py",
            Self::Javascript => "faultrun_client.mjs",
            Self::Go => "faultrun_client/main.go",
        }
    }

    pub(super) fn command(self) -> &'static str {
        match self {
            Self::Python => "python3 faultrun_client.py",
            Self::Javascript => "node faultrun_client.mjs",
            Self::Go => "./faultrun_client/client",
        }
    }

    pub(super) fn build_command(self) -> Option<&'static str> {
        matches!(self, Self::Go)
            .then_some("CGO_ENABLED=0 go build -o faultrun_client/client faultrun_client/main.go")
    }

    /// An image with its interpreter.
    pub(super) fn image(self) -> Option<&'static str> {
        match self {
            Self::Python => Some("python:3.12-slim"),
            Self::Javascript => Some("node:22-slim"),
            Self::Go => None,
        }
    }

    /// `port` is that of the server, if the Compose file has one.
    pub(super) fn client(
        self,
        services: &[ServiceOutline],
        port: Option<u16>,
        operations: &[Operation],
    ) -> String {
        let template = match self {
            Self::Python => include_str!("../../../templates/client.py.in"),
            Self::Javascript => include_str!("../../../templates/client.mjs.in"),
            Self::Go => include_str!("../../../templates/client.go.in"),
        };
        // As gofmt aligns the values of a map.
        let service_width = services.iter().map(|service| service.name.len()).max().unwrap_or(0);
        let operation_width = operations.iter().map(|(name, _)| name.len()).max().unwrap_or(0);
        let line = |line: &str| match line {
            "@port" => self.port(port),
            "@services" => services.iter().map(|service| self.service(service, service_width)).collect(),
            "@functions" => operations.iter().map(|operation| self.function(operation)).collect(),
            "@operations" => {
                operations.iter().map(|(name, _)| self.table_row(name, operation_width)).collect()
            }
            _ => format!("{line}\n"),
        };
        template.lines().map(line).collect()
    }

    fn port(self, port: Option<u16>) -> String {
        let remark =
            if port.is_some() { "from the Compose file" } else { "FILL IN: the Compose file names no port" };
        let port = port.unwrap_or(80);
        match self {
            Self::Python => format!("PORT = {port}  # {remark}\n"),
            Self::Javascript => format!("const PORT = {port}; // {remark}\n"),
            Self::Go => format!("const port = {port} // {remark}\n"),
        }
    }

    fn service(self, service: &ServiceOutline, width: usize) -> String {
        // A string of JSON is one of each language.
        let name = Value::from(service.name.as_str());
        let ports = service.ports.iter().map(u16::to_string).collect::<Vec<_>>().join(", ");
        match self {
            Self::Python => format!("    {name}: [{ports}],\n"),
            Self::Javascript => format!("  {name}: [{ports}],\n"),
            Self::Go => format!("\t{name}: {}{{{ports}}},\n", " ".repeat(width - service.name.len())),
        }
    }

    fn function(self, (name, task): &Operation) -> String {
        match self {
            Self::Python => {
                format!(
                    "def {name}(request: Request) -> object:\n    # FILL IN: {task}\n    raise NotFilledIn\n\n\n"
                )
            }
            Self::Javascript => {
                format!(
                    "async function {name}(request) {{\n  // FILL IN: {task}\n  throw new NotFilledIn();\n}}\n\n"
                )
            }
            Self::Go => format!(
                "func {name}(request Request) (any, error) {{\n\t// FILL IN: {task}\n\treturn nil, errNotFilledIn\n}}\n\n"
            ),
        }
    }

    fn table_row(self, name: &str, width: usize) -> String {
        match self {
            Self::Python => format!("    \"{name}\": {name},\n"),
            Self::Javascript => format!("  {name},\n"),
            Self::Go => format!("\t\"{name}\": {}{name},\n", " ".repeat(width - name.len())),
        }
    }
}
