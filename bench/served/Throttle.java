// Throttle.java SERVERS BYTES_PER_SECOND sets the replication throttle of every broker. Kafka ignores it in a broker's file.

import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.AlterConfigOp;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.common.config.ConfigResource;

void main(String[] arguments) throws Exception {
    List<AlterConfigOp> rates = Stream.of("leader", "follower")
            .map(side -> new ConfigEntry(side + ".replication.throttled.rate", arguments[1]))
            .map(entry -> new AlterConfigOp(entry, AlterConfigOp.OpType.SET))
            .toList();
    try (Admin admin = Admin.create(Map.of("bootstrap.servers", arguments[0]))) {
        for (var node : admin.describeCluster().nodes().get()) {
            var broker = new ConfigResource(ConfigResource.Type.BROKER, node.idString());
            admin.incrementalAlterConfigs(Map.of(broker, rates)).all().get();
        }
    }
}
