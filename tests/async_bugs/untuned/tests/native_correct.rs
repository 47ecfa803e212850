use tokio::test as test_attribute;
include!("bodies/correct.rs");
