//! Signatures as capabilities: a node gets the key of its own identity, and no other.

use std::fmt;

use serde::de::{self, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use sim_runtime::rng::{hash_bytes, hash_name, mix};
use sim_runtime::{Handle, NodeId, node};

use super::adversary::Adversary;
use crate::run::Run;

/// Signs for one identity, and verifies the signatures of all. [`Key`] implements it for simulations.
pub trait Signer {
    /// The identity for which it signs.
    fn identity(&self) -> NodeId;

    /// Signs a statement.
    fn sign(&self, statement: &[u8]) -> Signature;

    /// Whether `signer` has made this signature of this statement.
    fn verify(&self, signer: NodeId, statement: &[u8], signature: &Signature) -> bool;
}

/// A simulated key. Its signatures are 8 bytes: a hash of identity and statement under a secret of the run.
///
/// This is no cryptography. It is sound because the API gives no node the key of another.
#[derive(Clone)]
pub struct Key {
    identity: NodeId,
    secret: u64,
}

impl Key {
    /// The key of the caller's node. It is the same after a restart, and on the node's twin.
    ///
    /// # Panics
    /// Outside a run.
    pub fn own<P>(run: &Run<P>) -> Self {
        let secret = mix(Handle::current().seed(), hash_name("signatures"));
        Self { identity: Adversary::of(run).identity(node::id()), secret }
    }

    fn hash(&self, signer: NodeId, statement: &[u8]) -> [u8; 8] {
        hash_bytes(mix(self.secret, signer.0.into()), statement).to_le_bytes()
    }
}

impl fmt::Debug for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Key").field("identity", &self.identity).finish_non_exhaustive()
    }
}

impl Signer for Key {
    fn identity(&self) -> NodeId {
        self.identity
    }

    fn sign(&self, statement: &[u8]) -> Signature {
        Signature(Bytes::Short(self.hash(self.identity, statement)))
    }

    fn verify(&self, signer: NodeId, statement: &[u8], signature: &Signature) -> bool {
        signature.as_bytes() == self.hash(signer, statement)
    }
}

/// A signature of any scheme.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Signature(Bytes);

/// The signatures of a [`Key`] need no allocation.
#[derive(Clone, PartialEq, Eq, Debug)]
enum Bytes {
    Short([u8; 8]),
    Other(Box<[u8]>),
}

impl Signature {
    /// The signature with these bytes.
    pub fn from_bytes(bytes: &[u8]) -> Self {
        Self(bytes.try_into().map_or_else(|_| Bytes::Other(bytes.into()), Bytes::Short))
    }

    /// Its bytes.
    pub fn as_bytes(&self) -> &[u8] {
        match &self.0 {
            Bytes::Short(bytes) => bytes,
            Bytes::Other(bytes) => bytes,
        }
    }
}

impl Serialize for Signature {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_bytes(self.as_bytes())
    }
}

impl<'de> Deserialize<'de> for Signature {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_bytes(SignatureVisitor)
    }
}

struct SignatureVisitor;

impl<'de> Visitor<'de> for SignatureVisitor {
    type Value = Signature;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("the bytes of a signature")
    }

    fn visit_bytes<E: de::Error>(self, bytes: &[u8]) -> Result<Signature, E> {
        Ok(Signature::from_bytes(bytes))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, sequence: A) -> Result<Signature, A::Error> {
        self.visit_bytes(&Vec::deserialize(de::value::SeqAccessDeserializer::new(sequence))?)
    }
}
