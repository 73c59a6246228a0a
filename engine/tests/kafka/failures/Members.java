import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.locks.LockSupport;
import org.apache.kafka.clients.consumer.CooperativeStickyAssignor;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.RangeAssignor;
import org.apache.kafka.common.serialization.LongDeserializer;

/**
 * A member in each of many consumer groups, all in one process: when it is killed, every group loses one.
 *
 * <pre>
 * java Members BOOTSTRAP TOPIC GROUP...
 * </pre>
 */
final class Members implements AutoCloseable {
    /** What each protocol is called, and what asks for it. */
    static final Map<String, Map<String, String>> PROTOCOLS = Map.of(
            "eager", Map.of("partition.assignment.strategy", RangeAssignor.class.getName()),
            "cooperative", Map.of("partition.assignment.strategy", CooperativeStickyAssignor.class.getName()),
            "kip-848", Map.of("group.protocol", "consumer"));

    /** When a record of a partition was first read, by `GROUP PARTITION`. */
    final Map<String, Long> read = new ConcurrentHashMap<>();
    private final List<Thread> threads = new ArrayList<>();
    private volatile boolean isEnding;

    /** The name of a group is that of its protocol and a number: `eager 1`. */
    Members(String bootstrap, String topic, String clientId, List<String> groups) {
        for (String group : groups) {
            Map<String, Object> settings = new HashMap<>(PROTOCOLS.get(group.split(" ")[0]));
            settings.putAll(Map.of("bootstrap.servers", bootstrap, "group.id", group, "client.id", clientId, "auto.offset.reset", "earliest"));
            Thread thread = new Thread(() -> run(settings, topic, group));
            thread.setDaemon(true);
            thread.start();
            threads.add(thread);
        }
    }

    public static void main(String[] arguments) throws Exception {
        List<String> groups = List.of(arguments).subList(2, arguments.length);
        for (Thread thread : new Members(arguments[0], arguments[1], "victim", groups).threads) thread.join();
    }

    private void run(Map<String, Object> settings, String topic, String group) {
        // When a member is missed depends on its last heartbeat. Members that start together would all give the same figure.
        LockSupport.parkNanos(ThreadLocalRandom.current().nextLong(Duration.ofSeconds(5).toNanos()));
        try (var consumer = new KafkaConsumer<>(settings, new LongDeserializer(), new LongDeserializer())) {
            consumer.subscribe(List.of(topic));
            while (!isEnding) {
                for (var record : consumer.poll(Duration.ofMillis(100))) read.putIfAbsent(group + " " + record.partition(), System.nanoTime());
            }
        }
    }

    @Override
    public void close() throws Exception {
        isEnding = true;
        for (Thread thread : threads) thread.join();
    }
}
