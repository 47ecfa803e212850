import java.util.Locale;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicLong;

/** Counts requests by their path. {@code main} is its test. */
public class Metrics {
    private final Map<String, AtomicLong> counters = new ConcurrentHashMap<>();

    static String nameOf(String path) {
        int query = path.indexOf('?');
        return (query < 0 ? path : path.substring(0, query)).toLowerCase(Locale.ROOT);
    }

    AtomicLong counter(String name) {
        // Bug: two threads both find no counter, and the counts in one of the two new ones are lost.
        AtomicLong counter = counters.get(name);
        if (counter == null) {
            counter = new AtomicLong();
            counters.put(name, counter);
        }
        return counter;
    }

    void record(String path) {
        counter(nameOf(path)).incrementAndGet();
    }

    long total() {
        long total = 0;
        for (AtomicLong counter : counters.values()) total += counter.get();
        return total;
    }

    static void testSpellingsShareACounter() {
        Metrics metrics = new Metrics();
        metrics.record("/Cart?item=3");
        metrics.record("/cart");
        if (metrics.counter("/cart").get() != 2) throw new AssertionError("the path has two counters");
    }

    static void testAllRequestsCount() throws InterruptedException {
        Metrics metrics = new Metrics();
        String[] paths = {"/Home", "/cart?item=3", "/search?q=tea", "/home", "/Cart", "/help"};
        Thread[] threads = new Thread[3];
        for (int i = 0; i < threads.length; i++) {
            threads[i] = new Thread() {
                @Override
                public void run() {
                    for (String path : paths) metrics.record(path);
                }
            };
            threads[i].start();
        }
        for (Thread thread : threads) thread.join();
        if (metrics.total() != threads.length * paths.length) throw new AssertionError("requests were not counted");
    }

    public static void main(String[] arguments) throws InterruptedException {
        testSpellingsShareACounter();
        testAllRequestsCount();
    }
}
