// Runs kafka-producer-perf-test once for each line of the input, which has its arguments. An empty line follows its output.
// One process takes them all, so that its start and its compiler are not measured.
import org.apache.kafka.tools.ProducerPerformance;

void main() throws Exception {
    for (String line; (line = IO.readln()) != null; ) {
        ProducerPerformance.main(line.split(" "));
        IO.println();
    }
}
