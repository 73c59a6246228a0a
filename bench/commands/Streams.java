// Kafka Streams' side of streams.py: Streams SERVERS stateless|windowed. It mirrors ../examples/streams.rs.

import java.time.Duration;
import java.util.Properties;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.Consumed;
import org.apache.kafka.streams.kstream.KStream;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.kstream.Produced;
import org.apache.kafka.streams.kstream.TimeWindows;
import org.apache.kafka.streams.kstream.WindowedSerdes;
import org.apache.kafka.streams.state.Stores;

public class Streams {
    private static final Duration WINDOW = Duration.ofSeconds(60);

    public static void main(String[] arguments) {
        StreamsBuilder builder = new StreamsBuilder();
        KStream<String, String> input = builder.stream("input", Consumed.with(Serdes.String(), Serdes.String()));
        if (arguments[1].equals("windowed")) {
            input.groupByKey()
                .windowedBy(TimeWindows.ofSizeWithNoGrace(WINDOW))
                .count(Materialized.as(Stores.inMemoryWindowStore("counts", WINDOW, WINDOW, false)))
                .toStream()
                .to("output", Produced.with(WindowedSerdes.timeWindowedSerdeFrom(String.class, WINDOW.toMillis()), Serdes.Long()));
        } else {
            input.filter((key, value) -> !value.isEmpty())
                .mapValues(value -> value.toUpperCase())
                .to("output", Produced.with(Serdes.String(), Serdes.String()));
        }
        Properties settings = new Properties();
        settings.put("bootstrap.servers", arguments[0]);
        settings.put("application.id", "bench");
        settings.put("state.dir", "state");
        settings.put("statestore.cache.max.bytes", 0);
        new KafkaStreams(builder.build(), settings).start();
    }
}
