package tribunal.junit;

import static org.junit.jupiter.api.Assertions.assertEquals;

import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringSerializer;
import org.junit.jupiter.api.RepeatedTest;
import org.junit.jupiter.api.extension.RegisterExtension;

class SecureTest {
    @RegisterExtension
    static final Tribunal kafka = new Tribunal("--secure", "--brokers=1");

    @RepeatedTest(2)
    void aProducerLogsIn() throws Exception {
        assertEquals("SASL_SSL", kafka.clientSettings().get("security.protocol"));
        try (var producer = new KafkaProducer<>(kafka.clientSettings(), new StringSerializer(), new StringSerializer())) {
            assertEquals(0, producer.send(new ProducerRecord<>("orders", "a book")).get().offset());
        }
    }
}
