package tribunal.junit;

import java.io.BufferedReader;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.URI;
import java.net.URLEncoder;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import org.junit.jupiter.api.extension.AfterAllCallback;
import org.junit.jupiter.api.extension.AfterEachCallback;
import org.junit.jupiter.api.extension.BeforeAllCallback;
import org.junit.jupiter.api.extension.ExtensionContext;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.ObjectMapper;

/**
 * A Kafka cluster for a test class, which is empty for each test. Register it in a static field with {@code @RegisterExtension}.
 * The command is that in the environment variable TRIBUNAL, or {@code tribunal} on the PATH.
 */
public final class Tribunal implements BeforeAllCallback, AfterEachCallback, AfterAllCallback {
    private static final ObjectMapper JSON = new ObjectMapper();

    private final HttpClient http = HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).proxy(HttpClient.Builder.NO_PROXY).build();
    private final List<String> command = new ArrayList<>(List.of(
        System.getenv().getOrDefault("TRIBUNAL", "tribunal"), "serve", "--control=0", "--port=0", "--while-stdin", "--judge",
        "--log-level=error", "--config=group.initial.rebalance.delay.ms=0"));
    private Process process;
    private String bootstrapServers;
    private String control;
    /** Null without {@code --secure}. */
    private Path secureDirectory;
    /** The name and the value of the header with the control port's token. Null without {@code --secure}. */
    private String[] tokenHeader;
    /** Nested test classes share the cluster. */
    private int classes;

    /** A fault that lasts until it is closed. */
    public interface Fault extends AutoCloseable {
        @Override
        void close();
    }

    /** The options are those of {@code tribunal serve}. */
    public Tribunal(String... options) {
        command.addAll(List.of(options));
    }

    @Override
    public void beforeAll(ExtensionContext context) throws IOException {
        if (classes++ > 0) return;
        process = new ProcessBuilder(command).redirectError(ProcessBuilder.Redirect.INHERIT).start();
        BufferedReader lines = process.inputReader();
        String ready = lines.readLine();
        String port = lines.readLine();
        if (port == null) throw new IOException("the cluster did not start; its message is on stderr");
        bootstrapServers = ready.substring(ready.indexOf('=') + 1);
        control = port.substring(port.indexOf(' ') + 1);
        if (command.stream().anyMatch(option -> option.split("=")[0].equals("--secure"))) {
            secureDirectory = Path.of(lines.readLine().split(" ", 2)[1]);
            tokenHeader = Files.readString(secureDirectory.resolve("control.header")).strip().split(": ", 2);
        }
    }

    @Override
    public void afterEach(ExtensionContext context) {
        call("POST", "reset", Map.of());
    }

    @Override
    public void afterAll(ExtensionContext context) throws IOException, InterruptedException {
        if (--classes > 0 || process == null) return;
        process.getOutputStream().close();
        process.waitFor();
    }

    public String bootstrapServers() {
        return bootstrapServers;
    }

    /** What a client needs to connect. With {@code --secure}, it logs in as {@code app}. */
    public Properties clientSettings() {
        return clientSettings("app");
    }

    /** The same for the user {@code app} or {@code admin}. */
    public Properties clientSettings(String user) {
        Properties settings = new Properties();
        settings.put("bootstrap.servers", bootstrapServers);
        if (secureDirectory == null) return settings;
        try (var file = Files.newInputStream(secureDirectory.resolve(user + ".properties"))) {
            settings.load(file);
            return settings;
        } catch (IOException error) {
            throw new UncheckedIOException(error);
        }
    }

    /** Brokers, partitions and groups. */
    public JsonNode state() {
        return call("GET", "state", Map.of());
    }

    /** Begins a fault, with the keys of a scenario. */
    public Fault fault(String action, Map<String, ?> keys) {
        Map<String, Object> body = new HashMap<>(keys);
        body.put("action", action);
        long id = call("POST", "faults", body).get("id").asLong();
        return () -> call("DELETE", "faults/" + id, Map.of());
    }

    /** Waits until an expression is true, such as {@code lag(billing) == 0}. */
    public void await(String when, Duration within) {
        call("POST", "wait", Map.of("when", when, "within", within.toMillis() + "ms"));
    }

    /** The commits of a group, also those that were refused. */
    public JsonNode commits(String group) {
        return call("GET", "groups/" + URLEncoder.encode(group, StandardCharsets.UTF_8).replace("+", "%20") + "/commits", Map.of()).get("commits");
    }

    private JsonNode call(String method, String path, Map<String, ?> body) {
        try {
            HttpRequest.Builder request = HttpRequest.newBuilder(URI.create(control + "/v1/" + path))
                .method(method, HttpRequest.BodyPublishers.ofByteArray(JSON.writeValueAsBytes(body)));
            if (tokenHeader != null) request.headers(tokenHeader);
            HttpResponse<byte[]> response = http.send(request.build(), HttpResponse.BodyHandlers.ofByteArray());
            JsonNode result = JSON.readTree(response.body());
            if (response.statusCode() != 200) throw new AssertionError(result.get("error").asString());
            return result;
        } catch (IOException error) {
            throw new UncheckedIOException(error);
        } catch (InterruptedException error) {
            Thread.currentThread().interrupt();
            throw new IllegalStateException(error);
        }
    }
}
