//! Answers a registry's challenge, with the credentials of `docker login` or `podman login` if there are any.
//!
//! Invariant: no credential or token is printed or stored.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use docker_credential::{CredentialRetrievalError, DockerCredential};
use sim_cli::out::escaped;
use sim_images::ImageName;

use super::http::{Client, Request};
use crate::images::{Fallible, manifest};

/// The key under which Docker stores the credentials of its default registry.
const DOCKER_HUB_KEY: &str = "https://index.docker.io/v1/";

/// The header `WWW-Authenticate`.
#[derive(PartialEq, Eq, Debug)]
pub(super) enum Challenge {
    Basic,
    Bearer { realm: String, service: Option<String> },
}

impl Challenge {
    pub(super) fn parse(header: &str) -> Option<Self> {
        let (scheme, mut rest) = header.trim().split_once(' ').unwrap_or((header, ""));
        let (mut realm, mut service) = (None, None);
        while let Some((key, after)) = rest.split_once('=') {
            let value;
            (value, rest) = match after.trim_start().strip_prefix('"') {
                Some(quoted) => quoted.split_once('"')?,
                None => after.split_once(',').unwrap_or((after, "")),
            };
            match key.trim_matches([' ', ',']).to_ascii_lowercase().as_str() {
                "realm" => realm = realm.or(Some(value.trim().to_owned())),
                "service" => service = Some(value.trim().to_owned()),
                _ => {}
            }
        }
        match scheme.to_ascii_lowercase().as_str() {
            "basic" => Some(Self::Basic),
            "bearer" => Some(Self::Bearer { realm: realm?, service }),
            _ => None,
        }
    }
}

/// The user's credentials for a registry, or the reason why there are none. Public images need none.
pub(super) struct Login {
    credential: Result<DockerCredential, String>,
    registry: String,
}

impl Login {
    pub(super) fn of(name: &ImageName) -> Self {
        let registry = name.registry();
        let key = if name.is_on_docker_hub() { DOCKER_HUB_KEY } else { registry };
        let credential = docker_credential::get_credential(key)
            .or_else(|error| docker_credential::get_podman_credential(registry).map_err(|_| error));
        // The library's own messages quote the output of a helper.
        let credential = credential.map_err(|error| match error {
            CredentialRetrievalError::HelperFailure { helper, .. } => {
                format!("`{}` gave no credentials", escaped(&helper))
            }
            CredentialRetrievalError::HelperCommunicationError
            | CredentialRetrievalError::MalformedHelperResponse => {
                "the credential helper in Docker's `config.json` does not work".to_owned()
            }
            _ => "no credentials were found".to_owned(),
        });
        Self { credential, registry: registry.to_owned() }
    }

    /// What the user can do when access is denied.
    pub(super) fn advice(&self) -> String {
        let state =
            self.credential.as_ref().map_or_else(String::as_str, |_| "the stored credentials were used");
        format!("help: {state}; check the name, or log in: docker login {}", self.registry)
    }

    /// The value of the header `Authorization` with which `repository` can be read, if there is one.
    pub(super) fn answer(
        &self,
        challenge: &Challenge,
        repository: &str,
        client: &Client,
    ) -> Fallible<Option<String>> {
        let basic = match &self.credential {
            Ok(DockerCredential::UsernamePassword(user, password)) => {
                Some(format!("Basic {}", STANDARD.encode(format!("{user}:{password}"))))
            }
            _ => None,
        };
        let Challenge::Bearer { realm, service } = challenge else { return Ok(basic) };
        let scope = format!("repository:{repository}:pull");
        let mut fields = vec![("scope", scope.as_str())];
        fields.extend(service.as_deref().map(|service| ("service", service)));
        let request = if let Ok(DockerCredential::IdentityToken(token)) = &self.credential {
            fields.extend([
                ("grant_type", "refresh_token"),
                ("refresh_token", token),
                ("client_id", "faultrun"),
            ]);
            Request { url: realm, form: Some(&fields), ..Request::default() }
        } else {
            Request { url: realm, query: &fields, authorization: basic.as_deref(), ..Request::default() }
        };
        let response = client.send(&request)?.response;
        if !response.status().is_success() {
            return Err(format!("the token service answers {}\n{}", response.status(), self.advice()).into());
        }
        let body = manifest::read_document(&mut response.into_body().into_reader(), None)?;
        let body = manifest::json(&body).unwrap_or_default();
        let token = ["token", "access_token"]
            .iter()
            .find_map(|key| body[key].as_str().filter(|token| !token.is_empty()));
        Ok(Some(format!("Bearer {}", token.ok_or("the answer of the token service has no token")?)))
    }
}
