import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.File;
import java.io.IOException;
import java.lang.management.ManagementFactory;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import org.apache.kafka.common.GroupState;
import org.apache.kafka.common.utils.internals.AppInfoParser;

/**
 * Prints how Apache Kafka, a served cluster and the simulation behave under the same failures: see failures.sh.
 *
 * <p>Both clusters get Java's clients: the simulated ones follow them, and others find a new leader at their own pace.
 */
public final class Failures {
    private static final List<String> SYSTEMS = List.of("kafka", "served", "simulated");
    private static final int SEEDS = 20;
    private static final int GROUP_PARTITIONS = 6;
    private static final Map<String, String> DEFAULTS = Map.of();
    private static final Map<String, String> SHORT_SESSION = Map.of("broker.session.timeout.ms", "3000");
    private static final List<Case> CASES = List.of(
            new Case("leader", Unit.SECONDS, DEFAULTS, (cluster, rounds, found) -> killLeaders(cluster, rounds, found, false),
                    new Row("", "`kill -9` of a leader: next acknowledged write")),
            new Case("controller", Unit.SECONDS, DEFAULTS, (cluster, rounds, found) -> killLeaders(cluster, rounds, found, true),
                    new Row("", "`kill -9` of a leader that is also the active controller: next acknowledged write")),
            new Case("short-session", Unit.SECONDS, SHORT_SESSION, (cluster, rounds, found) -> killLeaders(cluster, rounds, found, false),
                    new Row("", "`kill -9` of a leader, `broker.session.timeout.ms=3000`: next acknowledged write")),
            new Case("rolling", Unit.SECONDS, DEFAULTS, Failures::restartAll,
                    new Row("", "rolling restart: longest wait for an acknowledgement, for each node")),
            new Case("follower", Unit.SECONDS, DEFAULTS, Failures::pauseFollowers,
                    new Row("", "a follower stands still: it is out of the ISR")),
            new Case("silent-controller", Unit.SECONDS, SHORT_SESSION, Failures::pauseControllers,
                    new Row("", "the active controller stands still while a follower comes back: it is in the ISR")),
            new Case("members", Unit.SECONDS, DEFAULTS, Failures::killMembers,
                    new Row("protocol=eager", "`kill -9` of a group member, eager protocol: all its partitions are read again"),
                    new Row("protocol=cooperative", "the same, cooperative protocol"),
                    new Row("protocol=kip-848", "the same, KIP-848")),
            new Case("acks-1", Unit.LOST_RECORDS, SHORT_SESSION, (cluster, rounds, found) -> loseRecords(cluster, rounds, found, "1", 1000),
                    new Row("", "`kill -9` of a leader, `acks=1`, 1 000 records/s: rounds that lose records, and how many")),
            new Case("acks-1-light", Unit.LOST_RECORDS, SHORT_SESSION, (cluster, rounds, found) -> loseRecords(cluster, rounds, found, "1", 100),
                    new Row("", "the same, `acks=1`, 100 records/s")),
            new Case("acks-all", Unit.LOST_RECORDS, SHORT_SESSION, (cluster, rounds, found) -> loseRecords(cluster, rounds, found, "all", 2000),
                    new Row("", "the same, `acks=all`, 2 000 records/s")));

    private enum Unit { SECONDS, LOST_RECORDS }

    /** The scenario `name`.toml does the same as `trial`. */
    private record Case(String name, Unit unit, Map<String, String> settings, Trial trial, Row... rows) {}

    /** A situation, and the variant of the scenario that has it. */
    private record Row(String variant, String situation) {}

    /** What is done to a real cluster. */
    private interface Trial {
        void run(Cluster cluster, int rounds, Found found) throws Exception;
    }

    /** Takes a figure of one round: seconds, or lost records. */
    private interface Found {
        void add(String variant, double figure);
    }

