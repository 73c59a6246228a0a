import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ArrayNode;
import com.fasterxml.jackson.databind.node.BinaryNode;
import com.fasterxml.jackson.databind.node.LongNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import com.fasterxml.jackson.databind.node.TextNode;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.net.SocketTimeoutException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.HexFormat;
import java.util.Map;
import java.util.TreeMap;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.apache.kafka.common.protocol.ApiKeys;

/**
 * Asks a cluster what the dialogues ask, and compares its answers with those of Apache Kafka.
 *
 * <pre>
 * java Ask check HOST:PORT MEANT DIALOGUE..     exits with 1 if a difference is not in MEANT
 * java Ask record HOST:PORT MEANT DIALOGUE..    writes the answers into the dialogues
 * java Ask repeat HOST:PORT MEANT DIALOGUE..    like check, for Kafka itself: sends every request, advertised or not
 * </pre>
 *
 * With -Dcontroller=HOST:PORT the cluster is a secured one, and `check` also fails if an API lacks its steps (see Rights).
 * The `with` of a step can then have:
 *
 * <pre>
 * "user": "alice"                               logs in as alice instead of admin; null: does not log in
 * "broker": "controller"                        sends the request to the controller listener
 * "inside": {"api": "..", "version": 1}         decodes the response in an Envelope
 * </pre>
 */
public final class Ask {
    private static final Pattern VALUE = Pattern.compile("\\$\\{([^}]+)\\}");
    private static final Pattern SUM = Pattern.compile("(.+)([+-]\\d+)");
    private static final int PATIENCE_MS = 8_000;
    private static final int TRIES = 100;
    private static final int PAUSE_MS = 50;
    private static final TextNode CLOSED = new TextNode("the connection is closed");
    private static final TextNode SILENCE = new TextNode("no answer");

    private record Open(ApiKeys api, int version, Servers.Connection connection) {}

    private final Servers servers;
    private final Shown shown = new Shown();
    private final Advertised broker, controller;
    private final Map<String, Open> open = new HashMap<>();

    private Ask(String bootstrap) throws Exception {
        servers = new Servers(bootstrap, System.getProperty("controller"));
        shown.saved.put("now", new LongNode(shown.now));
        broker = new Advertised(servers, 1);
        controller = servers.isSecured() ? new Advertised(servers, Servers.CONTROLLER) : null;
    }

    public static void main(String[] arguments) throws Exception {
        boolean records = arguments[0].equals("record");
        boolean checks = arguments[0].equals("check");
        Ask ask = new Ask(arguments[1]);
        Meant meant = new Meant(Path.of(arguments[2]));
        Rights rights = new Rights();
        int asked = 0;
        Map<String, Integer> notServed = new TreeMap<>();
        for (int i = 3; i < arguments.length; i++) {
            Dialogue dialogue = new Dialogue(Path.of(arguments[i]));
            String subject = dialogue.file.getFileName().toString().replace(".txt", "");
            for (Dialogue.Step step : dialogue.steps) {
                if (step.wait != null) {
                    await(ask, step.wait, dialogue);
                    continue;
                }
                for (int version : step.versions) {
                    boolean isServed = (step.isForController() ? ask.controller : ask.broker).has(step.api, version);
                    if (isServed) rights.add(step);
                    boolean isOdd = step.with.has("key") || CLOSED.equals(step.answers.get(version));
                    if (checks && !isOdd && !isServed) {
                        notServed.merge(step.api, 1, Integer::sum);
                        continue;
                    }
                    JsonNode answer;
                    try {
                        answer = ask.answer(step, version);
                    } catch (Exception wrong) {
                        throw new IllegalStateException(subject + ": " + step.name + ", version " + version, wrong);
                    }
                    asked++;
                    if (answer == null) continue;
                    if (records) step.answers.put(version, answer);
                    else meant.compare(subject + ": " + step.name, step.api, version, step.answers.get(version), answer);
                }
            }
            if (records) dialogue.write();
        }
        System.out.println(asked + " requests" + (notServed.isEmpty() ? "" : "; not sent, as these versions are not served: " + notServed));
        boolean isComplete = !checks || !ask.servers.isSecured() || rights.cover(ask.broker, ask.controller);
        System.exit(records || meant.tell() && isComplete ? 0 : 1);
    }

    private static void await(Ask ask, JsonNode wait, Dialogue dialogue) throws Exception {
        try {
            ask.servers.await(ask.expand(wait, 0));
        } catch (IllegalStateException e) {
            // What comes next will show it.
            System.out.println(dialogue.file.getFileName() + ": " + e.getMessage());
        }
    }

