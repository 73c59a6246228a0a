// One measurement with librdkafka, on a topic of its own; prints JSON. It is in C so that the client takes little of the machine.
//
//     client BOOTSTRAP TOPIC PARTITIONS REPLICAS FSYNC ACKS BYTES RECORDS RATE [deleted|gzip PARTITIONS]
//
// RATE is in records a second. 0 is as fast as possible, and -1 waits for each answer before the next record. -2 is as
// fast as possible with prepared requests, to one partition with acks=all. -3 is the same from a crowd of connections, each
// of which writes one record and waits for the answer. While the records are sent, a second topic of so many partitions is
// deleted, or gets text that its brokers compress with gzip.
//
//     client create BOOTSTRAP TOPIC [PARTITIONS REPLICAS]
//     client delete BOOTSTRAP TOPIC
//     client write BOOTSTRAP TOPIC BYTES RECORDS [SETTING VALUE]...
//     client read|await BOOTSTRAP TOPIC RECORDS
//
// These are single steps, for whoever measures a process itself. By default, the topic has one partition and one replica. Only `await`
// prints something: the number of records in the topic, as soon as there are at least RECORDS.
#include <librdkafka/rdkafka.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "prepared.h"
#include "metadata.h"

#define FLOOD 0
#define PREPARED -2
#define CROWD -3
#define CROWD_SIZE 1000
// Bytes of values in a prepared request: with their headers they stay below message.max.bytes.
#define PREPARED_BYTES 800000
// Records that librdkafka is given with one call in a flood.
#define HANDFUL 1000
// The text for a second topic: records a second, their bytes, and how many differ.
#define TEXT_RATE 10000
#define TEXT_BYTES 1000
#define TEXT_RECORDS 1000
#define PATIENCE_MS 120000

static void need(int is_so, const char *otherwise) {
    if (is_so) return;
    fprintf(stderr, "%s\n", otherwise);
    exit(1);
}

static double now(void) {
    struct timespec time;
    clock_gettime(CLOCK_MONOTONIC, &time);
    return time.tv_sec + time.tv_nsec / 1e9;
}

// A record carries the place where its time of sending is; the time it took is left there.
static void answered(rd_kafka_t *client, const rd_kafka_message_t *record, void *unused) {
    need(!record->err, rd_kafka_err2str(record->err));
    double *time = record->_private;
    if (time) *time = now() - *time;
}

static rd_kafka_t *start(rd_kafka_type_t kind, const char **settings) {
    char why[256];
    rd_kafka_conf_t *config = rd_kafka_conf_new();
    for (; *settings; settings += 2) need(!rd_kafka_conf_set(config, settings[0], settings[1], why, sizeof why), why);
    const char *trusted = getenv("BENCH_CERTIFICATE");
    if (trusted) {
        need(!rd_kafka_conf_set(config, "security.protocol", "SSL", why, sizeof why), why);
        need(!rd_kafka_conf_set(config, "ssl.ca.location", trusted, why, sizeof why), why);
    }
    if (kind == RD_KAFKA_PRODUCER) rd_kafka_conf_set_dr_msg_cb(config, answered);
    rd_kafka_t *client = rd_kafka_new(kind, config, why, sizeof why);
    need(client != NULL, why);
    return client;
}

// Asks again until every broker is there. It has one setting of its own, or none.
static void create(rd_kafka_t *client, const char *name, int partitions, int replicas, const char *setting, const char *value) {
    char why[256];
    rd_kafka_NewTopic_t *topic = rd_kafka_NewTopic_new(name, partitions, replicas, why, sizeof why);
    if (setting) rd_kafka_NewTopic_set_config(topic, setting, value);
    rd_kafka_queue_t *answers = rd_kafka_queue_new(client);
    for (double end = now() + PATIENCE_MS / 1e3; now() < end;) {
        size_t count;
        rd_kafka_CreateTopics(client, &topic, 1, NULL, answers);
        rd_kafka_event_t *answer = rd_kafka_queue_poll(answers, -1);
        // Brokers have to hear of it, or to start.
        rd_kafka_queue_poll(answers, 500);
        if (!rd_kafka_event_error(answer) && !rd_kafka_topic_result_error(rd_kafka_CreateTopics_result_topics(answer, &count)[0])) return;
    }
    need(0, "the topic cannot be created");
}

