// One load generator for raft (HTTP/1.1) and etcd (gRPC), over TLS on loopback. `tls-load.ts` builds it, and passes
// its settings as environment variables. It prints a `Measurement` (`workload.ts`) as JSON.
//
//   tls-load PORT...
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <fcntl.h>
#include <math.h>
#include <netinet/tcp.h>
#include <openssl/ssl.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/timerfd.h>
#include <time.h>

#define LEAD_IN_SECONDS 0.1
#define TIMEOUT_SECONDS 30

enum { STREAMS_MAX = 16, EVENTS_MAX = 64, BUFFER_BYTES = 1 << 16, VALUE_BYTES = 128, FRAME_HEADER_BYTES = 9 };
// The frame types and flags of HTTP/2 (RFC 9113).
enum { DATA = 0, HEADERS = 1, RST_STREAM = 3, SETTINGS = 4, PING = 6, GOAWAY = 7, WINDOW_UPDATE = 8 };
enum { END_STREAM = 1, ACK = 1, END_HEADERS = 4 };
enum { RANGE_PATH, PUT_PATH, AUTHORITY, CONTENT_TYPE, TE, HEADER_COUNT };

static const char *GRPC_HEADERS[HEADER_COUNT][2] = {
    {":path", "/etcdserverpb.KV/Range"},
    {":path", "/etcdserverpb.KV/Put"},
    {":authority", "localhost"},
    {"content-type", "application/grpc"},
    {"te", "trailers"},
};

typedef struct {
  bool is_pending, is_write;
  unsigned stream;
  int body_bytes;
  double start;
} Call;

typedef struct {
  SSL *ssl;
  bool is_paced, has_response;
  int port, requests, writes;
  // The HPACK table: the position at which each header was added, from 1.
  int table_size, table_positions[HEADER_COUNT];
  Call calls[STREAMS_MAX];
  int input_bytes, output_bytes;
  unsigned char input[BUFFER_BYTES], output[BUFFER_BYTES];
} Connection;

typedef struct {
  long requests, paced_reads;
  double seconds, node_cpu, leader_cpu, own_cpu;
} Sample;

typedef struct {
  long count, capacity;
  double *seconds;
} Latencies;

static bool is_grpc, is_filling, is_measuring, is_stopping;
static int in_flight, connection_count, keys, write_percent, read_rate, arrival_rate, poller;
static const char *value, *token, *session_prefix, *session_opened;
// With a read rate, the same number of paced connections follows the ordinary ones.
static Connection *connections;
static long sent, pending, succeeded, paced_sent, paced_succeeded, writes, errors, answered_connections;
static double pace_start, last_response;
static Latencies read_latencies, write_latencies;

static void fail(const char *reason) {
  fprintf(stderr, "%s\n", reason);
  exit(1);
}

static const char *get_setting(const char *name) {
  const char *text = getenv(name);
  if (text == NULL) fail("A setting is missing. Run this program through tls-load.ts.");
  return text;
}

static double read_clock(clockid_t clock) {
  struct timespec time;
  if (clock_gettime(clock, &time) != 0) fail("Cannot read a clock.");
  return time.tv_sec + time.tv_nsec / 1e9;
}

static double read_time(void) { return read_clock(CLOCK_MONOTONIC); }

static double read_node_cpu(pid_t pid) {
  clockid_t clock;
  if (clock_getcpuclockid(pid, &clock) != 0) fail("A node has exited.");
  return read_clock(clock);
}

static Sample take_sample(void) {
  Sample sample = {.requests = succeeded, .paced_reads = paced_succeeded, .seconds = read_time()};
  sample.own_cpu = read_clock(CLOCK_PROCESS_CPUTIME_ID);
  sample.leader_cpu = read_node_cpu(atoi(get_setting("LEADER_PID")));
  for (char *pids = (char *)get_setting("PIDS"); *pids != '\0';)
    sample.node_cpu += read_node_cpu(strtol(pids, &pids, 10));
  return sample;
}

static void record_latency(Latencies *list, double seconds) {
  if (list->count == list->capacity) {
    list->capacity = 2 * list->capacity + 1;
    list->seconds = realloc(list->seconds, list->capacity * sizeof(double));
    if (list->seconds == NULL) fail("Out of memory.");
  }
  list->seconds[list->count++] = seconds;
}

static int compare_doubles(const void *left, const void *right) {
  double a = *(const double *)left, b = *(const double *)right;
  return (a > b) - (a < b);
}

static void print_latency(const char *name, Latencies *list) {
  if (list->count == 0) return;
  qsort(list->seconds, list->count, sizeof(double), compare_doubles);
  printf(",\"%s\":{\"medianMs\":%f,\"p99Ms\":%f}", name, 1000 * list->seconds[list->count / 2],
         1000 * list->seconds[list->count * 99 / 100]);
}

