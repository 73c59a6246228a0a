// Measurements with Apache Kafka's own client and its default settings. Each line of the input asks for one, in the words of client.c:
//
//     BOOTSTRAP TOPIC PARTITIONS REPLICAS FSYNC ACKS BYTES RECORDS RATE
//
// and is answered with a line of JSON. One process takes them all, so that its start and its compiler are not measured.
// With a RATE of -4, a hundred producers write each record in a transaction of its own.
import java.io.*;
import java.net.Socket;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.*;
import java.util.concurrent.atomic.AtomicReference;
import java.util.concurrent.locks.LockSupport;
import java.util.function.IntConsumer;
import java.util.stream.IntStream;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.InvalidReplicationFactorException;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.common.requests.*;
import org.apache.kafka.common.serialization.*;

public record Client(String servers, String topic, int partitions, short replicas, int fsync, String acks, int bytes, int records, int rate) {
    static final Duration PATIENCE = Duration.ofMinutes(2);
    static final int TRANSACTIONS = -4, PRODUCERS = 100, RESPONSE_MS = 5000;

    public static void main(String[] none) throws Exception {
        for (var in = new Scanner(System.in); in.hasNext(); )
            new Client(in.next(), in.next(), in.nextInt(), in.nextShort(), in.nextInt(), in.next(), in.nextInt(), in.nextInt(), in.nextInt())
                .measure();
    }

    void measure() throws Exception {
        try (var admin = Admin.create(Map.of("bootstrap.servers", servers))) {
            create(admin);
            waitUntilKnown();
            var nanos = new long[records];
            double writing = rate == TRANSACTIONS ? writeTransactions(nanos) : write(nanos), reading = readBack();
            admin.deleteTopics(List.of(topic)).all().get();
            Arrays.sort(nanos);
            System.out.printf(Locale.ROOT, "{\"written/s\": %f, \"read/s\": %f, \"p50 ms\": %f, \"p99 ms\": %f, \"p99.9 ms\": %f}%n",
                records / writing, records / reading, nanos[records / 2] / 1e6, nanos[(int) (records * .99)] / 1e6, nanos[(int) (records * .999)] / 1e6);
        }
    }

    // Asks again until every broker is there.
    void create(Admin admin) throws Exception {
        var wanted = new NewTopic(topic, partitions, replicas).configs(fsync == 1 ? Map.of("flush.messages", "1") : Map.of());
        for (long began = System.nanoTime(); ; ) {
            try {
                admin.createTopics(List.of(wanted)).all().get();
                return;
            } catch (ExecutionException error) {
                if (!(error.getCause() instanceof InvalidReplicationFactorException) || since(began) > PATIENCE.toSeconds()) throw error;
            } finally {
                // Brokers have to hear of it, or to start.
                Thread.sleep(500);
            }
        }
    }

    // A broker learns of a new topic some time after the controller, and until then tells clients that it does not exist.
    void waitUntilKnown() throws Exception {
        long began = System.nanoTime();
        for (Optional<String> lagging; (lagging = laggingBroker()).isPresent(); Thread.sleep(50))
            if (since(began) > PATIENCE.toSeconds())
                throw new TimeoutException("after %d s, the broker at %s does not report a leader for every partition of the new topic %s"
                    .formatted(PATIENCE.toSeconds(), lagging.get(), topic));
    }

    // The address of a broker that does not know the topic yet. Once the first broker knows it, it also lists all that have replicas.
    Optional<String> laggingBroker() {
        var first = metadataWithLeaders(servers);
        if (first.isEmpty()) return Optional.of(servers);
        var addresses = first.get().brokers().stream().map(broker -> broker.host() + ":" + broker.port());
        return addresses.filter(address -> metadataWithLeaders(address).isEmpty()).findFirst();
    }

