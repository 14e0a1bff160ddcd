/* records.c - proves that a short exchange allocates one large buffer, and leaves long writes their full records. */
#include <netinet/in.h>
#include <openssl/ssl.h>
#include <pthread.h>
#include "bounds.h"
#include "ends.h"
#include "expect.h"

enum { FULL_RECORD = 16 << 10, RECORD_OVERHEAD = 64, LONG_REPLY = 40000, ROUNDS = 12 };

/* ---- OpenSSL's allocations ---- */

static _Atomic(pid_t) client_thread;
static _Atomic(int) large_count; /* of the server */

static void *counting_malloc(size_t size, const char *file, int line)
{
    (void)file;
    (void)line;
    if (size >= FULL_RECORD && gettid() != client_thread)
        large_count++;
    return malloc(size);
}

__attribute__((constructor)) static void count_allocations(void)
{
    CRYPTO_set_mem_functions(counting_malloc, NULL, NULL);
}

/* ---- the client, which uses OpenSSL directly in a thread of its own ---- */

struct client {
    int version;
    uint8_t limit_code; /* of the extension max_fragment_length */
    int record_limit;   /* what that means */
    struct sockaddr_in server;
    void (*talk)(struct client *);
    SSL *ssl;
    int longest_record;
};

static void client_note_record(int is_sent, int version, int type, const void *header, size_t size, SSL *ssl,
                               void *argument)
{
    (void)version;
    (void)size;
    (void)ssl;
    struct client *client = argument;
    const uint8_t *bytes = header;
    if (!is_sent && type == SSL3_RT_HEADER && bytes[3] * 256 + bytes[4] > client->longest_record)
        client->longest_record = bytes[3] * 256 + bytes[4];
}

static void client_ask(struct client *client, int size)
{
    EXPECT_INT(SSL_write(client->ssl, &size, sizeof size), sizeof size);
}

static void client_take(struct client *client, int size)
{
    for (int i = 0; i < size && !story_notes.failures; i++) {
        char byte = 0;
        EXPECT_INT(SSL_read(client->ssl, &byte, 1), 1);
        EXPECT_INT(byte, byte_at((size_t)i));
    }
}

static void *client_main(void *argument)
{
    struct client *client = argument;
    client_thread = gettid();
    const int fd = socket(AF_INET, SOCK_STREAM, 0);
    const struct timeval patience = {.tv_sec = STORY_PATIENCE_MS / 1000};
    setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof patience);
    SSL_CTX *context = SSL_CTX_new(TLS_client_method());
    client->ssl = SSL_new(context);
    SSL_set_max_proto_version(client->ssl, client->version);
    SSL_set_tlsext_max_fragment_length(client->ssl, client->limit_code);
    SSL_set_msg_callback(client->ssl, client_note_record);
    SSL_set_msg_callback_arg(client->ssl, client);
    SSL_set_fd(client->ssl, fd);
    EXPECT_INT(connect(fd, (const struct sockaddr *)&client->server, sizeof client->server), 0);
    if (EXPECT_INT(SSL_connect(client->ssl), 1))
        client->talk(client);
    SSL_shutdown(client->ssl);
    SSL_free(client->ssl);
    SSL_CTX_free(context);
    close(fd);
    return NULL;
}

/* ---- the server ---- */

/* A request is a size, and its reply has that many bytes. */
static void server_answer(es_tls *tls)
{
    static char reply[LONG_REPLY];
    for (size_t i = 0; i < sizeof reply; i++)
        reply[i] = byte_at(i);
    int sizes[8];
    for (int64_t bytes; (bytes = es_tls_read(tls, sizes, sizeof sizes, in_ms(STORY_PATIENCE_MS))) > 0;) {
        for (size_t i = 0; i < (size_t)bytes / sizeof *sizes; i++)
            EXPECT_INT(es_tls_write(tls, reply, (size_t)sizes[i], in_ms(STORY_PATIENCE_MS)), sizes[i]);
    }
}

static void serve(struct client client)
{
    es_address at;
    es_tls *tls = NULL;
    pthread_t thread;
    const int listener = listen_any(&at);
    socklen_t size = sizeof client.server;
    EXPECT_INT(getsockname(listener, (struct sockaddr *)&client.server, &size), 0);
    EXPECT_INT(pthread_create(&thread, NULL, client_main, &client), 0);
    const int fd = (int)es_accept(listener, NULL, in_ms(STORY_PATIENCE_MS));
    if (EXPECT_INT(es_tls_accept(fd, server_as("server"), in_ms(STORY_PATIENCE_MS), &tls), ES_OK))
        server_answer(tls);
    pthread_join(thread, NULL);
    (void)es_tls_close(&tls, 0); /* the client has gone */
    EXPECT_INT(es_close(listener), ES_OK);
}

/* ---- stories ---- */

FIXTURE(make_certificates, remove_certificates)

static void asks_for_little(struct client *client)
{
    client_ask(client, 1);
    client_take(client, 1);
    const int before = large_count;
    for (int i = 0; i < ROUNDS; i++) {
        client_ask(client, 100);
        client_take(client, 100);
    }
    EXPECT_INT(large_count - before, ROUNDS);
}

REAL_STORY(a_short_request_and_its_reply_allocate_one_large_buffer, 1, "")
{
    serve((struct client){.version = TLS1_2_VERSION, .talk = asks_for_little});
    serve((struct client){.version = TLS1_3_VERSION, .talk = asks_for_little});
}

/* The short replies lie on both sides of the limit for a small buffer. Two requests may arrive in one read. */
static void asks_for_little_and_much(struct client *client)
{
    for (int i = 0; i < ROUNDS; i++) {
        if (client->version == TLS1_3_VERSION && i % 3 == 0)
            EXPECT_INT(SSL_key_update(client->ssl, SSL_KEY_UPDATE_REQUESTED), 1);
        const int little = 2048 - ROUNDS / 2 + i;
        client_ask(client, little);
        client_ask(client, LONG_REPLY);
        client->longest_record = 0;
        client_take(client, little);
        client_take(client, LONG_REPLY);
        EXPECT(client->longest_record > client->record_limit);
        EXPECT(client->longest_record < client->record_limit + RECORD_OVERHEAD);
    }
}

REAL_STORY(a_long_reply_after_a_short_one_has_the_longest_records_that_the_peer_allows, 1, "")
{
    const struct client limits[] = {
        {.record_limit = FULL_RECORD},
        {.record_limit = 512, .limit_code = TLSEXT_max_fragment_length_512},
        {.record_limit = 4096, .limit_code = TLSEXT_max_fragment_length_4096},
    };
    for (size_t i = 0; i < sizeof limits / sizeof *limits; i++) {
        struct client client = limits[i];
        client.talk = asks_for_little_and_much;
        for (client.version = TLS1_2_VERSION; client.version <= TLS1_3_VERSION; client.version++)
            serve(client);
    }
}
