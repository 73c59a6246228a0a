import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.io.BufferedInputStream;
import java.io.DataInputStream;
import java.io.IOException;
import java.net.Socket;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.HashMap;
import java.util.Map;
import java.util.TreeMap;
import org.apache.kafka.common.protocol.ApiKeys;

/** The brokers of the cluster that is asked, and the connections to them. */
final class Servers {
    /** The node that stands for the controller listener of a secured cluster. */
    static final int CONTROLLER = -1;
    /** The super user of a secured cluster. */
    static final String ADMIN = "admin";
    private static final int TRIES = 200;
    private static final int PAUSE_MS = 50;
    private static final JsonNode NOTHING = Messages.JSON.createObjectNode();

    private final Map<Integer, String> addresses = new TreeMap<>();
    private final Map<String, Connection> connections = new HashMap<>();

    /** `controller` is null unless the cluster is secured. */
    Servers(String bootstrap, String controller) throws Exception {
        addresses.put(0, bootstrap);
        if (controller != null) addresses.put(CONTROLLER, controller);
        for (JsonNode broker : ask(0, ApiKeys.METADATA, 12, "{'topics':[]}").get("brokers")) {
            addresses.put(broker.get("nodeId").asInt(), broker.get("host").asText() + ":" + broker.get("port").asInt());
        }
    }

    /** One question of our own. */
    ObjectNode ask(int node, ApiKeys api, int version, String body) throws Exception {
        return ask(connection(node, "own", ADMIN), api, version, body);
    }

    private static ObjectNode ask(Connection connection, ApiKeys api, int version, String body) throws Exception {
        connection.send(Messages.request(api, version, Messages.JSON.readTree(body.replace('\'', '"')), NOTHING));
        return Messages.answer(api, version, connection.receive(10_000));
    }

    boolean isSecured() {
        return addresses.containsKey(CONTROLLER);
    }

    /** A connection for a name and a user: the same one as long as it is open. With a null `user` there is no login. */
    Connection connection(int node, String name, String user) throws Exception {
        String key = node + " " + name + " " + user;
        Connection known = connections.get(key);
        if (known != null && !known.socket.isClosed()) return known;
        Connection opened = new Connection(addresses.get(node));
        if (isSecured() && user != null) logIn(opened, user);
        connections.put(key, opened);
        return opened;
    }

    /** SASL/PLAIN, with the password that secured.sh gives the user. */
    private static void logIn(Connection connection, String user) throws Exception {
        ObjectNode response = ask(connection, ApiKeys.SASL_HANDSHAKE, 1, "{'mechanism':'PLAIN'}");
        if (response.get("errorCode").asInt() == 0) {
            byte[] message = ("\0" + user + "\0" + user + "-secret").getBytes(StandardCharsets.UTF_8);
            response = ask(connection, ApiKeys.SASL_AUTHENTICATE, 2, Messages.JSON.createObjectNode().put("authBytes", message).toString());
        }
        if (response.get("errorCode").asInt() != 0) throw new IllegalStateException(user + " cannot log in: " + response);
    }

    /** "2", "controller", or the broker that is "leader:TOPIC:PARTITION", "follower:..", "coordinator:GROUP" or "stranger:GROUP". */
    int find(String who) throws Exception {
        if (who.equals("controller")) return CONTROLLER;
        String[] parts = who.split(":");
        if (parts.length == 1) return Integer.parseInt(who);
        boolean ofGroup = parts[0].equals("coordinator") || parts[0].equals("stranger");
        int found = 0;
        for (int i = 0; i < TRIES && found < 1; i++) {
            if (i > 0) Thread.sleep(PAUSE_MS);
            if (ofGroup) {
                found = ask(1, ApiKeys.FIND_COORDINATOR, 4, "{'coordinatorKeys':['" + parts[1] + "']}").at("/coordinators/0/nodeId").asInt();
            } else {
                for (JsonNode partition : topic(1, parts[1]).get("partitions")) {
                    if (partition.get("partitionIndex").asText().equals(parts[2])) found = partition.get("leaderId").asInt();
                }
            }
        }
        if (parts[0].equals("leader") || parts[0].equals("coordinator")) return found;
        for (int other : addresses.keySet()) {
            if (other > 0 && other != found) return other;
        }
        throw new IllegalStateException("there is one broker only");
    }

