// A client that costs next to nothing: one Produce request is built once and sent again and again, and of what is fetched only the heads
// of the batches are read. With small records librdkafka needs more processor time than three brokers, and is the limit itself.
#include <arpa/inet.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#define IN_FLIGHT 5

// Each of these writes at `at` and returns where the next field goes.
static char *put(char *at, int64_t number, int bytes) {
    while (bytes--) *at++ = number >> 8 * bytes;
    return at;
}

static char *put_varint(char *at, int number) {
    unsigned rest = number < 0 ? -2 * number - 1 : 2 * number;
    for (; rest > 127; rest >>= 7) *at++ = rest | 128;
    return put(at, rest, 1);
}

static char *put_record(char *at, int index, int bytes) {
    char head[16], *end = put_varint(put_varint(put_varint(put(head, 0, 2), index), -1), bytes);
    at = put_varint(at, end - head + bytes + 1);
    memcpy(at, head, end - head);
    // The value and the number of headers are the zeros that are there.
    return at + (end - head) + bytes + 1;
}

static uint32_t crc32c(const char *at, const char *end) {
    uint32_t crc = ~0u;
    for (; at < end; at++) {
        crc ^= (unsigned char)*at;
        for (int bit = 0; bit < 8; bit++) crc = crc >> 1 ^ (crc & 1 ? 0x82f63b78 : 0);
    }
    return ~crc;
}

static char *put_batch(char *batch, int records, int bytes) {
    char *checked = batch + 21, *at = put(checked + 2, records - 1, 4);
    int64_t millis = time(NULL) * 1000LL;
    at = put(put(at, millis, 8), millis, 8);
    at = put(put(put(at, -1, 8), -1, 2), -1, 4);  // no producer id, epoch or sequence
    at = put(at, records, 4);
    for (int index = 0; index < records; index++) at = put_record(at, index, bytes);
    put(put(put(put(batch + 8, at - batch - 12, 4), -1, 4), 2, 1), crc32c(checked, at), 4);
    return at;
}

// Produce v3 with acks=all for partition 0, into zeroed memory.
static char *put_request(char *frame, const char *topic, int records, int bytes) {
    char *at = put(frame + 6, 3, 2) + 6;  // no correlation id, an empty client id
    at = put(put(put(at, -1, 2), -1, 2), 30000, 4);  // no transaction, acks, timeout
    at = stpcpy(put(put(at, 1, 4), strlen(topic), 2), topic);
    char *batch = put(at, 1, 4) + 8, *end = put_batch(batch, records, bytes);
    put(batch - 4, end - batch, 4);
    put(frame, end - frame - 4, 4);
    return end;
}

// A connection to a port of this machine, or -1.
static int line_to(int port) {
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(port), .sin_addr = {htonl(INADDR_LOOPBACK)}};
    int line = socket(AF_INET, SOCK_STREAM, 0);
    if (!connect(line, (struct sockaddr *)&address, sizeof address)) return line;
    close(line);
    return -1;
}

// Sends a request so many times, over these connections in turn. False unless each is acknowledged.
static int repeat(const int *lines, int count, const char *topic, const char *frame, long length, long times) {
    int error_at = 22 + strlen(topic), answer_length = error_at + 22, in_flight = count > IN_FLIGHT ? count : IN_FLIGHT;
    for (long sent = 0, answered = 0; answered < times; answered++) {
        for (; sent < times && sent < answered + in_flight; sent++)
            if (write(lines[sent % count], frame, length) != length) return 0;
        char answer[answer_length];
        long got = recv(lines[answered % count], answer, answer_length, MSG_WAITALL);
        if (got != answer_length || answer[error_at] || answer[error_at + 1]) return 0;
    }
    return 1;
}

static int64_t get(const char *at, int bytes) {
    uint64_t number = 0;
    while (bytes--) number = number << 8 | (unsigned char)*at++;
    return number;
}

// Fetch v4 of partition 0 with the limits that consumers have by default, into zeroed memory.
static char *put_fetch(char *frame, const char *topic, int64_t offset) {
    char *at = put(put(frame + 4, 1, 2), 4, 2) + 6;  // no correlation id, an empty client id
    at = put(put(put(put(at, -1, 4), 500, 4), 1, 4), 50 << 20, 4) + 1;  // no replica, wait, least and most bytes, read_uncommitted
    at = stpcpy(put(put(at, 1, 4), strlen(topic), 2), topic);
    at = put(put(put(at, 1, 4) + 4, offset, 8), 1 << 20, 4);
    put(frame, at - frame - 4, 4);
    return at;
}

// Fetches so many records from the start; `answer` has `room` bytes. False unless each fetch brings some.
static int fetch_all(int line, const char *topic, long records, char *answer, long room) {
    char frame[512] = {0};
    int error_at = 22 + strlen(topic), records_at = error_at + 26;
    for (int64_t offset = 0, before; offset < records;) {
        long length = put_fetch(frame, topic, before = offset) - frame;
        if (write(line, frame, length) != length || recv(line, answer, 4, MSG_WAITALL) != 4) return 0;
        length = get(answer, 4);
        if (length < records_at || length > room || recv(line, answer, length, MSG_WAITALL) != length || get(answer + error_at, 2)) return 0;
        // Kafka's answers may end in the middle of a batch.
        for (long at = records_at, next; at + 27 <= length && (next = at + 12 + get(answer + at + 8, 4)) <= length; at = next)
            offset = get(answer + at, 8) + get(answer + at + 23, 4) + 1;
        if (offset <= before) return 0;
    }
    return 1;
}