// A broker learns of a new topic some time after the controller, and until then tells clients that it does not exist.
static void wait_until_known(const char *bootstrap, const char *name, int partitions) {
    if (getenv("BENCH_CERTIFICATE")) {
        // metadata.h has no TLS, and these topics are small.
        sleep(1);
        return;
    }
    const char *colon = strrchr(bootstrap, ':');
    need(colon != NULL, "BOOTSTRAP has no port");
    double end = now() + PATIENCE_MS / 1e3;
    for (int port; (port = lagging_broker(atoi(colon + 1), name, partitions)); usleep(50000)) {
        char why[512];
        snprintf(why, sizeof why, "after %d s, the broker on port %d does not report a leader for every partition of the new topic %s",
            PATIENCE_MS / 1000, port, name);
        need(now() < end, why);
    }
}

static void delete(rd_kafka_t *client, const char *name, rd_kafka_queue_t *answers) {
    rd_kafka_DeleteTopic_t *topic = rd_kafka_DeleteTopic_new(name);
    rd_kafka_DeleteTopics(client, &topic, 1, NULL, answers);
}

// Waits for the answer to `delete`.
static int was_deleted(rd_kafka_queue_t *answers) {
    size_t results;
    rd_kafka_event_t *answer = rd_kafka_queue_poll(answers, -1);
    return !rd_kafka_event_error(answer) && !rd_kafka_topic_result_error(rd_kafka_DeleteTopics_result_topics(answer, &results)[0]);
}

static void write_to_each(rd_kafka_t *client, rd_kafka_topic_t *topic, int partitions, char *value, int bytes) {
    for (int partition = 0; partition < partitions; partition++) rd_kafka_produce(topic, partition, 0, value, bytes, NULL, 0, NULL);
    need(!rd_kafka_flush(client, PATIENCE_MS), "the first records were not acknowledged");
}

static void wait_for_room(rd_kafka_t *client, rd_kafka_resp_err_t refusal) {
    need(refusal == RD_KAFKA_RESP_ERR__QUEUE_FULL, rd_kafka_err2str(refusal));
    rd_kafka_poll(client, 10);
}

// Seconds to write so many records at a rate, or one by one. Leaves the time that each took in `times`.
static double write_timed(rd_kafka_t *client, rd_kafka_topic_t *topic, int partitions, char *value, int bytes, long records, int rate,
    double *times) {
    double began = now();
    for (long next = 0; next < records; next++) {
        // Late records are sent at once, so a stall of the broker counts for all that were due in it.
        while (rate > 0 && now() < began + (double)next / rate) rd_kafka_poll(client, 1);
        times[next] = now();
        while (rd_kafka_produce(topic, next % partitions, 0, value, bytes, NULL, 0, &times[next])) wait_for_room(client, rd_kafka_last_error());
        while (rate < 0 && rd_kafka_outq_len(client)) rd_kafka_poll(client, 100);
        if (next % 1000 == 0) rd_kafka_poll(client, 0);
    }
    need(!rd_kafka_flush(client, PATIENCE_MS), "not every record was acknowledged");
    return now() - began;
}

// Seconds to write so many records as fast as possible. They are not timed: with small ones the client is the limit as it is.
static double write_flood(rd_kafka_t *client, rd_kafka_topic_t *topic, int partitions, char *value, int bytes, long records) {
    rd_kafka_message_t handful[HANDFUL];
    for (int next = 0; next < HANDFUL; next++) handful[next] = (rd_kafka_message_t){.payload = value, .len = bytes};
    double began = now();
    for (long sent = 0; sent < records;) {
        int count = HANDFUL - sent % HANDFUL;
        if (count > records - sent) count = records - sent;
        int taken = rd_kafka_produce_batch(topic, sent / HANDFUL % partitions, 0, handful, count);
        sent += taken;
        if (taken < count) wait_for_room(client, handful[taken].err);
        rd_kafka_poll(client, 0);
    }
    need(!rd_kafka_flush(client, PATIENCE_MS), "not every record was acknowledged");
    return now() - began;
}

