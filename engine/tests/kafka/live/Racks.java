import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.stream.Collectors;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewPartitionReassignment;
import org.apache.kafka.clients.admin.NewPartitions;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.Node;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.TopicPartitionInfo;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** Replica placement and follower fetching (KIP-392), with brokers 1 to 4 in racks a, b, c and a. */
public final class Racks {
    private static final Map<Integer, String> RACKS = Map.of(1, "a", 2, "b", 3, "c", 4, "a");
    private static final TopicPartition READ = new TopicPartition("read", 0);
    /** Larger than everything else that a broker sends to a consumer meanwhile. */
    private static final String VALUE = "x".repeat(200_000);

    private final String bootstrap;
    private final Admin admin;
    private final KafkaProducer<String, String> producer;

    private Racks(String bootstrap, Admin admin, KafkaProducer<String, String> producer) {
        this.bootstrap = bootstrap;
        this.admin = admin;
        this.producer = producer;
    }

    public static void main(String[] arguments) throws Exception {
        Map<String, Object> settings = Map.of("bootstrap.servers", arguments[0]);
        try (Admin admin = Admin.create(settings);
                var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer())) {
            Racks racks = new Racks(arguments[0], admin, producer);
            racks.placement();
            racks.followerFetching();
        }
    }

    private void placement() throws Exception {
        Checks.checkSoon("racks in DescribeCluster", RACKS,
                () -> admin.describeCluster().nodes().get().stream().collect(Collectors.toMap(Node::id, Node::rack)));
        for (int replicas = 2; replicas <= 4; replicas++) {
            admin.createTopics(List.of(new NewTopic("placed-" + replicas, 120, (short) replicas))).all().get();
            checkRacks("placed-" + replicas, 120, Math.min(replicas, 3));
        }
        Map<Integer, Integer> leaders = new TreeMap<>();
        Map<Integer, Integer> copies = new TreeMap<>();
        for (TopicPartitionInfo partition : partitions("placed-3")) {
            leaders.merge(partition.replicas().get(0).id(), 1, Integer::sum);
            partition.replicas().forEach(node -> copies.merge(node.id(), 1, Integer::sum));
        }
        Checks.check("replicas by broker", Map.of(1, 60, 2, 120, 3, 120, 4, 60), copies);
        // In each round of four partitions, every rack leads one and a random rack another.
        Checks.check("every rack leads a quarter or more", true,
                leaders.get(1) + leaders.get(4) >= 30 && leaders.get(2) >= 30 && leaders.get(3) >= 30);
        admin.createPartitions(Map.of("placed-2", NewPartitions.increaseTo(150))).all().get();
        checkRacks("placed-2", 150, 2);
        admin.listConsumerGroupOffsets("any").all().get();
        checkRacks("__consumer_offsets", 6, 3);
        admin.fenceProducers(List.of("any")).all().get();
        checkRacks("__transaction_state", 6, 3);
    }

    private List<TopicPartitionInfo> partitions(String topic) throws Exception {
        return admin.describeTopics(List.of(topic)).allTopicNames().get().get(topic).partitions();
    }

    private void checkRacks(String topic, long partitions, long racks) throws Exception {
        Checks.checkSoon("partitions of " + topic + " by number of racks", Map.of(racks, partitions), () -> partitions(topic).stream()
                .map(partition -> partition.replicas().stream().map(Node::rack).distinct().count())
                .collect(Collectors.groupingBy(count -> count, Collectors.counting())));
    }

    private void followerFetching() throws Exception {
        admin.createTopics(List.of(new NewTopic(READ.topic(), Map.of(0, List.of(1, 2, 4))))).all().get();
        for (var expected : new TreeMap<>(Map.of("", 1, "a", 1, "b", 2, "c", 1, "unknown", 1)).entrySet()) {
            try (var consumer = consumer(expected.getKey(), 300_000)) {
                Checks.checkSoon("client.rack=" + expected.getKey() + " reads from", expected.getValue(), () -> source(consumer));
            }
        }
        try (var consumer = consumer("b", 300_000)) {
            Checks.check("racks in Metadata", Set.of("a", "b"),
                    List.of(consumer.partitionsFor(READ.topic()).get(0).replicas()).stream().map(Node::rack).collect(Collectors.toSet()));
            Checks.checkSoon("before a reassignment", 2, () -> source(consumer));
            reassign(1, 3, 4);
            Checks.checkSoon("after its replica was removed", 1, () -> source(consumer));
            reassign(1, 2, 4);
            Checks.checkSoon("after its replica is back", 2, () -> source(consumer));
            reassign(3, 2, 4);
            Checks.checkSoon("after the leader has changed", 2, () -> source(consumer));
        }
        // The leader is now broker 3.
        try (var consumer = consumer("a", 1_000)) {
            Checks.checkSoon("from a follower in its rack", 4, () -> source(consumer));
            reassign(1, 2, 4);
            Checks.checkSoon("from the new leader in its rack, within metadata.max.age.ms", 1, () -> source(consumer));
        }
    }

    private void reassign(Integer... replicas) throws Exception {
        admin.alterPartitionReassignments(Map.of(READ, Optional.of(new NewPartitionReassignment(List.of(replicas))))).all().get();
        Checks.checkSoon("in sync", Set.of(replicas),
                () -> partitions(READ.topic()).get(0).isr().stream().map(Node::id).collect(Collectors.toSet()));
    }

    /** A consumer at the end of the partition. */
    private KafkaConsumer<String, String> consumer(String rack, int maxAge) {
        Map<String, Object> settings = Map.of("bootstrap.servers", bootstrap, "client.rack", rack, "metadata.max.age.ms", maxAge);
        var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
        consumer.assign(List.of(READ));
        consumer.position(READ);
        return consumer;
    }

    /** Writes a record, and returns the broker from which the consumer receives it. */
    private int source(KafkaConsumer<String, String> consumer) throws Exception {
        Map<Integer, Double> before = received(consumer);
        long offset = producer.send(new ProducerRecord<>(READ.topic(), VALUE)).get().offset();
        for (int polls = 0; consumer.position(READ) <= offset; polls++) {
            if (polls == 600) throw new AssertionError("offset " + offset + " does not arrive");
            consumer.poll(Duration.ofMillis(100));
        }
        for (var after : received(consumer).entrySet()) {
            if (after.getValue() - before.getOrDefault(after.getKey(), 0.0) >= VALUE.length()) return after.getKey();
        }
        throw new AssertionError("no broker has sent offset " + offset);
    }

    /** The bytes that a consumer has received, by broker. */
    private static Map<Integer, Double> received(KafkaConsumer<?, ?> consumer) {
        Map<Integer, Double> values = new HashMap<>();
        consumer.metrics().forEach((key, metric) -> {
            String node = key.tags().get("node-id");
            if (node != null && key.name().equals("incoming-byte-total")) {
                values.put(Integer.parseInt(node.substring("node-".length())), (Double) metric.metricValue());
            }
        });
        return values;
    }
}
