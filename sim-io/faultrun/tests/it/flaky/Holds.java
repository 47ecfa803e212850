// Two threads add to a field. With an argument, they take a lock.
public class Holds {
    static int counter;

    public static void main(String[] arguments) throws Exception {
        class Adder extends Thread {
            public void run() {
                for (int i = 0; i < 100; i++) {
                    synchronized (arguments.length > 0 ? arguments : this) { counter++; }
                }
            }
        }
        Thread[] threads = {new Adder(), new Adder()};
        for (Thread thread : threads) thread.start();
        for (Thread thread : threads) thread.join();
        System.exit(counter == 200 ? 0 : 1);
    }
}