static void append(Connection *c, const void *bytes, int length) {
  if (c->output_bytes + length > BUFFER_BYTES) fail("The requests exceed the buffer.");
  memcpy(c->output + c->output_bytes, bytes, length);
  c->output_bytes += length;
}

static void append_text(Connection *c, const char *text) { append(c, text, strlen(text)); }

static void append_frame(Connection *c, int type, int flags, unsigned stream, const void *payload, int length) {
  unsigned char header[] = {0, length >> 8, length, type, flags, stream >> 24, stream >> 16, stream >> 8, stream};
  append(c, header, sizeof header);
  append(c, payload, length);
}

static void flush(Connection *c) {
  if (c->output_bytes > 0 && SSL_write(c->ssl, c->output, c->output_bytes) <= 0) fail("Cannot send a request.");
  c->output_bytes = 0;
}

// Sends a header once and then its index (RFC 7541), as gRPC libraries do, which saves etcd the decoding.
static int encode_header(Connection *c, int header, char *out) {
  if (c->table_positions[header] > 0) {
    *out = 0x80 | (62 + c->table_size - c->table_positions[header]);
    return 1;
  }
  c->table_positions[header] = ++c->table_size;
  const char *name = GRPC_HEADERS[header][0], *text = GRPC_HEADERS[header][1];
  return sprintf(out, "\x40%c%s%c%s", (int)strlen(name), name, (int)strlen(text), text);
}

static void append_grpc_request(Connection *c, const Call *call, const char *key) {
  char headers[256] = "\x83\x87"; // POST, https
  int length = 2 + encode_header(c, call->is_write ? PUT_PATH : RANGE_PATH, headers + 2);
  for (int header = AUTHORITY; header < HEADER_COUNT; header++) length += encode_header(c, header, headers + length);
  append_frame(c, HEADERS, END_HEADERS, call->stream, headers, length);

  // Five bytes end with the message's length. The key is field 1, and the value field 2.
  char body[256] = {0};
  length = sprintf(body + 5, "\x0a%c%s", (int)strlen(key), key);
  if (call->is_write) length += sprintf(body + 5 + length, "\x12\x80\x01%s", value);
  body[4] = length;
  append_frame(c, DATA, END_STREAM, call->stream, body, 5 + length);
}

static void append_http_request(Connection *c, const Call *call, const char *key) {
  char text[512], body[256];
  snprintf(text, sizeof text, "%s%s HTTP/1.1\r\nHost: 127.0.0.1:%d\r\nAuthorization: Bearer ",
           call->is_write ? "POST /raft/command" : "GET /kv/", call->is_write ? "" : key, c->port);
  append_text(c, text);
  append_text(c, token);
  if (!call->is_write) {
    append_text(c, "\r\n\r\n");
    return;
  }
  if (*session_opened != '\0') {
    c->writes++;
    snprintf(text, sizeof text,
             "\r\nraft-session: %s%04tx\r\nraft-sequence: %d\r\nraft-acknowledged: %d\r\nraft-session-opened: %s",
             session_prefix, c - connections, c->writes, c->writes, session_opened);
    append_text(c, text);
  }
  int length = snprintf(body, sizeof body, "{\"op\":\"put\",\"key\":\"%s\",\"value\":\"%s\"}", key, value);
  snprintf(text, sizeof text, "\r\nContent-Length: %d\r\n\r\n%s", length, body);
  append_text(c, text);
}

static void start_call(Connection *c, Call *call) {
  if (is_stopping || (is_filling && sent == keys)) return;
  char key[24];
  sprintf(key, "key%08ld", is_filling ? sent : random() % keys);
  bool is_write = !c->is_paced && random() % 100 < write_percent;
  *call = (Call){.is_pending = true, .is_write = is_write, .stream = 2 * c->requests++ + 1, .start = read_time()};
  sent++;
  pending++;
  (is_grpc ? append_grpc_request : append_http_request)(c, call, key);
}

// A gRPC error has no body, and the response for a missing key is shorter than a value.
static void finish_call(Connection *c, Call *call, bool is_accepted) {
  bool is_success = is_accepted && call->body_bytes >= (call->is_write ? 1 : VALUE_BYTES);
  call->is_pending = false;
  pending--;
  last_response = read_time();
  errors += !is_success;
  writes += is_success && call->is_write;
  if (is_success && is_measuring)
    record_latency(call->is_write ? &write_latencies : &read_latencies, last_response - call->start);
  if (c->is_paced) {
    paced_succeeded += is_success;
    return;
  }
  succeeded += is_success;
  answered_connections += !c->has_response;
  c->has_response = true;
  if (arrival_rate == 0) start_call(c, call);
}