    private final Path scenarios;
    private final String tribunal;
    private final Path folder;
    private final int rounds;
    /** Figures by system and row, such as `kafka members protocol=eager`. */
    private final Map<String, List<Double>> figures = new HashMap<>();
    private boolean hasFailed;

    private Failures(Path scenarios, String tribunal, int rounds, Path folder) {
        this.scenarios = scenarios;
        this.tribunal = tribunal;
        this.rounds = rounds;
        this.folder = folder;
    }

    public static void main(String[] arguments) throws Exception {
        Map<String, String> options = new HashMap<>(Map.of("--rounds", "5", "--only", "", "--on", String.join(",", SYSTEMS)));
        for (int i = 2; i < arguments.length; i += 2) {
            if (i + 1 == arguments.length || options.replace(arguments[i], arguments[i + 1]) == null) refuse("no such option, or no value: " + arguments[i]);
        }
        List<Case> cases = CASES.stream().filter(one -> options.get("--only").isEmpty() || options.get("--only").equals(one.name)).toList();
        if (cases.isEmpty()) refuse("--only takes one of " + String.join(", ", CASES.stream().map(Case::name).toList()));
        List<String> systems = List.of(options.get("--on").split(","));
        if (!SYSTEMS.containsAll(systems)) refuse("--on takes some of " + String.join(",", SYSTEMS));
        if (!options.get("--rounds").matches("[1-9][0-9]?")) refuse("--rounds takes a number from 1 to 99");

        Path folder = Files.createTempDirectory("failures");
        Runtime.getRuntime().addShutdownHook(new Thread(() -> {
            Processes.endAll();
            delete(folder.toFile());
        }));
        var failures = new Failures(Path.of(arguments[0]), arguments[1], Integer.parseInt(options.get("--rounds")), folder);
        for (Case one : cases) {
            for (String system : systems) failures.run(one, system);
        }
        failures.print(cases, systems);
        // Clients of a cluster that is gone may still look for it.
        System.exit(failures.hasFailed ? 1 : 0);
    }

    private static void refuse(String why) {
        System.err.println(why);
        System.exit(2);
    }

    private static void delete(File file) {
        File[] inside = file.listFiles();
        if (inside != null) List.of(inside).forEach(Failures::delete);
        file.delete();
    }

    private void run(Case one, String system) {
        System.err.printf("%s, %s%n", one.name, system);
        Found found = (variant, figure) -> figures.computeIfAbsent(String.join(" ", system, one.name, variant), key -> new ArrayList<>()).add(figure);
        try {
            Path own = Files.createTempDirectory(folder, one.name);
            if (system.equals("simulated")) simulate(one, own, found);
            else tryOut(one, own, system.equals("served") ? tribunal : null, found);
        } catch (Exception wrong) {
            hasFailed = true;
            System.err.printf("    failed: %s%n", wrong.getCause() == null ? wrong : wrong + ": " + wrong.getCause());
        }
    }

    /** On a real cluster. Its figures come with the load of the machine, since a busy one makes them longer. */
    private void tryOut(Case one, Path own, String served, Found found) throws Exception {
        try (var cluster = new Cluster(served, own, one.settings)) {
            one.trial.run(cluster, rounds, (variant, figure) -> {
                double load = ManagementFactory.getOperatingSystemMXBean().getSystemLoadAverage();
                System.err.printf(Locale.ROOT, "    %s %.2f, load %.1f%n", variant, figure, load);
                found.add(variant, figure);
            });
        }
    }

    /** As in the scenarios. A node that has just started is slow, and the moment must not follow from a write or a heartbeat. */
    private static void awaitAnyMoment() throws InterruptedException {
        TimeUnit.MICROSECONDS.sleep(ThreadLocalRandom.current().nextLong(4_000_000, 7_000_000));
    }

