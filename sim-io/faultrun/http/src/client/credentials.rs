//! Puts the user and the password of an account into its login.

use crate::context::Context;
use crate::plan::access::{Account, Credentials};
use crate::plan::hosts::Environment;
use crate::plan::request::{Request, Values};
use crate::plan::{Login, Server};

/// The login of `account`, with its credentials in place.
pub(crate) fn login_of(account: &Account, context: &Context, server: &Server) -> Login {
    let values = values_of(&account.credentials, context, server);
    let of_headers = Request { headers: account.login.headers.clone(), ..Request::default() };

    Login {
        steps: account.login.steps.iter().map(|step| step.filled(&values)).collect(),
        headers: of_headers.filled(&values).headers,
    }
}

pub(crate) fn values_of(credentials: &Credentials, context: &Context, server: &Server) -> Values {
    let variables = environment(context, server);
    credentials.values(|name| variables.and_then(|all| all.get(name)).map_or("", String::as_str))
}

pub(crate) fn environment<'a>(context: &'a Context, server: &Server) -> Option<&'a Environment> {
    let cluster = &context.cluster;
    Some(&cluster.service_of(cluster.host(server.node)?).environment)
}
