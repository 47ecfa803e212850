//! Finds the credentials of `docker login` in Docker's order, or else those of `podman login`.
//!
//! The library prefers `auths` to `credsStore`, so it is given only the part of the configuration that Docker would use.

use std::path::PathBuf;
use std::{env, fs};

use docker_credential::{CredentialRetrievalError as Error, DockerCredential};
use serde_json::{Value, json};
use sim_cli::out::escaped;
use sim_images::ImageName;

/// The key under which Docker stores the credentials of its default registry.
const DOCKER_HUB_KEY: &str = "https://index.docker.io/v1/";

/// The credentials for the registry of `name`, or the reason why there are none.
pub(super) fn find(name: &ImageName) -> Result<DockerCredential, String> {
    let key = if name.is_on_docker_hub() { DOCKER_HUB_KEY } else { name.registry() };
    let of_podman = || docker_credential::get_podman_credential(name.registry()).and_then(unless_empty);
    let of_environment = serde_json::from_str(&env::var("DOCKER_AUTH_CONFIG").unwrap_or_default());
    let found = in_auths(&of_environment.unwrap_or_default(), key)
        .or_else(|_| in_file(key))
        .or_else(|error| of_podman().map_err(|_| error));
    // The library's own messages quote the output of a helper.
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

fn in_file(key: &str) -> Result<DockerCredential, Error> {
    let variable = |name| env::var_os(name).filter(|value| !value.is_empty()).map(PathBuf::from);
    let folder = variable("DOCKER_CONFIG").or_else(|| Some(variable("HOME")?.join(".docker")));
    let text = folder.and_then(|folder| fs::read(folder.join("config.json")).ok());
    let config: Value =
        serde_json::from_slice(&text.ok_or(Error::ConfigNotFound)?).map_err(|_| Error::ConfigReadError)?;
    match config["credHelpers"][key].as_str().or(config["credsStore"].as_str()) {
        None | Some("") => in_auths(&config, key),
        Some(helper) => match look_up(&json!({ "credsStore": helper }), key) {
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
    look_up(&json!({ "auths": auths }), key)
}

fn look_up(config: &Value, key: &str) -> Result<DockerCredential, Error> {
    docker_credential::get_credential_from_reader(config.to_string().as_bytes(), key).and_then(unless_empty)
}

/// Some helpers answer with empty fields for a registry that they do not know.
fn unless_empty(credential: DockerCredential) -> Result<DockerCredential, Error> {
    let is_empty = match &credential {
        DockerCredential::IdentityToken(token) => token.is_empty(),
        DockerCredential::UsernamePassword(user, password) => user.is_empty() && password.is_empty(),
    };
    if is_empty { Err(Error::NoCredentialConfigured) } else { Ok(credential) }
}