    // This broker's metadata, if it responds in time and has a leader for each partition. `Admin` would ask a broker of its own choice.
    Optional<MetadataResponse> metadataWithLeaders(String address) {
        var header = new RequestHeader(ApiKeys.METADATA, (short) 4, "", 0);
        var request = new MetadataRequest.Builder(List.of(topic), false).build(header.apiVersion()).serializeWithHeader(header);
        int colon = address.lastIndexOf(':');
        try (var socket = new Socket(address.substring(0, colon), Integer.parseInt(address.substring(colon + 1)))) {
            socket.setSoTimeout(RESPONSE_MS);
            socket.getOutputStream().write(ByteBuffer.allocate(4 + request.remaining()).putInt(request.remaining()).put(request).array());
            var in = new DataInputStream(socket.getInputStream());
            var frame = new byte[in.readInt()];
            in.readFully(frame);
            var response = (MetadataResponse) AbstractResponse.parseResponse(ByteBuffer.wrap(frame), header);
            var known = response.topicMetadata().stream().flatMap(one -> one.partitionMetadata().stream());
            return known.filter(partition -> partition.leaderId.isPresent()).count() == partitions ? Optional.of(response) : Optional.empty();
        } catch (IOException unreachable) {
            return Optional.empty();
        }
    }

    // Seconds to write all records. What each took is left in `nanos`.
    double write(long[] nanos) throws Exception {
        Map<String, Object> settings = Map.of("bootstrap.servers", servers, "acks", acks, "linger.ms", rate == 0 ? 5 : 0);
        try (var producer = new KafkaProducer<>(settings, new ByteArraySerializer(), new ByteArraySerializer())) {
            var value = new byte[bytes];
            var failure = new AtomicReference<Exception>();
            // Connections are made and followers begin to fetch before anything counts.
            for (int partition = 0; partition < partitions; partition++) producer.send(new ProducerRecord<>(topic, partition, null, value)).get();
            long began = System.nanoTime();
            for (int next = 0; next < records; next++) {
                if (rate > 0) LockSupport.parkNanos(began + next * 1_000_000_000L / rate - System.nanoTime());
                int number = next;
                long sent = System.nanoTime();
                var answer = producer.send(new ProducerRecord<>(topic, next % partitions, null, value), (place, error) -> {
                    nanos[number] = System.nanoTime() - sent;
                    if (error != null) failure.set(error);
                });
                if (rate < 0) answer.get();
            }
            producer.flush();
            if (failure.get() != null) throw failure.get();
            return since(began);
        }
    }

    // The same with a transaction for each record.
    double writeTransactions(long[] nanos) throws Exception {
        var producers = IntStream.range(0, PRODUCERS)
            .mapToObj(own -> Map.<String, Object>of("bootstrap.servers", servers, "transactional.id", "bench-" + own, "linger.ms", 0))
            .map(settings -> new KafkaProducer<>(settings, new ByteArraySerializer(), new ByteArraySerializer()))
            .toList();
        onThreads(own -> {
            producers.get(own).initTransactions();
            for (int partition = 0; partition < partitions; partition++) commitOne(producers.get(own), partition);
        });
        long began = System.nanoTime();
        onThreads(own -> {
            for (int next = own; next < records; next += PRODUCERS) nanos[next] = commitOne(producers.get(own), next % partitions);
        });
        double seconds = since(began);
        producers.forEach(Producer::close);
        return seconds;
    }

    // Nanoseconds for a transaction of one record.
    long commitOne(Producer<byte[], byte[]> producer, int partition) {
        long began = System.nanoTime();
        producer.beginTransaction();
        producer.send(new ProducerRecord<>(topic, partition, null, new byte[bytes]));
        producer.commitTransaction();
        return System.nanoTime() - began;
    }

    // Calls `work` with the number of each producer, all at once.
    static void onThreads(IntConsumer work) throws Exception {
        var threads = Executors.newCachedThreadPool();
        var running = IntStream.range(0, PRODUCERS).mapToObj(own -> threads.submit(() -> work.accept(own))).toList();
        threads.shutdown();
        for (var one : running) one.get();
    }

    // Seconds to read all records from the start.
    double readBack() {
        try (var consumer = new KafkaConsumer<>(Map.of("bootstrap.servers", servers), new ByteArrayDeserializer(), new ByteArrayDeserializer())) {
            var all = IntStream.range(0, partitions).mapToObj(index -> new TopicPartition(topic, index)).toList();
            consumer.assign(all);
            // This makes the connections, before the clock starts.
            consumer.beginningOffsets(all).forEach(consumer::seek);
            long began = System.nanoTime();
            for (int read = 0, more; read < records + partitions; read += more)
                if ((more = consumer.poll(PATIENCE).count()) == 0) throw new IllegalStateException("not every record can be read");
            return since(began);
        }
    }

    static double since(long began) {
        return (System.nanoTime() - began) / 1e9;
    }
}
