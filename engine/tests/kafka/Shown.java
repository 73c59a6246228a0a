import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ArrayNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import com.fasterxml.jackson.databind.node.TextNode;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HexFormat;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.protocol.Errors;

/** Answers without what differs from run to run: names stand for ids, times and ports, and what says nothing is left out. */
final class Shown {
    /** The words of messages are each server's own. */
    private static final Set<String> LEFT_OUT = Set.of("errorMessage", "batchIndexErrorMessage", "documentation",
            "throttleTimeMs", "clusterId", "port", "host", "finalizedFeaturesEpoch", "logDir", "totalBytes", "usableBytes");
    private static final Set<String> NODES = Set.of("nodeId", "brokerId", "leaderId", "replicaNodes", "isrNodes");
    private static final String UUID = "[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}";
    private static final String ADDRESS = "127\\.0\\.0\\.1:\\d+";
    private static final long HOUR_MS = 3_600_000;

    /** Records are an hour old, so that their times are told from the server's. */
    final long now = System.currentTimeMillis() - HOUR_MS;
    /** Values of earlier answers that later requests need, by name. */
    final Map<String, JsonNode> saved = new LinkedHashMap<>();
    private final Map<String, String> topics = new HashMap<>();

    /** Remembers which topic has which id. */
    void learn(JsonNode answer) {
        String id = answer.path("topicId").asText("");
        String name = answer.path("name").asText("");
        if (!id.isEmpty() && !id.equals(Uuid.ZERO_UUID.toString()) && !name.isEmpty()) topics.putIfAbsent(id, name);
        for (JsonNode part : answer) learn(part);
    }

    /** `anyNode`: which broker it was is a matter of chance. */
    JsonNode of(JsonNode answer, boolean anyNode) throws IOException {
        // Read again, so that a number is like the one in a file.
        return Messages.JSON.readTree(of("", answer, anyNode).toString());
    }

    private JsonNode of(String name, JsonNode value, boolean anyNode) {
        if (value.isObject()) {
            ObjectNode out = Messages.JSON.createObjectNode();
            value.fields().forEachRemaining(field -> {
                JsonNode shown = isLeftOut(value, field.getKey()) ? null : of(field.getKey(), field.getValue(), anyNode);
                if (shown != null && !saysNothing(shown)) out.set(field.getKey(), shown);
            });
            return out;
        }
        if (value.isArray()) {
            List<JsonNode> elements = new ArrayList<>();
            for (JsonNode element : value) elements.add(of(name, element, anyNode));
            // Among replicas the order has a meaning: the first is to lead.
            if (!name.startsWith("replica")) elements.sort(Comparator.comparing(JsonNode::toString));
            return Messages.JSON.createArrayNode().addAll(elements);
        }
        try {
            if (value.isBinary() && name.equals("records")) return Batches.read(value.binaryValue(), this::time, this::producer);
            if (value.isBinary()) return new TextNode(HexFormat.of().formatHex(value.binaryValue()));
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
        if (value.isTextual()) return text(value.asText());
        if (!value.isIntegralNumber()) return value;
        long number = value.asLong();
        if (name.endsWith("rrorCode")) return number == 0 ? value : new TextNode(Errors.forCode((short) number).name());
        if (name.equals("producerId") && number >= 0) return new TextNode(producer(number));
        if (name.equals("sessionId") && number > 0) return new TextNode(known(value, "a session"));
        if (number > 0 && (name.equals("controllerId") || anyNode && NODES.contains(name))) return new TextNode("a node");
        return Math.abs(number - now) < 2 * HOUR_MS ? new TextNode(time(number)) : value;
    }

    /** The host of an ACL is shown. So is a message that was saved, by its name: two responses can be required to have the same. */
    private boolean isLeftOut(JsonNode parent, String name) {
        if (name.equals("host") && parent.has("principal")) return false;
        if (name.equals("errorMessage") && parent.get(name).isTextual() && known(parent.get(name), null) != null) return false;
        return LEFT_OUT.contains(name);
    }

    private static boolean saysNothing(JsonNode value) {
        boolean isEmpty = (value instanceof ArrayNode || value instanceof ObjectNode) && value.isEmpty();
        return isEmpty || value.isNull() || value.isTextual() && value.asText().isEmpty()
                || value.isBoolean() && !value.asBoolean() || value.isNumber() && value.asDouble() == 0;
    }

    private JsonNode text(String text) {
        if (text.equals(Uuid.ZERO_UUID.toString())) return new TextNode("");
        String topic = topics.get(text);
        if (topic != null) return new TextNode("id of " + topic);
        String known = known(new TextNode(text), null);
        if (known != null) return new TextNode(known);
        return new TextNode(text.replaceAll(UUID, "UUID").replaceAll(ADDRESS, "HOST:PORT").replaceAll("^/.*/.*", "A FOLDER"));
    }

    private String producer(long id) {
        return known(Messages.JSON.getNodeFactory().numberNode(id), "a producer");
    }

    /** The name under which a value was saved. */
    private String known(JsonNode value, String otherwise) {
        for (Map.Entry<String, JsonNode> entry : saved.entrySet()) {
            boolean isDistinct = value.isNumber() || value.asText().length() > 10;
            if (isDistinct && entry.getValue().asText().equals(value.asText())) return "${" + entry.getKey() + "}";
        }
        return otherwise;
    }

    private String time(long time) {
        long after = time - now;
        if (time < 0 || Math.abs(after) >= 2 * HOUR_MS) return Long.toString(time);
        return after < HOUR_MS / 2 ? "now+" + after : "the server's time";
    }
}
