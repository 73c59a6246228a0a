// Asks each broker whether it knows a topic. librdkafka cannot: it sends a Metadata request to a broker of its own choice.
// Needs prepared.h.
#include <stdlib.h>
#include <sys/time.h>

#define BROKERS_MAX 64
#define RESPONSE_SECONDS 5

// The unread part of a response. Past its end every field reads as -1.
typedef struct {
    const char *at, *end;
} Fields;

static int take(Fields *fields, int bytes) {
    if (fields->end - fields->at < bytes) return -1;
    int64_t number = get(fields->at, bytes);
    fields->at += bytes;
    return bytes == 2 ? (int16_t)number : (int32_t)number;
}

// Skips a string or an array: a count of `count_bytes`, then elements of `element_bytes`.
static void skip(Fields *fields, int count_bytes, long element_bytes) {
    long bytes = take(fields, count_bytes) * element_bytes;
    if (bytes > 0) fields->at = bytes < fields->end - fields->at ? fields->at + bytes : fields->end;
}

// Whether a Metadata v4 response has a leader for each partition of its one topic. The brokers' ports go to `ports`, ended by 0.
static int has_leaders(Fields fields, int partitions, int *ports) {
    take(&fields, 4), take(&fields, 4);  // correlation id, throttle time
    int brokers = take(&fields, 4);
    if (brokers < 1 || brokers > BROKERS_MAX) return 0;
    while (brokers--) {
        take(&fields, 4), skip(&fields, 2, 1);  // id, host
        *ports++ = take(&fields, 4);
        skip(&fields, 2, 1);  // rack
    }
    *ports = 0;
    skip(&fields, 2, 1), take(&fields, 4);  // cluster id, controller
    if (take(&fields, 4) != 1 || take(&fields, 2)) return 0;  // topics, error
    skip(&fields, 2, 1), take(&fields, 1);  // name, is internal
    if (take(&fields, 4) != partitions) return 0;
    while (partitions--) {
        take(&fields, 2), take(&fields, 4);  // error, index
        if (take(&fields, 4) < 0) return 0;
        skip(&fields, 4, 4), skip(&fields, 4, 4);  // replicas, ISR
    }
    return 1;
}

// Whether the broker on this port responds in time and has a leader for each partition. Fills `ports` likewise.
static int knows(int port, const char *topic, int partitions, int *ports) {
    char frame[512] = {0}, size[4];
    char *at = put(put(frame + 4, 3, 2), 4, 2) + 6;  // Metadata v4, no correlation id, an empty client id
    long length = stpcpy(put(put(at, 1, 4), strlen(topic), 2), topic) + 1 - frame;  // no automatic creation
    put(frame, length - 4, 4);
    int line = line_to(port), is_known = 0;
    if (line < 0) return 0;
    setsockopt(line, SOL_SOCKET, SO_RCVTIMEO, &(struct timeval){.tv_sec = RESPONSE_SECONDS}, sizeof(struct timeval));
    if (send(line, frame, length, MSG_NOSIGNAL) == length && recv(line, size, 4, MSG_WAITALL) == 4) {
        char *response = malloc(length = get(size, 4));
        if (response && recv(line, response, length, MSG_WAITALL) == length)
            is_known = has_leaders((Fields){response, response + length}, partitions, ports);
        free(response);
    }
    close(line);
    return is_known;
}

// The port of a broker that does not know the topic yet, or 0. Once the first broker knows it, it also lists all that have replicas.
static int lagging_broker(int first, const char *topic, int partitions) {
    int ports[BROKERS_MAX + 1], unused[BROKERS_MAX + 1];
    if (!knows(first, topic, partitions, ports)) return first;
    for (int *port = ports; *port; port++)
        if (!knows(*port, topic, partitions, unused)) return *port;
    return 0;
}