// Returns the length of the first response, or 0 if it is incomplete.
static int consume_http_response(Connection *c, const unsigned char *bytes, int available) {
  const unsigned char *end = memmem(bytes, available, "\r\n\r\n", 4);
  if (end == NULL) return 0;
  const char *field = memmem(bytes, end - bytes, "ength: ", 7); // Content-Length, capitalized or not
  if (field == NULL) fail("A response has no Content-Length.");
  c->calls->body_bytes = atoi(field + 7);
  int length = end + 4 - bytes + c->calls->body_bytes;
  if (length > available) return 0;
  finish_call(c, c->calls, memcmp(bytes, "HTTP/1.1 200", 12) == 0);
  return length;
}

// Returns the length of the first frame, or 0 if it is incomplete.
static int consume_frame(Connection *c, const unsigned char *bytes, int available) {
  if (available < FRAME_HEADER_BYTES) return 0;
  int length = bytes[0] << 16 | bytes[1] << 8 | bytes[2], type = bytes[3], flags = bytes[4];
  if (available < FRAME_HEADER_BYTES + length) return 0;
  unsigned stream = (bytes[5] & 0x7f) << 24 | bytes[6] << 16 | bytes[7] << 8 | bytes[8];
  if (type == GOAWAY) fail("A node sent GOAWAY.");
  if ((type == SETTINGS || type == PING) && !(flags & ACK))
    append_frame(c, type, ACK, 0, bytes + FRAME_HEADER_BYTES, type == PING ? length : 0);
  for (Call *call = c->calls; call < c->calls + STREAMS_MAX; call++) {
    if (!call->is_pending || call->stream != stream) continue;
    if (type == DATA) call->body_bytes += length;
    if (type == RST_STREAM || (type == HEADERS && (flags & END_STREAM))) finish_call(c, call, type == HEADERS);
    break;
  }
  return FRAME_HEADER_BYTES + length;
}

static void receive(Connection *c) {
  int length, offset = 0;
  do {
    length = SSL_read(c->ssl, c->input + c->input_bytes, BUFFER_BYTES - c->input_bytes);
    if (length > 0) c->input_bytes += length;
    else if (SSL_get_error(c->ssl, length) != SSL_ERROR_WANT_READ) fail("A node closed a connection.");
  } while (length > 0 && SSL_has_pending(c->ssl));
  while ((length = (is_grpc ? consume_frame : consume_http_response)(c, c->input + offset, c->input_bytes - offset)))
    offset += length;
  c->input_bytes -= offset;
  memmove(c->input, c->input + offset, c->input_bytes);
  flush(c);
}

// The readers take strict turns, so that each node gets the same reads however fast it is. Late reads are made up for.
static void start_due_reads(void) {
  for (long due = (read_time() - pace_start) * read_rate; paced_sent < due; paced_sent++) {
    int reader = paced_sent % in_flight;
    Connection *c = &connections[connection_count + reader % connection_count];
    Call *call = &c->calls[reader / connection_count];
    if (call->is_pending) return;
    start_call(c, call);
    flush(c);
  }
}

static void poll_once(void) {
  struct epoll_event events[EVENTS_MAX];
  int ready = epoll_wait(poller, events, EVENTS_MAX, read_rate > 0 ? 1 : 50);
  for (int i = 0; i < ready; i++)
    if (events[i].data.ptr != NULL) receive(events[i].data.ptr);
  start_due_reads();
  if (read_time() - last_response > TIMEOUT_SECONDS) fail("A request got no response.");
}

static void poll_for(double seconds) {
  pace_start = read_time();
  paced_sent = 0;
  while (read_time() < pace_start + seconds) poll_once();
}

// Takes the first free connection to the node, as a pool does. Returns false if all are busy.
static bool start_due_call(int port, double due) {
  for (int i = 0; i < in_flight; i++) {
    Connection *c = &connections[i % connection_count];
    Call *call = &c->calls[i / connection_count];
    if (c->port != port || call->is_pending) continue;
    start_call(c, call);
    call->start = due;
    flush(c);
    return true;
  }
  return false;
}

static double draw_arrival_gap(void) { return -log(1 - drand48()) / arrival_rate; }

// Sends Poisson arrivals to the nodes in turn. No request is dropped, and each is timed from when it was due, so a
// stall counts against all the requests that it delays.
static void send_arrivals(double seconds, int node_count) {
  // The timeout of epoll has only milliseconds, and spinning would take a core from the nodes.
  int timer = timerfd_create(CLOCK_MONOTONIC, 0);
  if (epoll_ctl(poller, EPOLL_CTL_ADD, timer, &(struct epoll_event){EPOLLIN | EPOLLET}) != 0) fail("Cannot add a timer.");
  double end = read_time() + seconds;
  for (double due = read_time() + draw_arrival_gap(); due < end; due += draw_arrival_gap()) {
    struct itimerspec alarm = {.it_value = {due, 1e9 * fmod(due, 1)}};
    if (timerfd_settime(timer, TFD_TIMER_ABSTIME, &alarm, NULL) != 0) fail("Cannot set a timer.");
    while (read_time() < due || !start_due_call(connections[sent % node_count].port, due)) poll_once();
  }
  poll_for(end - read_time());
}

