//! What the cluster file declares.

use serde::{Deserialize, Serialize};
use sim_io::NodeId;

use super::access::Login;
use super::candidates::{Api, Candidate};
use super::hosts::Hosts;
use super::request::{Headers, Request};

/// The contents of `http` in `x-faultrun`.
#[derive(Default, Debug)]
pub struct Http {
    /// The server that the other members refer to. `None`: the outermost one.
    pub server: Option<Server>,
    pub document: Option<Document>,
    /// The documents in the folder of the project, for the servers that have none.
    pub project_documents: Vec<ProjectDocument>,
    pub pages: Vec<String>,
    /// Beginnings of the paths that are not explored.
    pub skipped: Vec<String>,
    /// Of every request.
    pub headers: Headers,
    pub login: Login,
    pub setup: Vec<Request>,
    pub data: Vec<Candidate>,
    /// In each run. `None`: as many as are affordable.
    pub operations: Option<u16>,
    /// Whether the file has asked for the client, which must then find a server.
    pub is_declared: bool,
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Server {
    pub node: NodeId,
    pub port: u16,
    /// The value of the header `Host`.
    pub authority: String,
}

impl Server {
    /// As in `web-1:8000`.
    pub fn name(&self, cluster: &Hosts) -> String {
        format!("{}:{}", cluster.name_of(self.node), self.port)
    }

    pub fn is_replica_of(&self, other: &Self, cluster: &Hosts) -> bool {
        let family = |server: &Self| cluster.host(server.node).map(|host| &cluster.service_of(host).family);
        self.port == other.port && family(self) == family(other)
    }

    /// Whether it is another host with the same port and program, as a standby is.
    pub fn may_replace(&self, other: &Self, cluster: &Hosts) -> bool {
        let program = |server: &Self| cluster.host(server.node).map(|host| &cluster.service_of(host).program);
        self.node != other.node && self.port == other.port && program(self) == program(other)
    }
}

#[derive(Debug)]
pub enum Document {
    /// At this path of the server.
    Served(String),
    OfFile(Api),
}

/// A file that looks like an OpenAPI document. It is parsed only if it is needed, since that can take seconds.
#[derive(Debug)]
pub struct ProjectDocument {
    /// Its path from the folder of the project.
    pub name: String,
    pub text: String,
}
