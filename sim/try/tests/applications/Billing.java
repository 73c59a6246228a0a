import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Future;
import org.apache.kafka.clients.consumer.CommitFailedException;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.clients.producer.RecordMetadata;
import org.apache.kafka.common.errors.RebalanceInProgressException;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** Reads `orders` and writes `payments`. The first argument names a mistake, or is `none` or `transactions`. Others are settings. */
public class Billing {
    static volatile boolean stopping;
    static KafkaConsumer<String, String> consumer;
    static KafkaProducer<String, String> producer;

    static Future<RecordMetadata> pay(ConsumerRecord<String, String> order) {
        return producer.send(new ProducerRecord<>("payments", order.key(), "paid"));
    }

    static void right(ConsumerRecords<String, String> orders) throws Exception {
        List<Future<RecordMetadata>> payments = new ArrayList<>();
        orders.forEach(order -> payments.add(pay(order)));
        for (Future<RecordMetadata> payment : payments) payment.get();
        try {
            consumer.commitSync();
        } catch (CommitFailedException | RebalanceInProgressException error) {
            System.out.println("the records will come again: " + error);
        }
    }

    /** With auto-commit, close() commits every record that poll() has returned. */
    static void stopsInTheMiddle(ConsumerRecords<String, String> orders) throws Exception {
        for (ConsumerRecord<String, String> order : orders) {
            if (stopping) break;
            pay(order).get();
        }
    }

    /** Any error ends the process, and the next one aborts its transaction. */
    static void inTransaction(ConsumerRecords<String, String> orders) {
        producer.beginTransaction();
        orders.forEach(Billing::pay);
        producer.sendOffsetsToTransaction(orders.nextOffsets(), consumer.groupMetadata());
        producer.commitTransaction();
    }

    public static void main(String[] arguments) throws Exception {
        String mode = arguments[0];
        Map<String, Object> writing = new HashMap<>(Map.of("bootstrap.servers", System.getenv("KAFKA_BOOTSTRAP_SERVERS")));
        for (String setting : List.of(arguments).subList(1, arguments.length)) writing.put(setting.split("=", 2)[0], setting.split("=", 2)[1]);
        Map<String, Object> reading = new HashMap<>(writing);
        reading.putAll(Map.of("group.id", "billing", "auto.offset.reset", "earliest", "enable.auto.commit", mode.equals("stops-in-the-middle")));
        if (mode.equals("slow-poll")) reading.put("max.poll.interval.ms", 1000);
        if (mode.equals("transactions")) writing.put("transactional.id", "billing-" + System.getenv("TRIBUNAL_INSTANCE"));
        consumer = new KafkaConsumer<>(reading, new StringDeserializer(), new StringDeserializer());
        producer = new KafkaProducer<>(writing, new StringSerializer(), new StringSerializer());
        if (mode.equals("transactions")) producer.initTransactions();
        Thread main = Thread.currentThread();
        Runtime.getRuntime().addShutdownHook(new Thread(() -> {
            stopping = true;
            try {
                main.join();
            } catch (InterruptedException interrupted) {
                Thread.currentThread().interrupt();
            }
        }));
        consumer.subscribe(List.of("orders"));
        while (!stopping) {
            ConsumerRecords<String, String> orders = consumer.poll(Duration.ofMillis(100));
            if (orders.isEmpty()) continue;
            if (mode.equals("slow-poll")) Thread.sleep(Math.min(30L * orders.count(), 4000));
            switch (mode) {
                case "stops-in-the-middle" -> stopsInTheMiddle(orders);
                case "transactions" -> inTransaction(orders);
                default -> right(orders);
            }
        }
        consumer.close();
        producer.close();
    }
}