static void open_connection(Connection *c, SSL_CTX *context) {
  struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(c->port), .sin_addr = {htonl(INADDR_LOOPBACK)}};
  int fd = socket(AF_INET, SOCK_STREAM, 0);
  setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
  c->ssl = SSL_new(context);
  SSL_set_fd(c->ssl, fd);
  if (connect(fd, (struct sockaddr *)&address, sizeof address) != 0 || SSL_connect(c->ssl) != 1) fail("Cannot connect.");
  fcntl(fd, F_SETFL, O_NONBLOCK);
  epoll_ctl(poller, EPOLL_CTL_ADD, fd, &(struct epoll_event){EPOLLIN, {c}});
  if (!is_grpc) return;
  append_text(c, "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n");
  append_frame(c, SETTINGS, 0, 0, "", 0);
  // This window lasts for millions of responses, so flow control never slows etcd.
  append_frame(c, WINDOW_UPDATE, 0, 0, "\x7f\0\0\0", 4);
  flush(c);
}

static void open_connections(char **ports, int port_count) {
  SSL_CTX *context = SSL_CTX_new(TLS_client_method());
  SSL_CTX_set_read_ahead(context, 1);
  if (is_grpc) SSL_CTX_set_alpn_protos(context, (const unsigned char *)"\2h2", 3);
  int total = (read_rate > 0 ? 2 : 1) * connection_count;
  connections = calloc(total, sizeof(Connection));
  poller = epoll_create1(0);
  for (int i = 0; i < total; i++) {
    connections[i].port = atoi(ports[i % port_count]);
    connections[i].is_paced = i >= connection_count;
    open_connection(&connections[i], context);
  }
}

static void read_settings(void) {
  is_grpc = strcmp(get_setting("SYSTEM"), "etcd") == 0;
  is_filling = strcmp(get_setting("DURATION"), "fill") == 0;
  in_flight = atoi(get_setting("IN_FLIGHT"));
  connection_count = atoi(get_setting("CONNECTIONS"));
  keys = atoi(get_setting("KEYS"));
  write_percent = atoi(get_setting("WRITE_PERCENT"));
  read_rate = atoi(get_setting("READ_RATE"));
  arrival_rate = atoi(get_setting("ARRIVAL_RATE"));
  srandom(atoi(get_setting("SEED")));
  srand48(atoi(get_setting("SEED")));
  value = get_setting("VALUE");
  token = get_setting("TOKEN");
  session_prefix = get_setting("SESSION_PREFIX");
  session_opened = get_setting("SESSION_OPENED");
  if (strlen(value) != VALUE_BYTES) fail("The value must have 128 bytes.");
  if (in_flight > connection_count * (is_grpc ? STREAMS_MAX : 1)) fail("There are too few connections.");
}

int main(int argc, char **argv) {
  read_settings();
  open_connections(argv + 1, argc - 1);
  pace_start = last_response = read_time();
  for (int i = 0; i < in_flight; i++) {
    Connection *c = &connections[i % connection_count];
    start_call(c, &c->calls[i / connection_count]);
    flush(c);
  }
  // Handshakes, and the first requests of a connection, are not measured.
  while (answered_connections < connection_count || (arrival_rate > 0 && pending > 0)) poll_once();
  poll_for(LEAD_IN_SECONDS);

  Sample start = take_sample();
  is_measuring = true;
  if (is_filling) while (pending > 0) poll_once();
  else if (arrival_rate > 0) send_arrivals(atof(get_setting("DURATION")), argc - 1);
  else poll_for(atof(get_setting("DURATION")));
  Sample end = take_sample();

  // A request that hangs must not go unnoticed, so these last ones count toward the latencies too.
  is_stopping = true;
  while (pending > 0) poll_once();
  printf("{\"requests\":%ld,\"pacedReads\":%ld,\"seconds\":%f,\"nodeCpuMs\":%f,\"clientCpuMs\":%f,"
         "\"leaderCpuMs\":%f,\"writes\":%ld,\"errors\":%ld",
         end.requests - start.requests, end.paced_reads - start.paced_reads, end.seconds - start.seconds,
         1000 * (end.node_cpu - start.node_cpu), 1000 * (end.own_cpu - start.own_cpu),
         1000 * (end.leader_cpu - start.leader_cpu), writes, errors);
  print_latency("readLatency", &read_latencies);
  print_latency("writeLatency", &write_latencies);
  puts("}");
}
