package tribunal.junit;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;

import java.time.Duration;
import java.util.Map;
import java.util.concurrent.Future;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.clients.producer.RecordMetadata;
import org.apache.kafka.common.serialization.StringSerializer;
import org.junit.jupiter.api.RepeatedTest;
import org.junit.jupiter.api.extension.RegisterExtension;

class ExampleTest {
    @RegisterExtension
    static final Tribunal kafka = new Tribunal();

    /** The second time, it finds an empty cluster again. */
    @RepeatedTest(2)
    void aRefusedWriteIsRetried() throws Exception {
        Map<String, Object> settings = Map.of("bootstrap.servers", kafka.bootstrapServers());
        try (var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer())) {
            Tribunal.Fault outage = kafka.fault("refuse", Map.of("api", "Produce", "error", "NOT_ENOUGH_REPLICAS"));
            Future<RecordMetadata> sent = producer.send(new ProducerRecord<>("orders", "a book"));
            Thread.sleep(500);
            assertFalse(sent.isDone());
            outage.close();
            assertEquals(0, sent.get().offset());
        }
        kafka.await("acked == 1", Duration.ofSeconds(10));
    }
}