    /** Sends it and reads the answer; null if the answer is read later. */
    private JsonNode answer(Dialogue.Step step, int version) throws Exception {
        JsonNode with = expand(step.with, version);
        if (with.has("answerTo")) {
            Open sent = open.remove(with.get("answerTo").asText());
            return read(sent, with);
        }
        ApiKeys api = Messages.api(step.api);
        for (int i = 0; ; i++) {
            int node = servers.find(with.path("broker").asText("1"));
            String name = with.path("connection").asText("");
            String user = with.has("user") ? with.get("user").textValue() : Servers.ADMIN;
            byte[] frame = Messages.request(api, version, expand(step.body, version), with);
            Servers.Connection connection = servers.connection(node, name, user);
            try {
                connection.send(frame);
            } catch (IOException closed) {
                connection.socket.close();
                connection = servers.connection(node, name, user);
                connection.send(frame);
            }
            Open sent = new Open(api, version, connection);
            if (with.has("later")) {
                open.put(with.get("later").asText(), sent);
                return null;
            }
            if (with.path("noAnswer").asBoolean()) return null;
            JsonNode answer = read(sent, with);
            boolean isRefused = answer.findValuesAsText("errorCode").stream().anyMatch(error -> with.path("while").toString().contains(error));
            if (i == TRIES || !isRefused) return answer;
            Thread.sleep(PAUSE_MS);
        }
    }

    private JsonNode read(Open sent, JsonNode with) throws Exception {
        ObjectNode answer;
        try {
            answer = Messages.answer(sent.api, sent.version, sent.connection.receive(with.path("patience").asInt(PATIENCE_MS)));
            if (with.has("inside")) unwrap(answer, with.get("inside"));
        } catch (SocketTimeoutException late) {
            sent.connection.socket.close();
            return SILENCE;
        } catch (IOException closed) {
            sent.connection.socket.close();
            return CLOSED;
        } catch (Messages.Unreadable wrong) {
            return new TextNode("an answer that no client reads");
        }
        if (sent.api.forwardable) servers.catchUp();
        shown.learn(answer);
        with.path("save").fields().forEachRemaining(entry -> shown.saved.put(entry.getKey(), answer.at(entry.getValue().asText())));
        return shown.of(answer, with.path("anyNode").asBoolean());
    }

    private static void unwrap(ObjectNode envelope, JsonNode inside) throws IOException, Messages.Unreadable {
        byte[] frame = envelope.get("responseData").binaryValue();
        if (frame == null || frame.length == 0) return;
        envelope.set("responseData", Messages.answer(Messages.api(inside.get("api").asText()), inside.get("version").asInt(), frame));
    }

    /** Puts saved values in the place of ${name} and ${name+1}, and bytes in that of what stands for them. */
    private JsonNode expand(JsonNode node, int version) throws Exception {
        if (node.isTextual()) return expand(node.asText(), version);
        if (node.isArray()) {
            ArrayNode out = Messages.JSON.createArrayNode();
            for (JsonNode element : node) out.add(expand(element, version));
            return out;
        }
        if (!node.isObject()) return node;
        ObjectNode out = Messages.JSON.createObjectNode();
        for (Map.Entry<String, JsonNode> field : node.properties()) {
            out.set(field.getKey().replace("${v}", Integer.toString(version)), expand(field.getValue(), version));
        }
        if (out.has("$hex")) return new BinaryNode(HexFormat.of().parseHex(out.get("$hex").asText()));
        if (out.has("$utf8")) return new BinaryNode(out.get("$utf8").asText().getBytes(StandardCharsets.UTF_8));
        if (out.has("$request")) {
            ApiKeys api = Messages.api(out.get("$request").asText());
            return new BinaryNode(Messages.request(api, out.path("version").asInt(), out.path("body"), Messages.JSON.createObjectNode()));
        }
        if (out.has("$repeat")) return new TextNode(out.get("$repeat").asText().repeat(out.get("times").asInt()));
        if (out.has("$batch")) return new BinaryNode(Batches.write(out.get("$batch"), shown.now));
        if (out.has("$batches")) {
            ByteArrayOutputStream all = new ByteArrayOutputStream();
            for (JsonNode batch : out.get("$batches")) all.write(Batches.write(batch, shown.now));
            return new BinaryNode(all.toByteArray());
        }
        if (out.has("$message")) {
            int own = out.path("version").asInt();
            byte[] body = Messages.body(out.get("$message").asText(), own, out.path("body"));
            return new BinaryNode(ByteBuffer.allocate(2 + body.length).putShort((short) own).put(body).array());
        }
        return out;
    }

    private JsonNode expand(String text, int version) {
        String whole = text.replace("${v}", Integer.toString(version));
        Matcher matcher = VALUE.matcher(whole);
        StringBuilder out = new StringBuilder();
        while (matcher.find()) {
            JsonNode value = saved(matcher.group(1));
            if (value == null) continue;
            if (matcher.group().equals(whole)) return value;
            matcher.appendReplacement(out, Matcher.quoteReplacement(value.asText()));
        }
        return new TextNode(matcher.appendTail(out).toString());
    }

    private JsonNode saved(String name) {
        JsonNode value = shown.saved.get(name);
        Matcher sum = SUM.matcher(name);
        if (value != null || !sum.matches() || !shown.saved.containsKey(sum.group(1))) return value;
        return new LongNode(shown.saved.get(sum.group(1)).asLong() + Long.parseLong(sum.group(2)));
    }
}
