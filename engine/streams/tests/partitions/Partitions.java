import java.time.Duration;
import java.time.Instant;
import java.util.*;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.*;
import org.apache.kafka.streams.*;
import org.apache.kafka.streams.kstream.*;

/** Prints the partitions to which Kafka Streams writes windowed keys. Its arguments are an empty cluster and a state directory. */
public class Partitions {
    static final int PARTITIONS = 6;
    static final List<String> KEYS = List.of("ada", "bob", "eve", "kim");
    static final List<Long> TIMES = List.of(1_000L, 2_000L, 3_000L);
    static final List<String> TOPICS = List.of("windows", "sessions", "app-again-repartition");

    public static void main(String[] arguments) throws Exception {
        var config = new HashMap<String, Object>(Map.of("bootstrap.servers", arguments[0]));
        try (var admin = Admin.create(config)) {
            admin.createTopics(List.of(topic("in", 1), topic("windows", PARTITIONS), topic("sessions", PARTITIONS))).all().get();
        }
        try (var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer())) {
            TIMES.forEach(time -> KEYS.forEach(key -> producer.send(new ProducerRecord<>("in", 0, time, key, "x"))));
        }
        var builder = new StreamsBuilder();
        var grouped = builder.stream("in", Consumed.with(Serdes.String(), Serdes.String())).groupByKey();
        var windows = grouped.windowedBy(TimeWindows.ofSizeWithNoGrace(Duration.ofSeconds(1))).count().toStream();
        windows.to("windows");
        var again = Repartitioned.with(WindowedSerdes.timeWindowedSerdeFrom(String.class, 1_000), Serdes.Long());
        windows.repartition(again.withName("again").withNumberOfPartitions(PARTITIONS)).foreach((key, count) -> {});
        grouped.windowedBy(SessionWindows.ofInactivityGapWithNoGrace(Duration.ofMillis(10))).count().toStream().to("sessions");
        var settings = new Properties();
        settings.putAll(config);
        settings.putAll(Map.of("application.id", "app", "statestore.cache.max.bytes", 0, "state.dir", arguments[1]));
        var lines = new TreeSet<String>();
        try (var streams = new KafkaStreams(builder.build(), settings);
                var consumer = new KafkaConsumer<>(config, new ByteArrayDeserializer(), new ByteArrayDeserializer())) {
            streams.start();
            var deadline = Instant.now().plusSeconds(90);
            while (streams.state() != KafkaStreams.State.RUNNING && Instant.now().isBefore(deadline)) Thread.sleep(100);
            var all = new ArrayList<TopicPartition>();
            TOPICS.forEach(topic -> consumer.partitionsFor(topic).forEach(it -> all.add(new TopicPartition(topic, it.partition()))));
            consumer.assign(all);
            consumer.seekToBeginning(all);
            while (lines.size() < TOPICS.size() * KEYS.size() * TIMES.size()) {
                if (Instant.now().isAfter(deadline)) throw new IllegalStateException("only " + lines.size() + " results have arrived");
                for (var record : consumer.poll(Duration.ofMillis(100))) {
                    lines.add(record.topic() + " " + HexFormat.of().formatHex(record.key()) + " " + record.partition());
                }
            }
        }
        System.out.println("# Where Kafka Streams wrote each key: topic, key, partition. From record.sh.");
        lines.forEach(System.out::println);
    }

    static NewTopic topic(String name, int partitions) {
        return new NewTopic(name, partitions, (short) 1).configs(Map.of("retention.ms", "-1"));
    }
}
