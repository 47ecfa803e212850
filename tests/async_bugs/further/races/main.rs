//! Small wrong programs, with which `tests/async_bugs/rates` measures the scheduler of threads. Every test here is meant to fail.

mod tuned;
mod set_aside;

/// Makes a test of each function of the module `bodies`.
macro_rules! tests_of_bodies {
    ($($name:ident)*) => {$(
        #[sim_tokio::test]
        async fn $name() {
            bodies::$name()
        }
    )*};
}
use tests_of_bodies;
