import java.util.HashSet;
import java.util.List;
import java.util.Set;
import org.apache.kafka.common.protocol.ApiKeys;

/**
 * Checks that every API of a listener has three steps, such as "Fetch without a right", "Fetch with the right" and "Fetch with a
 * deny". For the controller listener they are "Fetch at a controller without a right" and so on.
 */
final class Rights {
    private static final List<String> CASES = List.of(" without a right", " with the right", " with a deny");

    private record Row(String name, String api, boolean isForController) {}

    private final Set<Row> sent = new HashSet<>();

    /** A step that was sent in a version that its listener advertises. */
    void add(Dialogue.Step step) {
        sent.add(new Row(step.name, step.api, step.isForController()));
    }

    /** Prints the missing steps; true if there are none. */
    boolean cover(Advertised broker, Advertised controller) {
        return cover(broker, false) & cover(controller, true);
    }

    private boolean cover(Advertised listener, boolean isController) {
        boolean isComplete = true;
        for (ApiKeys api : listener.apis()) {
            for (String ending : CASES) {
                String name = api.name + (isController ? " at a controller" : "") + ending;
                if (sent.contains(new Row(name, api.name, isController))) continue;
                System.out.println("an API is served, but rights.txt has no step for a served version: " + name);
                isComplete = false;
            }
        }
        return isComplete;
    }
}
