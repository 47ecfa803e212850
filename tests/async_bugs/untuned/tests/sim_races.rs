use sim_tokio::test as test_attribute;
include!("bodies/races.rs");