typedef struct {
    rd_kafka_t *client;
    rd_kafka_topic_t *topic;
    int partitions;
    _Atomic int ends;
} Beside;

// Writes text at a steady rate until it is told to end. Zeros would take a codec next to no time.
static void *write_text(void *given) {
    Beside *beside = given;
    static char text[TEXT_RECORDS][TEXT_BYTES];
    for (int record = 0; record < TEXT_RECORDS; record++)
        for (int at = 0; at < TEXT_BYTES; at++) text[record][at] = " etaoinshrdlucmf"[rand() % 16];
    double began = now();
    for (long next = 0; !beside->ends; next++) {
        while (now() < began + (double)next / TEXT_RATE) rd_kafka_poll(beside->client, 10);
        while (rd_kafka_produce(beside->topic, next % beside->partitions, 0, text[next % TEXT_RECORDS], TEXT_BYTES, NULL, 0, NULL))
            wait_for_room(beside->client, rd_kafka_last_error());
    }
    need(!rd_kafka_flush(beside->client, PATIENCE_MS), "not every record of the second topic was acknowledged");
    return NULL;
}

static void count_record(rd_kafka_message_t *record, void *count) {
    need(!record->err, rd_kafka_err2str(record->err));
    ++*(long *)count;
}

// Seconds to read so many records from the start.
static double read_back(const char *servers, const char *name, int partitions, long records) {
    // With a full queue the client would pause for a second. noida-db answers with all that it has.
    rd_kafka_t *client = start(RD_KAFKA_CONSUMER, (const char *[]){"bootstrap.servers", servers, "log_level", "0",
        "queued.min.messages", "10000000", "queued.max.messages.kbytes", "2000000", "fetch.wait.max.ms", "10",
        "receive.message.max.bytes", "1000000000", NULL});
    rd_kafka_topic_t *topic = rd_kafka_topic_new(client, name, NULL);
    rd_kafka_queue_t *queue = rd_kafka_queue_new(client);
    // Connections are made before the clock starts. The first answer counts: it may bring all records at once.
    int64_t low, high;
    for (int partition = 0; partition < partitions; partition++)
        need(!rd_kafka_query_watermark_offsets(client, name, partition, &low, &high, PATIENCE_MS), "the leader cannot be reached");
    double began = now();
    for (int partition = 0; partition < partitions; partition++) rd_kafka_consume_start_queue(topic, partition, 0, queue);
    for (long read = 0; read < records;)
        need(rd_kafka_consume_callback_queue(queue, PATIENCE_MS, count_record, &read) > 0, "not every record can be read");
    return now() - began;
}

// A connection of our own to the leader of the first partition.
static int line_to_leader(rd_kafka_t *client, rd_kafka_topic_t *topic) {
    const rd_kafka_metadata_t *known;
    need(!rd_kafka_metadata(client, 0, topic, &known, PATIENCE_MS), "there is no metadata");
    int line = -1;
    for (int index = 0; index < known->broker_cnt; index++)
        if (known->brokers[index].id == known->topics[0].partitions[0].leader) line = line_to(known->brokers[index].port);
    need(line >= 0, "the leader cannot be reached");
    return line;
}

// Seconds to write so many records with a prepared request.
static double write_prepared(const int *lines, int count, const char *name, int bytes, long records) {
    int each = count > 1 ? 1 : PREPARED_BYTES / bytes;
    need(records % each == 0, "the records do not fill whole requests");
    char *frame = calloc(each + 32, bytes + 16), *end = put_request(frame, name, each, bytes);
    double began = now();
    need(repeat(lines, count, name, frame, end - frame, records / each), "a prepared request was not acknowledged");
    return now() - began;
}