    private static void killLeaders(Cluster cluster, int rounds, Found found, boolean isController) throws Exception {
        for (int round = 0; round < rounds; round++) {
            int controller = cluster.activeController();
            int victim = isController ? controller : Cluster.after(controller);
            try (var writer = new Writer(cluster.bootstrap, cluster.topic(victim, 1), 1, 150, "all")) {
                awaitAnyMoment();
                found.add("", writer.longestWait(() -> cluster.kill(victim)));
            }
            cluster.start(victim);
        }
    }

    private static void loseRecords(Cluster cluster, int rounds, Found found, String acks, int perSecond) throws Exception {
        for (int round = 0; round < rounds; round++) {
            int victim = Cluster.after(cluster.activeController());
            try (var writer = new Writer(cluster.bootstrap, cluster.topic(victim, 1), 1, perSecond, acks)) {
                awaitAnyMoment();
                writer.longestWait(() -> cluster.kill(victim));
                found.add("", writer.lost());
            }
            cluster.start(victim);
        }
    }

    private static void restartAll(Cluster cluster, int rounds, Found found) throws Exception {
        for (int restart = 0; restart < rounds * Cluster.NODES; restart++) {
            int node = 1 + restart % Cluster.NODES;
            try (var writer = new Writer(cluster.bootstrap, cluster.topic(node, 1), 1, 150, "all")) {
                found.add("", writer.longestWait(() -> {
                    cluster.stop(node);
                    cluster.start(node);
                    cluster.awaitInSync();
                }));
            }
        }
    }

    private static void pauseFollowers(Cluster cluster, int rounds, Found found) throws Exception {
        for (int round = 0; round < rounds; round++) {
            int leader = cluster.activeController();
            int follower = Cluster.after(leader);
            try (var writer = new Writer(cluster.bootstrap, cluster.topic(leader, 1), 1, 150, "all")) {
                // With acks=all a write waits for everybody in the ISR.
                found.add("", writer.longestWait(() -> cluster.signal(follower, "STOP")));
                cluster.signal(follower, "CONT");
            }
        }
    }

    /** The controller's broker leaves the ISR, so writes wait until the leader has got the follower back into it. */
    private static void pauseControllers(Cluster cluster, int rounds, Found found) throws Exception {
        for (int round = 0; round < rounds; round++) {
            int controller = cluster.activeController();
            int leader = Cluster.after(controller);
            int follower = Cluster.after(leader);
            try (var writer = new Writer(cluster.bootstrap, cluster.topic(leader, 1), 1, 150, "all")) {
                writer.longestWait(() -> cluster.signal(follower, "STOP"));
                found.add("", writer.longestWait(() -> {
                    cluster.signal(controller, "STOP");
                    cluster.signal(follower, "CONT");
                }));
                cluster.signal(controller, "CONT");
            }
        }
    }

    /** Each round has groups of its own, all at the same time: a session takes 45 seconds to end. */
    private static void killMembers(Cluster cluster, int rounds, Found found) throws Exception {
        String topic = cluster.topic(1, GROUP_PARTITIONS);
        List<String> groups = new ArrayList<>();
        for (int round = 1; round <= rounds; round++) {
            for (String protocol : Members.PROTOCOLS.keySet()) groups.add(protocol + " " + round);
        }
        List<String> twice = new ArrayList<>(groups);
        twice.addAll(groups);
        try (var writer = new Writer(cluster.bootstrap, topic, GROUP_PARTITIONS, 30, "all");
                var survivors = new Members(cluster.bootstrap, topic, "survivor", twice)) {
            Process victim = cluster.startMembers(topic, groups);
            Map<String, List<String>> orphans = new HashMap<>();
            Cluster.until("every member has two partitions", () -> {
                for (var group : cluster.admin.describeConsumerGroups(groups).all().get().values()) {
                    boolean isShared = group.members().stream().allMatch(member -> member.assignment().topicPartitions().size() == 2);
                    if (group.groupState() != GroupState.STABLE || group.members().size() != 3 || !isShared) return false;
                    var own = group.members().stream().filter(member -> member.clientId().equals("victim")).findFirst().orElseThrow();
                    orphans.put(group.groupId(), own.assignment().topicPartitions().stream().map(partition -> group.groupId() + " " + partition.partition()).toList());
                }
                return true;
            });
            awaitAnyMoment();
            // Whoever had them before the victim came has read them, too.
            orphans.values().forEach(survivors.read.keySet()::removeAll);
            long killed = System.nanoTime();
            Processes.kill(victim);
            for (String group : groups) {
                Cluster.until("somebody reads " + orphans.get(group), () -> survivors.read.keySet().containsAll(orphans.get(group)));
                long last = orphans.get(group).stream().mapToLong(survivors.read::get).max().orElseThrow();
                found.add("protocol=" + group.split(" ")[0], (last - killed) / 1e9);
            }
        }
    }

