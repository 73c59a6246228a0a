// A producer that costs next to nothing: one Produce request is built once and sent again and again. With small records librdkafka
// needs more processor time than three brokers, and is the limit itself.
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

// Sends a request so many times to a port of this machine. False unless each is acknowledged.
static int repeat(int port, const char *topic, const char *frame, long length, long times) {
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(port), .sin_addr = {htonl(INADDR_LOOPBACK)}};
    int line = socket(AF_INET, SOCK_STREAM, 0), error_at = 22 + strlen(topic), answer_length = error_at + 22;
    if (connect(line, (struct sockaddr *)&address, sizeof address)) return 0;
    for (long sent = 0, answered = 0; answered < times; answered++) {
        for (; sent < times && sent < answered + IN_FLIGHT; sent++)
            if (write(line, frame, length) != length) return 0;
        char answer[answer_length];
        if (recv(line, answer, answer_length, MSG_WAITALL) != answer_length || answer[error_at] || answer[error_at + 1]) return 0;
    }
    return !close(line);
}
