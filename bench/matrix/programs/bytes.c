/* bytes.c - moves SIZE bytes through memory, a mailbox, a file, a stream of lines, and TLS. */
#include <engset.h>
#include <engset/tls.h>
#include "timing.h"

enum { BUFFER_BYTES = 1 << 20, SMALL_BUFFER_BYTES = 4096 };

static char data[BUFFER_BYTES];
static int writer_fd, listener_fd;
static int64_t server_context;

static void measure_memory(void)
{
    const es_pid self = es_self();
    while (repeats("malloc", 1)) {
        char *volatile block = malloc((size_t)size);
        CHECK(block);
        memcpy(block, data, (size_t)size);
        free(block);
    }
    while (repeats("send_bytes", 1)) {
        es_send(self, es_bytes(data, (size_t)size));
        es_receive {
            es_case(ES_ANY) {
            }
        }
    }
}

static void measure_files(void)
{
    const int fd = (int)es_must(es_file_open("data.bin", O_RDWR | O_CREAT | O_TRUNC, 0600));
    es_must(es_file_write(fd, data, (size_t)size));
    while (repeats("file_pwrite", 1))
        es_must(es_file_pwrite(fd, data, (size_t)size, 0));
    while (repeats("file_pread", 1))
        es_must(es_file_pread(fd, data, (size_t)size, 0));
    while (repeats("file_stat", 1)) {
        es_file_info info;
        es_must(es_file_stat("data.bin", &info));
    }
    while (repeats("file_read_all", 1)) {
        es_term content;
        es_must(es_file_read_all("data.bin", &content));
        es_drop(content);
    }
}

static void lines_write(void)
{
    const size_t length = (size_t)(BUFFER_BYTES / size * size);
    char *lines = es_alloc(length);
    memset(lines, 'x', length);
    for (size_t end = (size_t)size; end <= length; end += (size_t)size)
        lines[end - 1] = '\n';
    for (;;)
        es_must(es_write(writer_fd, lines, length, ES_INFINITY));
}

static void measure_lines(void)
{
    const size_t capacity = size < SMALL_BUFFER_BYTES ? SMALL_BUFFER_BYTES : BUFFER_BYTES;
    int fds[2];
    es_must(es_stream_pair(fds));
    es_must(es_packet(fds[0], ES_PACKET_LINE, 0));
    writer_fd = fds[1];
    const es_pid writer = es_spawn(lines_write);
    while (repeats("read_line", 1))
        es_must(es_read_packet(fds[0], data, capacity, ES_INFINITY));
    while (repeats("read_line_into_1m", 1))
        es_must(es_read_packet(fds[0], data, BUFFER_BYTES, ES_INFINITY));
    es_send_exit(writer, es_am_kill);
}

/* Replies with one byte to each SIZE bytes. */
static void tls_serve(void)
{
    char *buffer = es_alloc((size_t)size);
    for (;;) {
        es_tls *tls;
        const int fd = (int)es_must(es_accept(listener_fd, NULL, ES_INFINITY));
        es_must(es_tls_accept(fd, server_context, ES_INFINITY, &tls));
        while (es_tls_read_exactly(tls, buffer, (size_t)size, ES_INFINITY) > 0)
            es_must(es_tls_write(tls, "k", 1, ES_INFINITY));
        es_tls_close(&tls, 0);
    }
}

static es_tls *tls_connect(const es_address *address, int64_t context)
{
    es_tls *tls;
    const int fd = (int)es_must(es_connect(address, ES_INFINITY));
    es_must(es_tls_connect(fd, "localhost", context, ES_INFINITY, &tls));
    return tls;
}

static void measure_tls(void)
{
    const es_tls_options options = {.certificate_file = "cert.pem", .key_file = "key.pem"};
    const int64_t context = es_must(es_tls_client_context(&(es_tls_options){.ca_file = "cert.pem"}));
    es_address address;
    server_context = es_must(es_tls_server_context(&options));
    es_must(es_address_parse("127.0.0.1:0", &address));
    listener_fd = (int)es_must(es_listen(&address, NULL));
    es_must(es_local_address(listener_fd, &address));
    const es_pid server = es_spawn_link(tls_serve);
    while (repeats("tls_handshake", 1)) {
        es_tls *tls = tls_connect(&address, context);
        es_tls_close(&tls, ES_INFINITY);
    }
    es_tls *tls = tls_connect(&address, context);
    while (repeats("tls_transfer", 1)) {
        char reply;
        es_must(es_tls_write(tls, data, (size_t)size, ES_INFINITY));
        es_must(es_tls_read(tls, &reply, 1, ES_INFINITY));
    }
    es_unlink(server);
    es_send_exit(server, es_am_kill);
}

ES_MAIN(args)
{
    timing_init(args.count, args.values);
    CHECK(size <= BUFFER_BYTES);
    memset(data, 'x', sizeof data);
    measure_memory();
    if (wants("file"))
        measure_files();
    if (wants("read_line"))
        measure_lines();
    if (wants("tls"))
        measure_tls();
}
