//! Puts the user and the password of an account into its login.

use crate::context::Context;
use crate::plan::access::{Account, Credentials};
use crate::plan::request::{Request, Values};
use crate::plan::{Login, Server, connection};

/// The login of `account`, with its credentials in place.
pub(crate) fn login_of(account: &Account, context: &Context, server: &Server) -> Login {
    let values = values_of(&account.credentials, context, server);
    let of_headers = Request { headers: account.login.headers.clone(), ..Request::default() };

    Login {
        steps: account.login.steps.iter().map(|step| step.filled(&values)).collect(),
        headers: of_headers.filled(&values).headers,
    }
}

/// With the settings of the server's database, for which an installer may ask.
pub(crate) fn values_of(credentials: &Credentials, context: &Context, server: &Server) -> Values {
    let cluster = &context.cluster;
    let mut values = credentials
        .values(|service, name| cluster.services[service].environment.get(name).map_or("", String::as_str));
    values.extend(
        cluster
            .host(server.node)
            .into_iter()
            .flat_map(|it| connection::values(cluster, cluster.service_of(it))),
    );
    values
}