    private JsonNode topic(int node, String name) throws Exception {
        return ask(node, ApiKeys.METADATA, 12, "{'topics':[{'name':'" + name + "'}],'allowAutoTopicCreation':false}").at("/topics/0");
    }

    /** Waits until every broker serves a `topic` (with so many `partitions`), until one is `gone`, or a `group` is served. */
    void await(JsonNode what) throws Exception {
        if (what.has("ms")) {
            Thread.sleep(what.get("ms").asInt());
            return;
        }
        for (int i = 0; i < TRIES; i++) {
            if (isReached(what)) return;
            Thread.sleep(PAUSE_MS);
        }
        throw new IllegalStateException("waited in vain for " + what);
    }

    /**
     * Waits until every broker knows what the controller has done so far. The controller answers before they do, in Kafka and here.
     * Brokers apply its log in order, so one that shows a later change has all earlier ones. That change is a quota of a user who
     * never connects, and it is taken back.
     */
    void catchUp() throws Exception {
        for (boolean removes : new boolean[] {false, true}) {
            ask(1, ApiKeys.ALTER_CLIENT_QUOTAS, 1, "{'entries':[{'entity':[{'entityType':'user','entityName':'marker'}],"
                    + "'ops':[{'key':'producer_byte_rate','value':1.0,'remove':" + removes + "}]}]}");
            long until = System.nanoTime() + TRIES * PAUSE_MS * 1_000_000L;
            for (int node : addresses.keySet()) {
                while (node > 0 && showsMarker(node) == removes) {
                    if (System.nanoTime() > until) throw new IllegalStateException("broker " + node + " does not follow the controller");
                    Thread.sleep(1);
                }
            }
        }
    }

    private boolean showsMarker(int node) throws Exception {
        String marker = "{'components':[{'entityType':'user','matchType':0,'match':'marker'}],'strict':true}";
        return !ask(node, ApiKeys.DESCRIBE_CLIENT_QUOTAS, 1, marker).path("entries").isEmpty();
    }

    private boolean isReached(JsonNode what) throws Exception {
        if (what.has("group")) {
            String group = what.get("group").asText();
            int node = find("coordinator:" + group);
            return ask(node, ApiKeys.OFFSET_FETCH, 8, "{'groups':[{'groupId':'" + group + "'}]}").at("/groups/0/errorCode").asInt() == 0;
        }
        String name = what.path("topic").asText(what.path("gone").asText());
        for (int node : addresses.keySet()) {
            if (node <= 0) continue;
            JsonNode topic = topic(node, name);
            if ((topic.get("errorCode").asInt() == 0) == what.has("gone")) return false;
            if (what.has("partitions") && topic.get("partitions").size() != what.get("partitions").asInt()) return false;
            for (JsonNode partition : topic.get("partitions")) {
                if (partition.get("leaderId").asInt() < 0) return false;
                if (partition.get("leaderId").asInt() != node) continue;
                String end = "{'replicaId':-1,'topics':[{'name':'" + name + "','partitions':[{'partitionIndex':"
                        + partition.get("partitionIndex").asInt() + ",'timestamp':-1}]}]}";
                if (ask(node, ApiKeys.LIST_OFFSETS, 7, end).at("/topics/0/partitions/0/errorCode").asInt() != 0) return false;
            }
        }
        return true;
    }

    /** A socket that speaks in frames. */
    static final class Connection {
        final Socket socket;
        private final DataInputStream in;

        private Connection(String address) throws IOException {
            int colon = address.lastIndexOf(':');
            socket = new Socket(address.substring(0, colon), Integer.parseInt(address.substring(colon + 1)));
            socket.setTcpNoDelay(true);
            in = new DataInputStream(new BufferedInputStream(socket.getInputStream()));
        }

        void send(byte[] frame) throws IOException {
            socket.getOutputStream().write(ByteBuffer.allocate(4 + frame.length).putInt(frame.length).put(frame).array());
        }

        byte[] receive(int patience) throws IOException {
            socket.setSoTimeout(patience);
            byte[] frame = new byte[in.readInt()];
            in.readFully(frame);
            return frame;
        }
    }
}
