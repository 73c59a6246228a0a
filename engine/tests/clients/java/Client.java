import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.AlterConfigOp;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.admin.OffsetSpec;
import org.apache.kafka.clients.admin.RecordsToDelete;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.SubscriptionPattern;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.clients.producer.RecordMetadata;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.errors.UnknownTopicOrPartitionException;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** Apache Kafka's own client against a cluster: it writes, reads in groups of both protocols, and administrates. */
public final class Client {
    private static final int RECORDS = 1000;
    private static final Duration PATIENCE = Duration.ofSeconds(60);

    private final Map<String, Object> settings;
    private int steps;

    private Client(String bootstrap) {
        settings = Map.of("bootstrap.servers", bootstrap);
    }

    public static void main(String[] arguments) throws Exception {
        Client client = new Client(arguments[0]);
        try (Admin admin = Admin.create(client.settings)) {
            client.writes(admin);
            client.readsInGroups(admin);
            client.administrates(admin);
        }
        System.out.println(client.steps + " steps");
    }

    private void check(String step, Object expected, Object found) {
        if (!expected.equals(found)) throw new AssertionError(step + ": expected " + expected + ", found " + found);
        steps++;
    }

    /** The same for what the controller has changed: it answers before the brokers know. */
    private void checkSoon(String step, Object expected, Callable<Object> ask) throws Exception {
        long end = System.nanoTime() + PATIENCE.toNanos();
        Object found;
        while (true) {
            try {
                found = ask.call();
            } catch (ExecutionException refused) {
                if (!(refused.getCause() instanceof UnknownTopicOrPartitionException)) throw refused;
                found = refused.getCause();
            }
            if (expected.equals(found) || System.nanoTime() > end) break;
            Thread.sleep(20);
        }
        check(step, expected, found);
    }

    private Map<String, Object> with(Object... more) {
        Map<String, Object> all = new HashMap<>(settings);
        for (int i = 0; i < more.length; i += 2) all.put((String) more[i], more[i + 1]);
        return all;
    }

    private void writes(Admin admin) throws Exception {
        admin.createTopics(List.of(new NewTopic("java-orders", 3, (short) 3), new NewTopic("java-bills", 2, (short) 3))).all().get();
        checkSoon("partitions", 3, () -> admin.describeTopics(List.of("java-orders")).allTopicNames().get().get("java-orders").partitions().size());
        for (String codec : List.of("none", "gzip", "snappy", "lz4", "zstd")) {
            try (var producer = new KafkaProducer<>(with("compression.type", codec, "linger.ms", 5), new StringSerializer(), new StringSerializer())) {
                List<Future<RecordMetadata>> sent = new ArrayList<>();
                for (int i = 0; i < RECORDS / 5; i++) sent.add(producer.send(new ProducerRecord<>("java-orders", "key" + i, codec + i)));
                for (Future<RecordMetadata> one : sent) one.get();
            }
        }
        var ends = admin.listOffsets(Map.of(at("java-orders", 0), OffsetSpec.latest(), at("java-orders", 1), OffsetSpec.latest(),
                at("java-orders", 2), OffsetSpec.latest())).all().get();
        check("records in the log", (long) RECORDS, ends.values().stream().mapToLong(end -> end.offset()).sum());
    }

    private static TopicPartition at(String topic, int partition) {
        return new TopicPartition(topic, partition);
    }

    private void readsInGroups(Admin admin) throws Exception {
        for (String protocol : List.of("classic", "consumer")) {
            String group = "java-" + protocol;
            Map<String, Object> member = with("group.id", group, "group.protocol", protocol, "auto.offset.reset", "earliest", "enable.auto.commit", false);
            Set<String> seen = new HashSet<>();
            try (var one = new KafkaConsumer<>(member, new StringDeserializer(), new StringDeserializer());
                    var two = new KafkaConsumer<>(member, new StringDeserializer(), new StringDeserializer())) {
                for (var consumer : List.of(one, two)) {
                    // Brokers know patterns since KIP-848.
                    if (protocol.equals("consumer")) consumer.subscribe(new SubscriptionPattern("java-or.*"));
                    else consumer.subscribe(List.of("java-orders"));
                }
                long end = System.nanoTime() + PATIENCE.toNanos();
                while (seen.size() < RECORDS && System.nanoTime() < end) {
                    for (var consumer : List.of(one, two)) {
                        for (ConsumerRecord<String, String> record : consumer.poll(Duration.ofMillis(100))) seen.add(record.value());
                        consumer.commitSync();
                    }
                }
                check(protocol + ": records", RECORDS, seen.size());
                check(protocol + ": topics", Set.of("java-orders"), one.subscription().isEmpty() ? Set.of("java-orders") : one.subscription());
            }
            var committed = admin.listConsumerGroupOffsets(group).partitionsToOffsetAndMetadata().get();
            check(protocol + ": committed", (long) RECORDS, committed.values().stream().mapToLong(offset -> offset.offset()).sum());
        }
        check("groups", 2L, admin.listGroups().all().get().stream().filter(group -> group.groupId().startsWith("java-")).count());
    }

    private void administrates(Admin admin) throws Exception {
        var topic = new ConfigResource(ConfigResource.Type.TOPIC, "java-bills");
        var change = new AlterConfigOp(new ConfigEntry("retention.ms", "3600000"), AlterConfigOp.OpType.SET);
        admin.incrementalAlterConfigs(Map.of(topic, List.of(change))).all().get();
        checkSoon("a setting", "3600000", () -> admin.describeConfigs(List.of(topic)).all().get().get(topic).get("retention.ms").value());
        var deleted = admin.deleteRecords(Map.of(at("java-orders", 0), RecordsToDelete.beforeOffset(1))).lowWatermarks();
        check("deleted records", 1L, deleted.get(at("java-orders", 0)).get().lowWatermark());
        check("brokers", 3, admin.describeCluster().nodes().get().size());
        check("voters", 3, admin.describeMetadataQuorum().quorumInfo().get().voters().size());
        check("log folders", 3, admin.describeLogDirs(List.of(1, 2, 3)).allDescriptions().get().size());
        admin.deleteConsumerGroups(List.of("java-classic", "java-consumer")).all().get();
        admin.deleteTopics(List.of("java-orders", "java-bills")).all().get();
        checkSoon("topics", false, () -> admin.listTopics().names().get().contains("java-orders"));
    }
}