// Seconds to fetch so many records without unpacking them.
static double read_prepared(int line, const char *name, int bytes, long records) {
    // noida-db answers with all that it has. The memory for that is taken before the clock starts.
    long room = (records + 32) * (bytes + 16);
    char *answer = memset(malloc(room), 1, room);
    double began = now();
    need(fetch_all(line, name, records, answer, room), "not every record can be fetched");
    return now() - began;
}

static int ascending(const void *a, const void *b) { return (*(double *)a > *(double *)b) - (*(double *)a < *(double *)b); }

// 0 if the topic does not exist.
static int partitions_of(rd_kafka_t *client, const char *name) {
    const rd_kafka_metadata_t *known;
    need(!rd_kafka_metadata(client, 1, NULL, &known, PATIENCE_MS), "there is no metadata");
    int partitions = 0;
    for (int index = 0; index < known->topic_cnt; index++)
        if (!strcmp(known->topics[index].topic, name)) partitions = known->topics[index].partition_cnt;
    rd_kafka_metadata_destroy(known);
    return partitions;
}

static long await_records(rd_kafka_t *client, const char *name, long records) {
    long most = 0;
    for (double end = now() + PATIENCE_MS / 1e3; now() < end; usleep(20000)) {
        int partitions = partitions_of(client, name), answers = 0;
        long sum = 0;
        // A new partition may have no leader yet.
        for (int64_t low, high; answers < partitions && !rd_kafka_query_watermark_offsets(client, name, answers, &low, &high, 1000); answers++)
            sum += high;
        if (partitions && answers == partitions && sum >= records) return sum;
        if (sum > most) most = sum, end = now() + PATIENCE_MS / 1e3;
    }
    fprintf(stderr, "%s stays at %ld of %ld records\n", name, most, records);
    exit(1);
}

static void write_only(int count, char **given) {
    need(count >= 6 && count % 2 == 0, "client write BOOTSTRAP TOPIC BYTES RECORDS [SETTING VALUE]...");
    const char *settings[count + 1];
    memcpy(settings, (const char *[]){"bootstrap.servers", given[2], "log_level", "0", "socket.nagle.disable", "true"}, 6 * sizeof *settings);
    // With the null pointer that ends the arguments.
    memcpy(settings + 6, given + 6, (count - 5) * sizeof *settings);
    rd_kafka_t *client = start(RD_KAFKA_PRODUCER, settings);
    int bytes = atoi(given[4]), partitions = partitions_of(client, given[3]);
    need(partitions, "the topic does not exist");
    write_flood(client, rd_kafka_topic_new(client, given[3], NULL), partitions, calloc(bytes, 1), bytes, atol(given[5]));
}

// False if the arguments are no such step.
static int single_step(int count, char **given) {
    const char *step = given[1], *bootstrap = given[2], *name = given[3];
    rd_kafka_t *client = start(RD_KAFKA_PRODUCER, (const char *[]){"bootstrap.servers", bootstrap, "log_level", "0", NULL});
    if (!strcmp(step, "create") && count != 5) {
        int partitions = count == 6 ? atoi(given[4]) : 1;
        create(client, name, partitions, count == 6 ? atoi(given[5]) : 1, NULL, NULL);
        wait_until_known(bootstrap, name, partitions);
    } else if (!strcmp(step, "delete") && count == 4) {
        rd_kafka_queue_t *answers = rd_kafka_queue_new(client);
        delete(client, name, answers);
        need(was_deleted(answers), "the topic cannot be deleted");
    } else if (!strcmp(step, "read") && count == 5) {
        read_back(bootstrap, name, partitions_of(client, name), atol(given[4]));
    } else if (!strcmp(step, "await") && count == 5) {
        printf("%ld\n", await_records(client, name, atol(given[4])));
    } else {
        return 0;
    }
    return 1;
}

