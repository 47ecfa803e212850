//! Finds the credentials of `docker login` in Docker's order, or else those of `podman login`.
//!
//! Invariant: the library sees only `auths`. With any other part of a configuration, it would start a helper itself.

use std::io::Write;
use std::path::PathBuf;
use std::{env, fs};

use docker_credential::{CredentialRetrievalError as Error, DockerCredential};
use faultrun_common::native::{Tool, TrustedFolder};
use serde_json::{Value, json};
use sim_cli::internal::out::escaped;
use sim_images::ImageName;

/// The key under which Docker stores the credentials of its default registry.
const DOCKER_HUB_KEY: &str = "https://index.docker.io/v1/";

/// The credentials for the registry of `name`, or the reason why there are none.
pub(super) fn find(name: &ImageName) -> Result<DockerCredential, String> {
    let key = if name.is_on_docker_hub() { DOCKER_HUB_KEY } else { name.registry() };
    let of_environment = serde_json::from_str(&env::var("DOCKER_AUTH_CONFIG").unwrap_or_default());
    let found = in_auths(&of_environment.unwrap_or_default(), key)
        .or_else(|_| of_docker(key))
        .or_else(|error| of_podman(name.registry()).map_err(|_| error));

    found.map_err(|error| match error {
        Error::HelperFailure { helper, .. } => format!("`{}` gave no credentials", escaped(&helper)),
        Error::HelperCommunicationError | Error::MalformedHelperResponse => {
            "the credential helper in Docker's `config.json` does not work".to_owned()
        }
        Error::ConfigReadError | Error::CredentialDecodingError | Error::CredentialMismatchError => {
            "Docker's `config.json` is invalid".to_owned()
        }
        _ => "no credentials were found".to_owned(),
    })
}

fn variable(name: &str) -> Option<PathBuf> {
    env::var_os(name).filter(|value| !value.is_empty()).map(PathBuf::from)
}

fn docker_file(name: &str) -> Option<PathBuf> {
    Some(variable("DOCKER_CONFIG").or_else(|| Some(variable("HOME")?.join(".docker")))?.join(name))
}

fn read(file: Option<PathBuf>) -> Result<Value, Error> {
    let text = file.and_then(|file| fs::read(file).ok()).ok_or(Error::ConfigNotFound)?;
    serde_json::from_slice(&text).map_err(|_| Error::ConfigReadError)
}

fn of_podman(key: &str) -> Result<DockerCredential, Error> {
    const FILE: &str = "containers/auth.json";

    let of_session = variable("XDG_RUNTIME_DIR").map(|folder| folder.join(FILE)).filter(|it| it.is_file());
    let config = read(variable("REGISTRY_AUTH_FILE").or(of_session).or_else(|| docker_file(FILE)))?;
    match config["credHelpers"][key].as_str() {
        None | Some("") => in_auths(&config, key)
            .or_else(|error| of_helper(config["credsStore"].as_str().ok_or(error)?, key)),
        Some(helper) => of_helper(helper, key),
    }
}

fn of_docker(key: &str) -> Result<DockerCredential, Error> {
    let config = read(docker_file("config.json"))?;
    match config["credHelpers"][key].as_str().or(config["credsStore"].as_str()) {
        None | Some("") => in_auths(&config, key),
        Some(helper) => match of_helper(helper, key) {
            // The file may come from a machine on which the helper is installed.
            Err(error @ Error::HelperCommunicationError) => in_auths(&config, key).map_err(|_| error),
            answer => answer,
        },
    }
}

fn in_auths(config: &Value, key: &str) -> Result<DockerCredential, Error> {
    let mut auths = config["auths"].as_object().cloned().unwrap_or_default();
    for fields in auths.values_mut().filter_map(Value::as_object_mut) {
        fields.retain(|_, value| *value != "");
        if fields.contains_key("auth") {
            fields.remove("password");
        }
    }

    let only_auths = json!({ "auths": auths }).to_string();
    docker_credential::get_credential_from_reader(only_auths.as_bytes(), key).and_then(unless_empty)
}

fn of_helper(store: &str, key: &str) -> Result<DockerCredential, Error> {
    let ask = || {
        let mut helper =
            Tool::credential_helper(store)?.arg("get").start(&TrustedFolder::current().ok()?).ok()?;
        // The exit status decides about a helper that does not read its input.
        _ = helper.stdin.take()?.write_all(key.as_bytes());
        helper.wait_with_output().ok()
    };
    let output = ask().ok_or(Error::HelperCommunicationError)?;
    if !output.status.success() {
        // Its output may hold a secret.
        let helper = format!("docker-credential-{store}");
        return Err(Error::HelperFailure { helper, stdout: String::new(), stderr: String::new() });
    }

    let answer: Value = serde_json::from_slice(&output.stdout).unwrap_or_default();
    unless_empty(match answer["Username"].as_str().zip(answer["Secret"].as_str()) {
        Some(("<token>", token)) => DockerCredential::IdentityToken(token.to_owned()),
        Some((user, password)) => DockerCredential::UsernamePassword(user.to_owned(), password.to_owned()),
        None => return Err(Error::MalformedHelperResponse),
    })
}

/// Some helpers answer with empty fields for a registry that they do not know.
fn unless_empty(credential: DockerCredential) -> Result<DockerCredential, Error> {
    let is_empty = match &credential {
        DockerCredential::IdentityToken(token) => token.is_empty(),
        DockerCredential::UsernamePassword(user, password) => user.is_empty() && password.is_empty(),
    };
    if is_empty { Err(Error::NoCredentialConfigured) } else { Ok(credential) }
}
