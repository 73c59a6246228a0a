import com.fasterxml.jackson.databind.JsonNode;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.regex.Pattern;

/** The differences from Kafka that are meant, each with its reason, and those that were found and are not. */
final class Meant {
    private static final class Rule {
        final String text;
        final Pattern question, field;
        int used;

        Rule(String line) {
            String[] columns = line.split(" \\| ", 3);
            text = columns[0] + " | " + columns[1];
            question = pattern(columns[0]);
            field = pattern(columns[1]);
        }

        /** `*` stands for anything. */
        private static Pattern pattern(String text) {
            return Pattern.compile(Pattern.quote(text.trim()).replace("*", "\\E.*\\Q"));
        }
    }

    private final List<Rule> rules = new ArrayList<>();
    private final Map<String, TreeSet<Integer>> found = new LinkedHashMap<>();
    private final Set<String> dialogues = new HashSet<>();
    private int same;
    private int meant;

    /** A line for each rule: question | field | why. */
    Meant(Path file) throws IOException {
        for (String line : Files.readAllLines(file)) {
            if (!line.isBlank() && !line.startsWith("#")) rules.add(new Rule(line));
        }
    }

    void compare(String question, String api, int version, JsonNode kafka, JsonNode here) {
        dialogues.add(dialogue(question));
        List<Difference> differences = Difference.between(kafka == null ? Messages.JSON.missingNode() : kafka, here);
        if (differences.isEmpty()) same++;
        boolean isMeant = !differences.isEmpty();
        for (Difference difference : differences) {
            if (isMeant(question, difference.field())) continue;
            isMeant = false;
            String line = question + " (" + api + ")\n    " + difference.field() + ": Kafka " + difference.kafka() + ", here " + difference.here();
            found.computeIfAbsent(line, key -> new TreeSet<>()).add(version);
        }
        if (isMeant) meant++;
    }

    private static String dialogue(String question) {
        return question.split(":", 2)[0];
    }

    private boolean isMeant(String question, String field) {
        boolean isMeant = false;
        for (Rule rule : rules) {
            if (!rule.question.matcher(question).matches() || !rule.field.matcher(field).matches()) continue;
            rule.used++;
            isMeant = true;
        }
        return isMeant;
    }

    /** Prints what was found; true if every difference is meant. A rule without one may be out of date, or a matter of chance. */
    boolean tell() {
        System.out.println(same + " answers are Kafka's, " + meant + " differ as they are meant to");
        found.forEach((line, versions) -> System.out.println(line + " in versions " + versions));
        List<String> unused = rules.stream()
                .filter(rule -> rule.used == 0 && dialogues.contains(dialogue(rule.text)))
                .map(rule -> rule.text)
                .toList();
        unused.forEach(rule -> System.out.println("no difference like this was seen: " + rule));
        return found.isEmpty();
    }
}
