import java.lang.management.ManagementFactory;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.UUID;
import java.util.function.Supplier;
import java.util.stream.IntStream;
import org.apache.kafka.common.compress.Compression;
import org.apache.kafka.common.record.internal.MemoryRecords;
import org.apache.kafka.common.record.internal.SimpleRecord;
import org.apache.kafka.common.utils.internals.BufferSupplier;

/** Prints the processor time that Apache Kafka's codecs add to a batch of JSON records: for each batch, and for each byte. */
public final class Codecs {
    private static final Random RANDOM = new Random(1);
    private static final BufferSupplier BUFFERS = BufferSupplier.create();
    private static final List<String> WORDS = IntStream.range(0, 1_000)
        .mapToObj(_ -> RANDOM.ints(3 + RANDOM.nextInt(6), 'a', 'z' + 1).collect(StringBuilder::new, StringBuilder::appendCodePoint, StringBuilder::append).toString())
        .toList();
    private static long sink;

    private Codecs() {}

    public static void main(String[] arguments) {
        var small = batches(1);
        var large = batches(50);
        double[] plainSmall = measure("none", small), plainLarge = measure("none", large);
        System.out.println("codec   ratio  compress: ns/batch  ps/byte  decompress: ns/batch  ps/byte");
        for (var codec : List.of("gzip", "snappy", "lz4", "zstd")) {
            double[] few = measure(codec, small), many = measure(codec, large);
            System.out.printf("%-7s %4.0f%%", codec, 100 * many[2] / plainLarge[2]);
            for (int direction = 0; direction < 2; direction++) {
                double ofSmall = few[direction] - plainSmall[direction], ofLarge = many[direction] - plainLarge[direction];
                double perByte = (ofLarge - ofSmall) / (plainLarge[2] - plainSmall[2]);
                System.out.printf(" %20.0f %8.0f", ofSmall - perByte * plainSmall[2], perByte * 1000);
            }
            System.out.println();
        }
    }

    private static List<SimpleRecord[]> batches(int records) {
        return IntStream.range(0, 64).mapToObj(_ -> IntStream.range(0, records).mapToObj(_ -> order()).toArray(SimpleRecord[]::new)).toList();
    }

    /** About 1 kB, with ids, numbers and words. */
    private static SimpleRecord order() {
        var items = IntStream.range(0, 3 + RANDOM.nextInt(5)).mapToObj(_ -> """
            {"sku":"SKU-%05d","title":"%s","quantity":%d,"price":%d.%02d,"warehouse":"%s"}"""
            .formatted(RANDOM.nextInt(50_000), words(7), RANDOM.nextInt(5) + 1, RANDOM.nextInt(200), RANDOM.nextInt(100), words(1)));
        var json = """
            {"order_id":"%s","customer_id":%d,"created_at":%d,"status":"%s","currency":"EUR","items":[%s],"note":"%s"}"""
            .formatted(new UUID(RANDOM.nextLong(), RANDOM.nextLong()), RANDOM.nextInt(1_000_000), 1_770_000_000_000L + RANDOM.nextInt(1 << 20),
                List.of("created", "paid", "shipped").get(RANDOM.nextInt(3)), String.join(",", items.toList()), words(25));
        return new SimpleRecord(0L, null, json.getBytes(StandardCharsets.UTF_8));
    }

    /** Frequent words are far more frequent than rare ones, as in a language. */
    private static String words(int count) {
        return String.join(" ", IntStream.range(0, count).mapToObj(_ -> WORDS.get((int) Math.pow(WORDS.size(), RANDOM.nextDouble()) - 1)).toList());
    }

    /** The nanoseconds to write a batch and to read it, and its bytes. */
    private static double[] measure(String codec, List<SimpleRecord[]> batches) {
        var compression = Compression.of(codec).build();
        Supplier<List<MemoryRecords>> write = () -> batches.stream().map(batch -> MemoryRecords.withRecords(compression, batch)).toList();
        var written = write.get();
        double writing = median(() -> sink += write.get().size()), reading = median(() -> written.forEach(Codecs::read));
        double bytes = written.stream().map(MemoryRecords::buffer).mapToInt(ByteBuffer::remaining).average().orElseThrow();
        return new double[] {writing / batches.size(), reading / batches.size(), bytes};
    }

    private static void read(MemoryRecords records) {
        for (var batch : records.batches()) {
            try (var each = batch.streamingIterator(BUFFERS)) {
                each.forEachRemaining(record -> sink += record.valueSize());
            }
        }
    }

    /** The median processor time of the rounds that fit into a second of it. The first rounds warm up the compiler. */
    private static double median(Runnable round) {
        var threads = ManagementFactory.getThreadMXBean();
        var times = new ArrayList<Long>();
        for (long start = threads.getCurrentThreadCpuTime(), now = start; now - start < 1_000_000_000L;) {
            long before = now;
            round.run();
            now = threads.getCurrentThreadCpuTime();
            times.add(now - before);
        }
        times.sort(null);
        return times.get(times.size() / 2);
    }
}
