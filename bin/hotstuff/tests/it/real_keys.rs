//! The protocol and its traitors with Ed25519 keys.

use std::rc::Rc;

use ed25519_dalek::{Signer as _, SigningKey, VerifyingKey};
use hotstuff::{HotStuff, Parameters};
use sim_io::byzantine::{Behaviour, Signature, Signer};
use sim_io::nemesis::{PlannedCustomFault, Target, When};
use sim_io::time::Duration;
use sim_io::{Node, NodeId, PlanConfig, Scenario};

struct Ed25519 {
    identity: NodeId,
    secret: SigningKey,
    /// By node.
    public: Vec<VerifyingKey>,
}

fn keys(me: &Node<Parameters>) -> Rc<dyn Signer> {
    let secret = |node: u16| SigningKey::from_bytes(&[node as u8; 32]);
    let nodes = 0..=me.config().processes + me.config().workloads;
    let public = nodes.map(|node| secret(node).verifying_key()).collect();
    Rc::new(Ed25519 { identity: me.id, secret: secret(me.id.0), public })
}

impl Signer for Ed25519 {
    fn identity(&self) -> NodeId {
        self.identity
    }

    fn sign(&self, statement: &[u8]) -> Signature {
        Signature::from_bytes(&self.secret.sign(statement).to_bytes())
    }

    fn verify(&self, signer: NodeId, statement: &[u8], signature: &Signature) -> bool {
        let Ok(signature) = ed25519_dalek::Signature::from_slice(signature.as_bytes()) else { return false };
        self.public.get(signer.index()).is_some_and(|key| key.verify_strict(statement, &signature).is_ok())
    }
}

#[test]
fn real_keys_accept_and_refuse_what_simulated_keys_do() {
    /// Certificates with the traitor's signature under the names of others.
    const FALSE_SIGNERS: u64 = 6;
    let [simulated, real] = [HotStuff::default(), HotStuff::default().signer(keys)].map(|hotstuff| {
        let duration = Duration::from_millis(150);
        let simulation = hotstuff.replicas(4).simulation().faults(PlanConfig::none()).duration(duration);
        let mut timeline = simulation.timeline(1);
        timeline.config.parameters = Parameters::default();
        let (when, target) = (When::At { at_ns: 0 }, Target::Nodes(vec![NodeId(1)]));
        let lie = PlannedCustomFault::new(Behaviour::ChangedMessages.name(), when, target, duration);
        lie.with("choice", FALSE_SIGNERS).add_to(&mut timeline);
        let report = simulation.replay(&timeline);
        assert_eq!(report.findings.first(), None);
        ["blocks committed", "operations ok", "effects of changed_messages", "datagrams sent"]
            .map(|name| report.coverage.get(name))
    });
    assert_eq!(simulated, real);
    assert!(!real.contains(&0), "{real:?}");
}