int main(int count, char **given) {
    if (count > 1 && !strcmp(given[1], "write")) {
        write_only(count, given);
        return 0;
    }
    if (count >= 4 && count <= 6 && single_step(count, given)) return 0;
    need(count == 10 || count == 12, "client BOOTSTRAP TOPIC PARTITIONS REPLICAS FSYNC ACKS BYTES RECORDS RATE [deleted|gzip PARTITIONS]");
    int partitions = atoi(given[3]), bytes = atoi(given[7]), rate = atoi(given[9]);
    long records = atol(given[8]);
    rd_kafka_t *client = start(RD_KAFKA_PRODUCER, (const char *[]){"bootstrap.servers", given[1], "acks", given[6], "log_level", "0",
        "linger.ms", rate ? "0" : "5", "socket.nagle.disable", "true", "max.in.flight", "5", NULL});
    create(client, given[2], partitions, atoi(given[4]), atoi(given[5]) ? "flush.messages" : NULL, "1");
    wait_until_known(given[1], given[2], partitions);
    rd_kafka_topic_t *topic = rd_kafka_topic_new(client, given[2], NULL);
    char *value = calloc(bytes, 1);
    double *times = calloc(records, sizeof *times);

    // The second topic has a client of its own: a connection's requests are answered in order.
    Beside beside = {0};
    char second[256];
    int compresses = count == 12 && !strcmp(given[10], "gzip");
    if (count == 12) {
        beside.client = start(RD_KAFKA_PRODUCER, (const char *[]){"bootstrap.servers", given[1], "log_level", "0", "linger.ms", "100", NULL});
        beside.partitions = atoi(given[11]);
        snprintf(second, sizeof second, "%s-second", given[2]);
        create(beside.client, second, beside.partitions, atoi(given[4]), compresses ? "compression.type" : NULL, "gzip");
        wait_until_known(given[1], second, beside.partitions);
        beside.topic = rd_kafka_topic_new(beside.client, second, NULL);
        write_to_each(beside.client, beside.topic, beside.partitions, value, bytes);
        // Its files are on the device, as those of any topic that is not new.
        sync();
    }
    rd_kafka_t *other = beside.client;
    rd_kafka_queue_t *deleted = other ? rd_kafka_queue_new(other) : NULL;

    // Connections are made and followers begin to fetch before anything counts.
    write_to_each(client, topic, partitions, value, bytes);
    pthread_t writer;
    if (compresses) need(!pthread_create(&writer, NULL, write_text, &beside), "there is no thread for the second topic");
    else if (other) delete(other, second, deleted);

    double writing, reading;
    if (rate <= PREPARED) {
        int lines[CROWD_SIZE], writers = rate == CROWD ? CROWD_SIZE : 1;
        for (int next = 0; next < writers; next++) lines[next] = line_to_leader(client, topic);
        writing = write_prepared(lines, writers, given[2], bytes, records);
        reading = read_prepared(lines[0], given[2], bytes, records + partitions);
    } else {
        writing = rate == FLOOD ? write_flood(client, topic, partitions, value, bytes, records)
                                : write_timed(client, topic, partitions, value, bytes, records, rate, times);
        reading = read_back(given[1], given[2], partitions, records + partitions);
    }

    if (compresses) {
        beside.ends = 1;
        pthread_join(writer, NULL);
        delete(other, second, deleted);
    }
    if (other) need(was_deleted(deleted), "the second topic cannot be deleted");

    printf("{\"written/s\": %f, \"read/s\": %f", records / writing, records / reading);
    if (rate > PREPARED && rate != FLOOD) {
        qsort(times, records, sizeof *times, ascending);
        printf(", \"p50 ms\": %f, \"p99 ms\": %f, \"p99.9 ms\": %f",
            times[records / 2] * 1e3, times[records * 99 / 100] * 1e3, times[records * 999 / 1000] * 1e3);
    }
    puts("}");

    rd_kafka_queue_t *answers = rd_kafka_queue_new(client);
    delete(client, given[2], answers);
    rd_kafka_queue_poll(answers, PATIENCE_MS);
}
