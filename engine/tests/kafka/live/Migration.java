import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentLinkedQueue;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.ConsumerRebalanceListener;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** Three consumers restart one at a time with KIP-848, and then again with the classic protocol, while records arrive. */
public final class Migration {
    private static final int MEMBERS = 3;
    private static final int PARTITIONS = 6;

    private final String bootstrap;
    private final Admin admin;
    /** Of the group and of its topic. */
    private final String name;
    private final String assignor;
    private final boolean isStatic;
    private final Map<TopicPartition, Member> owners = new ConcurrentHashMap<>();
    /** How often each record was processed. */
    private final Map<String, Integer> processed = new ConcurrentHashMap<>();
    private final Queue<String> problems = new ConcurrentLinkedQueue<>();

    private Migration(String bootstrap, Admin admin, String assignor, boolean isStatic) {
        this.bootstrap = bootstrap;
        this.admin = admin;
        this.name = assignor + (isStatic ? "-static" : "-dynamic");
        this.assignor = "org.apache.kafka.clients.consumer." + assignor;
        this.isStatic = isStatic;
    }

    public static void main(String[] arguments) throws Exception {
        Map<String, Object> settings = Map.of("bootstrap.servers", arguments[0]);
        try (Admin admin = Admin.create(settings);
                var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer())) {
            for (String assignor : List.of("RangeAssignor", "CooperativeStickyAssignor")) {
                for (boolean isStatic : List.of(false, true)) new Migration(arguments[0], admin, assignor, isStatic).run(producer);
            }
        }
    }

    private void run(KafkaProducer<String, String> producer) throws Exception {
        admin.createTopics(List.of(new NewTopic(name, PARTITIONS, (short) 3))).all().get();
        List<Member> members = new ArrayList<>();
        for (int slot = 0; slot < MEMBERS; slot++) members.add(new Member(slot, false));
        checkStable("at the start", 0);
        int sent = 0;
        for (int restart = 0; restart < 2 * MEMBERS; restart++) {
            boolean upgrades = restart < MEMBERS;
            members.remove(0).close();
            members.add(new Member(restart % MEMBERS, upgrades));
            for (int i = 0; i < 60; i++, sent++) {
                producer.send(new ProducerRecord<>(name, sent % PARTITIONS, null, Integer.toString(sent)));
                Thread.sleep(20);
            }
            checkStable("after restart " + (restart + 1), upgrades ? restart + 1 : 2 * MEMBERS - restart - 1);
        }
        Checks.checkSoon(name + ", records processed", sent, processed::size);
        for (Member member : members) member.close();
        Checks.check(name + ", duplicates", 0L, processed.values().stream().filter(times -> times > 1).count());
        Checks.check(name + ", problems", List.of(), List.copyOf(problems));
    }

    /** Waits until the group is stable with this number of KIP-848 members, and every member has two partitions. */
    private void checkStable(String when, long upgraded) throws Exception {
        String type = upgraded > 0 ? "Consumer" : "Classic";
        Checks.checkSoon(name + ", " + when, List.of(type, type, "Stable", upgraded, List.of(2, 2, 2), PARTITIONS), () -> {
            var group = admin.describeConsumerGroups(List.of(name)).all().get().get(name);
            var listed = admin.listGroups().all().get().stream().filter(one -> one.groupId().equals(name));
            return List.of(
                    listed.map(one -> one.type().orElseThrow().toString()).findAny().orElse("not listed"),
                    group.type().toString(),
                    group.groupState().toString(),
                    group.members().stream().filter(member -> member.upgraded().orElse(false)).count(),
                    group.members().stream().map(member -> member.assignment().topicPartitions().size()).toList(),
                    owners.size());
        });
    }

    /** A consumer that commits only when it gives up partitions, so a handover without a commit causes duplicates. */
    private final class Member implements ConsumerRebalanceListener {
        private final KafkaConsumer<String, String> consumer;
        private final Thread thread = new Thread(this::consume);
        private volatile boolean isClosing;

        Member(int slot, boolean isUpgraded) {
            Map<String, Object> settings = new HashMap<>(Map.of(
                    "bootstrap.servers", bootstrap, "group.id", name, "auto.offset.reset", "earliest", "enable.auto.commit", false));
            if (isStatic) settings.put("group.instance.id", "instance-" + slot);
            settings.putAll(isUpgraded
                    ? Map.of("group.protocol", "consumer")
                    : Map.of("group.protocol", "classic", "partition.assignment.strategy", assignor, "heartbeat.interval.ms", 500));
            consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
            thread.setDaemon(true);
            thread.start();
        }

        private void consume() {
            try (consumer) {
                consumer.subscribe(List.of(name), this);
                while (!isClosing) {
                    consumer.poll(Duration.ofMillis(100)).forEach(record -> processed.merge(record.value(), 1, Integer::sum));
                }
            } catch (RuntimeException failure) {
                problems.add(failure + ", caused by " + failure.getCause());
            }
        }

        void close() throws InterruptedException {
            isClosing = true;
            thread.join();
        }

        @Override
        public void onPartitionsAssigned(Collection<TopicPartition> partitions) {
            for (TopicPartition partition : partitions) {
                if (owners.put(partition, this) != null) problems.add(partition + " has two owners");
            }
        }

        @Override
        public void onPartitionsRevoked(Collection<TopicPartition> partitions) {
            consumer.commitSync();
            partitions.forEach(partition -> owners.remove(partition, this));
        }

        @Override
        public void onPartitionsLost(Collection<TopicPartition> partitions) {
            problems.add(partitions + " were lost");
            partitions.forEach(partition -> owners.remove(partition, this));
        }
    }
}
