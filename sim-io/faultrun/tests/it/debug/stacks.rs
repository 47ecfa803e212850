//! The stacks of programs that do not end.

use super::compile;
use crate::project::Project;

const DEADLOCK: &str = "#include <pthread.h>
pthread_mutex_t lock;
void *work(void *_) { pthread_mutex_lock(&lock); }
int main() { pthread_t t; pthread_mutex_lock(&lock); pthread_create(&t, 0, work, 0); pthread_join(t, 0); }";

#[test]
fn a_deadlock_is_reported_with_all_stacks() {
    let cluster =
        "services:\n  db: {command: sleep 1000}\nx-faultrun: {client: ./stuck, clients: 1, faults: none}";
    let project = Project::new(cluster).with("stuck.c", DEADLOCK);
    compile(&project, "cc -g -w -pthread -o stuck stuck.c");
    let parts = ["deadlock", "stuck.c:3", "stuck.c:4"];
    project.run("exec ./stuck").expect(124, &parts);
    project.run("replay 1").expect(1, &parts);
    let asleep = project.run("exec sleep 1000").expect(124, &["in clock_nanosleep"]);
    assert!(!asleep.stderr.contains("deadlock"), "{}", asleep.stderr);
}
