import com.fasterxml.jackson.databind.JsonNode;
import java.util.EnumMap;
import java.util.Map;
import java.util.Set;
import org.apache.kafka.common.protocol.ApiKeys;

/** The APIs and versions in a listener's ApiVersions response. */
final class Advertised {
    private final Map<ApiKeys, JsonNode> ranges = new EnumMap<>(ApiKeys.class);

    Advertised(Servers servers, int node) throws Exception {
        for (JsonNode range : servers.ask(node, ApiKeys.API_VERSIONS, 0, "{}").get("apiKeys")) {
            ranges.put(ApiKeys.forId(range.get("apiKey").asInt()), range);
        }
    }

    Set<ApiKeys> apis() {
        return ranges.keySet();
    }

    boolean has(String api, int version) {
        JsonNode range = ranges.get(Messages.api(api));
        return range != null && range.get("minVersion").asInt() <= version && version <= range.get("maxVersion").asInt();
    }
}