    /** One seed at a time: the figures of many seeds together have no shortest time. */
    private void simulate(Case one, Path own, Found found) throws Exception {
        File said = own.resolve("said").toFile();
        for (int seed = 1; seed <= SEEDS; seed++) {
            var command = List.of(tribunal, "run", scenarios.resolve(one.name + ".toml").toString(), "--seeds", seed + ".." + seed, "--no-advice", "--out", own.toString());
            int code = Processes.start(said, command).waitFor();
            if (code != 0) throw new IllegalStateException("exit code " + code + ": " + Files.readString(said.toPath()));
            for (JsonNode variant : new ObjectMapper().readTree(own.resolve("run.json").toFile()).get("variants")) {
                JsonNode figures = variant.get("figures");
                String name = variant.get("label").asText();
                if (one.unit == Unit.LOST_RECORDS) {
                    found.add(name, figures.get("lost").asInt());
                } else if (!figures.get("groups").isEmpty()) {
                    JsonNode takeover = figures.at("/groups/0/takeover");
                    if (takeover.get("samples").asInt() == 0) throw new IllegalStateException("seed " + seed + ": nobody took over");
                    found.add(name, takeover.get("max_ns").asLong() / 1e9);
                } else {
                    for (JsonNode fault : figures.get("recovery_times")) {
                        if (fault.get("fault").asText().startsWith("preparation")) continue;
                        if (fault.get("never").asInt() > 0) throw new IllegalStateException("seed " + seed + ": no write after " + fault.get("fault"));
                        found.add(name, fault.get("max_ns").asLong() / 1e9);
                    }
                }
            }
        }
    }

    private void print(List<Case> cases, List<String> systems) {
        Map<String, String> names = Map.of("kafka", "Apache Kafka " + AppInfoParser.getVersion(), "served", "`tribunal serve`", "simulated", "simulation");
        System.out.println("| situation | " + String.join(" | ", systems.stream().map(names::get).toList()) + " |");
        System.out.println("|---".repeat(1 + systems.size()) + "|");
        for (Case one : cases) {
            for (Row row : one.rows) {
                List<String> cells = systems.stream().map(system -> cell(one, figures.get(String.join(" ", system, one.name, row.variant)))).toList();
                System.out.println("| " + row.situation + " | " + String.join(" | ", cells) + " |");
            }
        }
    }

    private static String cell(Case one, List<Double> found) {
        if (found == null) return "failed";
        if (one.unit == Unit.SECONDS) return spread(found, "%.1f") + " s, n=" + found.size();
        List<Double> losses = found.stream().filter(lost -> lost > 0).toList();
        return losses.size() + " of " + found.size() + (losses.isEmpty() ? "" : ": " + spread(losses, "%.0f"));
    }

    /** Median, least and most. */
    private static String spread(List<Double> figures, String format) {
        List<Double> sorted = figures.stream().sorted().toList();
        int last = sorted.size() - 1;
        double median = (sorted.get(last / 2) + sorted.get((last + 1) / 2)) / 2;
        return String.format(Locale.ROOT, "%1$s (%1$s to %1$s)".formatted(format), median, sorted.get(0), sorted.get(last));
    }
}
