//! Answers a registry's challenge, with the credentials of `docker login` or `podman login` if there are any.
//!
//! Invariant: no credential or token is printed or stored.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use docker_credential::DockerCredential;
use sim_images::ImageName;

use super::credentials;
use super::http::{self, Authorizations, Client, Request};
use crate::images::{Fallible, manifest};

/// The header `WWW-Authenticate`.
#[derive(PartialEq, Eq, Debug)]
pub(super) enum Challenge {
    Basic,
    Bearer { realm: String, service: Option<String>, scope: Option<String> },
}

impl Challenge {
    pub(super) fn parse(header: &str) -> Option<Self> {
        let (scheme, mut rest) = header.trim().split_once(' ').unwrap_or((header, ""));
        let (mut realm, mut service, mut scope) = (None, None, None);
        while let Some((key, after)) = rest.split_once('=') {
            let value;
            (value, rest) = match after.trim_start().strip_prefix('"') {
                Some(quoted) => quoted.split_once('"')?,
                None => after.split_once(',').unwrap_or((after, "")),
            };
            match key.trim_matches([' ', ',']).to_ascii_lowercase().as_str() {
                "realm" => realm = realm.or(Some(value.trim().to_owned())),
                "service" => service = Some(value.trim().to_owned()),
                "scope" => scope = Some(value.trim().to_owned()),
                _ => {}
            }
        }
        match scheme.to_ascii_lowercase().as_str() {
            "basic" => Some(Self::Basic),
            "bearer" => Some(Self::Bearer { realm: realm?, service, scope }),
            _ => None,
        }
    }
}

/// The credentials for one origin. Public images need none.
pub(super) struct Login {
    credential: Option<DockerCredential>,
    /// What the user can do when access is denied.
    pub(super) advice: String,
}

impl Login {
    pub(super) fn of(name: &ImageName) -> Self {
        let credential = credentials::find(name);
        let state = credential.as_ref().map_or_else(String::as_str, |_| "the stored credentials were used");
        let advice = format!("help: {state}; check the name, or log in: docker login {}", name.registry());
        Self { credential: credential.ok(), advice }
    }

    /// For an origin to which the registry redirects.
    pub(super) fn anonymous(origin: &str) -> Self {
        let advice = format!(
            "help: the registry redirects to {origin}, which gets no credentials; for a private image, use its name there"
        );
        Self { credential: None, advice }
    }

    /// The value of the header `Authorization` with which `repository` can be read, if there is one.
    pub(super) fn answer(
        &self,
        challenge: &Challenge,
        repository: &str,
        client: &Client,
    ) -> Fallible<Option<String>> {
        let basic = match &self.credential {
            Some(DockerCredential::UsernamePassword(user, password)) => {
                Some(format!("Basic {}", STANDARD.encode(format!("{user}:{password}"))))
            }
            _ => None,
        };
        let Challenge::Bearer { realm, service, scope } = challenge else { return Ok(basic) };
        let realm_origin = http::origin(&http::checked(realm)?);
        let basic = Authorizations::from_iter(basic.map(|basic| (realm_origin, basic)));
        let scope = scope.clone().unwrap_or_else(|| format!("repository:{repository}:pull"));
        let mut fields = vec![("scope", scope.as_str())];
        fields.extend(service.as_deref().map(|service| ("service", service)));
        let request = if let Some(DockerCredential::IdentityToken(token)) = &self.credential {
            fields.extend([
                ("grant_type", "refresh_token"),
                ("refresh_token", token),
                ("client_id", "faultrun"),
            ]);
            Request { url: realm, form: Some(&fields), ..Request::default() }
        } else {
            Request { url: realm, query: &fields, authorizations: Some(&basic), ..Request::default() }
        };
        let response = client.send(&request)?.response;
        if !response.status().is_success() {
            return Err(format!("the token service answers {}\n{}", response.status(), self.advice).into());
        }
        let body = manifest::read_document(&mut response.into_body().into_reader(), None)?;
        let body = manifest::json(&body).unwrap_or_default();
        let token = ["token", "access_token"]
            .iter()
            .find_map(|key| body[key].as_str().filter(|token| !token.is_empty()));
        Ok(Some(format!("Bearer {}", token.ok_or("the answer of the token service has no token")?)))
    }
}
