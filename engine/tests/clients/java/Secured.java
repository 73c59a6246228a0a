import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Properties;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** Writes a record in a transaction, reads it in a group and commits it: java Secured.java NAME SETTINGS. */
public final class Secured {
    public static void main(String[] arguments) throws Exception {
        String name = arguments[0];
        Properties settings = new Properties();
        try (var file = Files.newInputStream(Path.of(arguments[1]))) {
            settings.load(file);
        }
        settings.put("transactional.id", name);
        settings.put("group.id", name);
        settings.put("auto.offset.reset", "earliest");
        settings.put("isolation.level", "read_committed");
        try (var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
                var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            producer.initTransactions();
            // Longer than a session, so that the connection must log in again.
            Thread.sleep(2500);
            producer.beginTransaction();
            producer.send(new ProducerRecord<>(name, "a book"));
            producer.commitTransaction();
            consumer.subscribe(List.of(name));
            consumer.poll(Duration.ofSeconds(60)).forEach(record -> System.out.print(record.value()));
            consumer.commitSync();
        }
    }
}
