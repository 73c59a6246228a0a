import java.io.DataInputStream;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.nio.ByteBuffer;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CountDownLatch;

/** Passes requests on to brokers, and can hold one back, also after its client has given it up, or drop responses. */
class Proxy {
    private static final short PRODUCE = 0;
    private static final short END_TXN = 26;
    private final Map<Short, CountDownLatch> next = new ConcurrentHashMap<>();
    volatile boolean dropsResponses;

    Proxy(Cluster cluster) throws IOException {
        for (int node = 1; node < cluster.ports.length; node++) {
            var listener = new ServerSocket(cluster.ofProxy[node], 50, InetAddress.getLoopbackAddress());
            int port = cluster.behindProxy[node];
            inBackground(() -> {
                while (true) {
                    Socket client = listener.accept();
                    inBackground(() -> forward(client, port));
                }
            });
        }
    }

    /** The next EndTxn waits for this latch. */
    CountDownLatch holdNextEnd() {
        return next.computeIfAbsent(END_TXN, api -> new CountDownLatch(1));
    }

    /** The next Produce waits for this latch, and then has a wrong checksum. */
    CountDownLatch spoilNextProduce() {
        return next.computeIfAbsent(PRODUCE, api -> new CountDownLatch(1));
    }

    private Void forward(Socket client, int port) throws Exception {
        try (client; var broker = new Socket(InetAddress.getLoopbackAddress(), port)) {
            inBackground(() -> respond(broker, client));
            var requests = new DataInputStream(client.getInputStream());
            while (true) {
                byte[] request = requests.readNBytes(requests.readInt());
                short api = ByteBuffer.wrap(request).getShort();
                CountDownLatch release = next.remove(api);
                if (release != null) {
                    release.await();
                    if (api == PRODUCE) {
                        request[request.length - 20] ^= 1;
                    }
                }
                write(broker, request);
            }
        }
    }

    private Void respond(Socket broker, Socket client) throws IOException {
        try (client) {
            var responses = new DataInputStream(broker.getInputStream());
            while (true) {
                byte[] response = responses.readNBytes(responses.readInt());
                if (!dropsResponses) {
                    write(client, response);
                }
            }
        }
    }

    private static void write(Socket to, byte[] message) throws IOException {
        to.getOutputStream().write(ByteBuffer.allocate(4 + message.length).putInt(message.length).put(message).array());
    }

    private static void inBackground(Callable<?> work) {
        var thread = new Thread(() -> {
            try {
                work.call();
            } catch (Exception closed) {
                // Each of these threads ends with its connection.
            }
        });
        thread.setDaemon(true);
        thread.start();
    }
}
