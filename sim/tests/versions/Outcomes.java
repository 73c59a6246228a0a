import java.nio.channels.FileChannel;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutionException;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** Outcomes FOLDER: takes Apache Kafka through the scenarios beside this file, three times each, and prints which guarantee held. */
public class Outcomes {
    static Cluster cluster;
    static Admin admin;

    public static void main(String[] arguments) throws Exception {
        try (var own = new Cluster(Path.of(arguments[0])); var client = Admin.create(Map.of("bootstrap.servers", at(own.ports)))) {
            cluster = own;
            admin = client;
            var proxy = new Proxy(cluster);
            await(() -> admin.describeCluster().nodes().get().size() == 3);
            for (int run = 1; run <= 3; run++) {
                System.out.println("late-commit " + (survivesLateCommit(proxy, create("payments-" + run)) ? "held" : "violated"));
            }
            for (int run = 1; run <= 3; run++) {
                System.out.println("overtaken " + (deliversFirstBatch(proxy, create("first-" + run)) ? "held" : "violated"));
            }
            for (int run = 1; run <= 3; run++) {
                System.out.println("last-replica " + (survivesLastReplica(create("orders-" + run)) ? "held" : "violated"));
            }
            // Last, because the admin client may afterwards know only the brokers that the sequence above stops.
            for (int run = 1; run <= 3; run++) {
                System.out.println("resent " + (recognizesRetries(proxy, create("alone-" + run, List.of(1))) ? "held" : "violated"));
            }
        }
    }

    /** A commit is retried, and the original arrives during the next transaction, which the producer then aborts. */
    static boolean survivesLateCommit(Proxy proxy, String topic) throws Exception {
        try (var producer = producer(Map.of("bootstrap.servers", at(cluster.ofProxy), "transactional.id", topic, "request.timeout.ms", 3000))) {
            producer.initTransactions();
            producer.beginTransaction();
            producer.send(new ProducerRecord<>(topic, "committed")).get();
            var release = proxy.holdNextEnd();
            producer.commitTransaction();
            producer.beginTransaction();
            producer.send(new ProducerRecord<>(topic, "aborted")).get();
            release.countDown();
            Thread.sleep(3000);
            try {
                producer.abortTransaction();
            } catch (KafkaException alreadyEnded) {
                // What consumers see decides.
            }
        }
        // The marker is written after the response.
        await(() -> read(topic, "read_committed").end == read(topic, "read_uncommitted").end);
        List<String> values = read(topic, "read_committed").values;
        if (!values.contains("committed")) {
            throw new AssertionError(values);
        }
        return !values.contains("aborted");
    }

    /** A producer's first request fails with a retriable error while its second is in flight. */
    static boolean deliversFirstBatch(Proxy proxy, String topic) throws Exception {
        var producer = producer(Map.of("bootstrap.servers", at(cluster.ofProxy)));
        var release = proxy.spoilNextProduce();
        var first = producer.send(new ProducerRecord<>(topic, "first".repeat(20)));
        Thread.sleep(3000);
        var second = producer.send(new ProducerRecord<>(topic, "second"));
        Thread.sleep(500);
        release.countDown();
        second.get();
        Thread.sleep(10_000);
        boolean isDelivered = first.isDone();
        producer.close(Duration.ZERO);
        return isDelivered;
    }

    /** The responses to three batches are lost, and the only replica restarts before they are retried. */
    static boolean recognizesRetries(Proxy proxy, String topic) throws Exception {
        try (var producer = producer(Map.of("bootstrap.servers", at(cluster.ofProxy)))) {
            producer.send(new ProducerRecord<>(topic, "record 0")).get();
            proxy.dropsResponses = true;
            for (int record = 1; record <= 3; record++) {
                producer.send(new ProducerRecord<>(topic, "record " + record));
                Thread.sleep(200);
            }
            cluster.stop(1);
            proxy.dropsResponses = false;
            cluster.start(1);
        }
        int stored = read(topic, "read_uncommitted").values.size();
        if (stored < 4) {
            throw new AssertionError(stored + " records");
        }
        return stored == 4;
    }

    /** Both followers stop. The leader is killed, loses half of its log as in a power loss, and returns before them. */
    static boolean survivesLastReplica(String topic) throws Exception {
        try (var producer = producer(Map.of("bootstrap.servers", at(cluster.ports)))) {
            for (int record = 0; record < 100; record++) {
                producer.send(new ProducerRecord<>(topic, "record " + record)).get();
            }
        }
        cluster.stop(3);
        cluster.stop(2);
        await(() -> inSync(topic) == 1);
        cluster.kill(1);
        try (var log = FileChannel.open(cluster.logs(1).resolve(topic + "-0/00000000000000000000.log"), StandardOpenOption.WRITE)) {
            log.truncate(log.size() / 2);
        }
        cluster.start(1);
        await(() -> admin.describeCluster().nodes().get().size() == 1);
        cluster.start(2);
        cluster.start(3);
        await(() -> inSync(topic) == 3);
        return read(topic, "read_uncommitted").values.size() == 100;
    }

    static String at(int[] ports) {
        return "127.0.0.1:%d,127.0.0.1:%d,127.0.0.1:%d".formatted(ports[1], ports[2], ports[3]);
    }

    static String create(String topic) throws Exception {
        return create(topic, List.of(1, 2, 3));
    }

    static String create(String topic, List<Integer> replicas) throws Exception {
        admin.createTopics(List.of(new NewTopic(topic, Map.of(0, replicas)))).all().get();
        await(() -> inSync(topic) == replicas.size());
        return topic;
    }

    static int inSync(String topic) throws Exception {
        return admin.describeTopics(List.of(topic)).allTopicNames().get().get(topic).partitions().get(0).isr().size();
    }

    static KafkaProducer<String, String> producer(Map<String, Object> settings) {
        return new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
    }

    record Read(List<String> values, long end) {}

    static Read read(String topic, String isolation) {
        var partition = new TopicPartition(topic, 0);
        Map<String, Object> settings = Map.of("bootstrap.servers", at(cluster.ports), "isolation.level", isolation, "auto.offset.reset", "earliest");
        try (var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            consumer.assign(List.of(partition));
            var read = new Read(new ArrayList<>(), consumer.endOffsets(List.of(partition)).get(partition));
            while (consumer.position(partition) < read.end) {
                consumer.poll(Duration.ofMillis(200)).forEach(record -> read.values.add(record.value()));
            }
            return read;
        }
    }

    static void await(Callable<Boolean> condition) throws Exception {
        for (long deadline = System.nanoTime() + Duration.ofMinutes(3).toNanos(); System.nanoTime() < deadline; Thread.sleep(200)) {
            try {
                if (condition.call()) {
                    return;
                }
            } catch (ExecutionException notYet) {
                // Brokers are starting.
            }
        }
        throw new AssertionError("the cluster did not get there in three minutes");
    }
}
