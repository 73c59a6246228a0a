import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import org.apache.kafka.common.metrics.MeasurableStat;
import org.apache.kafka.common.metrics.MetricConfig;
import org.apache.kafka.common.metrics.stats.Avg;
import org.apache.kafka.common.metrics.stats.Rate;

/** Prints values at random times, and what Kafka's Rate and Avg make of them. Each reading is the first of a new instance. */
public class Rates {
    static double measure(MeasurableStat stat, List<long[]> values, long now) {
        MetricConfig config = new MetricConfig();
        for (long[] value : values) {
            stat.record(config, value[1], value[0]);
        }
        return stat.measure(config, now);
    }

    public static void main(String[] arguments) {
        Random random = new Random(1);
        System.out.println("# Written by rates.sh. `record MILLIS VALUE`, `read MILLIS RATE AVERAGE`, and `new` for a new sensor.");
        for (int longestStep : new int[] {2, 8, 20, 45, 100}) {
            System.out.println("new");
            List<long[]> values = new ArrayList<>();
            long now = 0;
            for (int step = 0; step < 80; step++) {
                // Whole seconds often meet the end of a window exactly.
                now += 1000L * random.nextInt(longestStep) + (step < 40 ? 0 : random.nextInt(1000));
                if (step > 0 && random.nextBoolean()) {
                    long value = random.nextInt(500);
                    values.add(new long[] {now, value});
                    System.out.println("record " + now + " " + value);
                } else {
                    System.out.println("read " + now + " " + measure(new Rate(), values, now) + " " + measure(new Avg(), values, now));
                }
            }
        }
    }
}
