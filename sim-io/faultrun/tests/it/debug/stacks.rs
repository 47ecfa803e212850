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
    let client = project.run("replay 1").expect(1, &parts);
    assert!(!client.stdout.contains("TCP"), "it has no socket: {}", client.stdout);
    let asleep = project.run("exec sleep 1000").expect(124, &["in clock_nanosleep"]);
    assert!(!asleep.stderr.contains("deadlock"), "{}", asleep.stderr);
}

#[cfg(target_arch = "x86_64")]
#[test_needs::needs(python3)]
#[test]
fn the_stacks_of_python_have_its_own_frames() {
    let source = format!(
        "import threading\nlock = threading.Lock()\ndef wärte():{}    while lock.acquire():\n        pass\n\
         threading.Thread(target=wärte).start()\nthreading.Event().wait()",
        "\n".repeat(300)
    );
    let ended = Project::empty().with("锁.py", &source).run("exec /usr/bin/python3 锁.py");
    let ended = ended.expect(124, &["wärte at /cluster/锁.py:303", "<module> at /cluster/锁.py:306"]);
    assert!(!ended.stderr.contains("_PyEval"), "{}", ended.stderr);
}

#[test]
fn debug_stops_before_a_failed_client_exits() {
    let cluster =
        "services:\n  db: {command: sleep 1000}\nx-faultrun: {client: ./fails, clients: 1, faults: none}";
    let project = Project::new(cluster).with("fails.c", "#include <stdlib.h>\nint main() { exit(1); }");
    compile(&project, "cc -g -o fails fails.c");
    project.run("debug 1 --stacks").expect(0, &["client-1, process", "fails.c:2"]);
}

#[cfg(target_arch = "x86_64")]
#[test_needs::needs(junit)]
#[test]
fn the_stacks_of_java_have_interpreted_and_compiled_methods() {
    let source = "class Nap {
        static void nap(int round) throws Exception {
            if (round == 5000) Thread.sleep(9000); }
        public static void main(String[] words) throws Exception { for (int i = 0; ; i++) nap(i); } }";
    let project = Project::empty().with("Nap.java", source);
    compile(&project, "javac Nap.java");
    let ended = project.run("exec --time 2s java -Xbatch -XX:TieredStopAtLevel=1 Nap");
    ended.expect(124, &["Nap.nap at Nap.java:3", "Nap.main at Nap.java:4"]);
}

#[cfg(target_arch = "x86_64")]
#[test_needs::needs(go)]
#[test]
fn blocked_goroutines_have_stacks() {
    let source = "package main\nimport \"time\"\nfunc wait() { <-make(chan int) }\n\
                  func main() { go wait(); go wait(); time.Sleep(time.Hour) }";
    let project = Project::empty().with("waits.go", source);
    compile(&project, "go build waits.go");
    project.run("exec --time 1s ./waits").expect(124, &["2 blocked goroutines", "waits.go:3", "waits.go:4"]);
}
