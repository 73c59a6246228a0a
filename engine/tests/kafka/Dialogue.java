import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeSet;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * A file of requests with Kafka's answers.
 *
 * <pre>
 * == a topic is there twice            a question: its name,
 * CreateTopics 2-7 {"topics": [..]}    API, versions and body (${v} is the version),
 * with {"broker": "2"}                 and how it is sent, if that matters;
 * 2-4 {"topics": [..]}                 what Kafka answered, by version
 * wait {"topic": "orders"}             waits until it is so
 * </pre>
 */
final class Dialogue {
    /** A question, or something to wait for. */
    static final class Step {
        String name = "";
        String api = "";
        List<Integer> versions = List.of();
        JsonNode body;
        ObjectNode with = Messages.JSON.createObjectNode();
        JsonNode wait;
        final Map<Integer, JsonNode> answers = new LinkedHashMap<>();
        final List<String> comments = new ArrayList<>();

        boolean isForController() {
            return with.path("broker").asText().equals("controller");
        }
    }

    private static final String VERSION = "${v}";
    private static final Pattern NAME_WITH_VERSION = Pattern.compile("[\\w.-]+\\$\\{v\\}");

    final Path file;
    final List<Step> steps = new ArrayList<>();

    Dialogue(Path file) throws IOException {
        this.file = file;
        List<String> comments = new ArrayList<>();
        Step step = null;
        int number = 0;
        for (String line : Files.readAllLines(file)) {
            number++;
            if (line.isBlank()) continue;
            if (line.startsWith("#")) {
                comments.add(line);
                continue;
            }
            String[] words = line.split(" ", 2);
            try {
                if (words[0].equals("==") || words[0].equals("wait")) {
                    step = new Step();
                    step.comments.addAll(comments);
                    comments.clear();
                    steps.add(step);
                    if (words[0].equals("==")) step.name = words[1];
                    else step.wait = Messages.JSON.readTree(words[1]);
                } else if (words[0].equals("with")) {
                    step.with = (ObjectNode) Messages.JSON.readTree(words[1]);
                } else if (Character.isDigit(words[0].charAt(0))) {
                    for (int version : versions(words[0])) {
                        step.answers.put(version, Messages.JSON.readTree(words[1].replace(VERSION, "" + version)));
                    }
                } else {
                    String[] rest = words[1].split(" ", 2);
                    step.api = words[0];
                    step.versions = versions(rest[0]);
                    step.body = Messages.JSON.readTree(rest.length > 1 ? rest[1] : "{}");
                }
            } catch (RuntimeException | IOException e) {
                throw new IOException(file + ":" + number + ": " + e.getMessage(), e);
            }
        }
    }

    /** "2-4,7" */
    private static List<Integer> versions(String text) {
        List<Integer> versions = new ArrayList<>();
        for (String range : text.split(",")) {
            String[] ends = range.split("-");
            int last = Integer.parseInt(ends[ends.length - 1]);
            for (int version = Integer.parseInt(ends[0]); version <= last; version++) versions.add(version);
        }
        return versions;
    }

    private static String text(Iterable<Integer> versions) {
        List<String> ranges = new ArrayList<>();
        int first = -1, last = -1;
        for (int version : versions) {
            if (first >= 0 && version == last + 1) {
                last = version;
                continue;
            }
            if (first >= 0) ranges.add(first == last ? "" + first : first + "-" + last);
            first = last = version;
        }
        ranges.add(first == last ? "" + first : first + "-" + last);
        return String.join(",", ranges);
    }

    /** The answer with ${v} in the names that have it in the question: so it is the same for all versions. */
    private static String withVersion(Step step, int version, String answer) {
        Matcher names = NAME_WITH_VERSION.matcher(step.body.toString());
        String general = answer;
        while (names.find()) general = general.replace(names.group().replace(VERSION, "" + version), names.group());
        return general;
    }

    /** Writes the file anew, with the answers that are in it now. */
    void write() throws IOException {
        StringBuilder out = new StringBuilder();
        for (Step step : steps) {
            if (step.wait == null) out.append('\n');
            step.comments.forEach(comment -> out.append(comment).append('\n'));
            if (step.wait != null) {
                out.append("wait ").append(step.wait).append('\n');
                continue;
            }
            out.append("== ").append(step.name).append('\n');
            out.append(step.api).append(' ').append(text(step.versions)).append(step.body.isEmpty() ? "" : " " + step.body).append('\n');
            if (!step.with.isEmpty()) out.append("with ").append(step.with).append('\n');
            Map<String, TreeSet<Integer>> same = new LinkedHashMap<>();
            step.answers.forEach((version, answer) -> {
                String text = withVersion(step, version, answer.toString());
                same.computeIfAbsent(text, key -> new TreeSet<>()).add(version);
            });
            same.forEach((answer, versions) -> out.append(text(versions)).append(' ').append(answer).append('\n'));
        }
        Files.writeString(file, out.toString().strip() + "\n");
    }
}
