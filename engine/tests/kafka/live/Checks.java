import java.util.concurrent.Callable;
import java.util.concurrent.ExecutionException;

/** Compares what a cluster does with what is expected, and prints each step that passes. */
final class Checks {
    private static final long PATIENCE_NS = 60_000_000_000L;

    private Checks() {}

    static void check(String step, Object expected, Object found) {
        if (!expected.equals(found)) throw new AssertionError(step + ": expected " + expected + ", found " + found);
        System.out.println(step + ": " + found);
    }

    /** The same for what takes a while. A request that fails is repeated. */
    static void checkSoon(String step, Object expected, Callable<Object> ask) throws Exception {
        long end = System.nanoTime() + PATIENCE_NS;
        while (true) {
            Object found;
            try {
                found = ask.call();
            } catch (ExecutionException failed) {
                found = failed.getCause();
            }
            if (expected.equals(found) || System.nanoTime() > end) {
                check(step, expected, found);
                return;
            }
            Thread.sleep(100);
        }
    }
}
