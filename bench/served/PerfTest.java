// Runs kafka-producer-perf-test or kafka-consumer-perf-test once for each line of the input, which has `producer` or `consumer` and
// then the arguments. An empty line follows its output. One process takes them all, so that its start and its compiler are not measured.
import org.apache.kafka.tools.ConsumerPerformance;
import org.apache.kafka.tools.ProducerPerformance;

void main() throws Exception {
    for (String line; (line = IO.readln()) != null; ) {
        String[] arguments = line.substring(line.indexOf(' ') + 1).split(" ");
        if (line.startsWith("producer ")) ProducerPerformance.main(arguments);
        else ConsumerPerformance.main(arguments);
        IO.println();
    }
}
