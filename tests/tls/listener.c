/* listener.c - a listener whose connections are encrypted. */
#include <engset/tls.h>
#include <sys/mman.h>
#include "../listener/client.h"
#include "base/log.h"
#include "certificates.h"
#include "listener/listener.h"
#include "listener/socket.h"

ES_ATOMS(door);

/* Writes a binary, and waits for ever after anything else. */
static es_answer line_info(session *self, es_term message)
{
    (void)self;
    if (es_is_bitstring(message))
        es_connection_write(message);
    else
        es_sleep(ES_INFINITY);
    return es_ok();
}

SESSION_SERVER(line_server, .framing = ES_PACKET_LINE, .info = line_info);
ES_LISTENER(lines, .server = &line_server, LOOPBACK, .handshake_ms = ES_INFINITY, .linger_ms = ES_INFINITY,
            .batches_output = true,
            ES_LISTENER_TLS(.certificate_file = "server.pem", .key_file = "server.key"));
ES_LISTENER(hasty, .server = &line_server, LOOPBACK, .handshake_ms = 10, .setting = "door",
            ES_LISTENER_TLS(.certificate_file = "missing.pem"));
ES_SUPERVISOR(root, ES_CHILDREN({.id = "door", ES_START(hasty, .name = "door")}));
ES_APPLICATION(shop, .supervisor = &root,
               .env = "#{door => #{certificate_file => \"server.pem\", key_file => \"server.key\"}}");

static es_pid server;

/* Another client stalls in its handshake meanwhile. */
static es_tls *connected(const char *text)
{
    es_tls *tls = NULL;
    const es_pid listener = es_start(&lines, es_self());
    const int64_t context = es_tls_client_context(&(es_tls_options){.verify = ES_TLS_VERIFY_NONE});
    dial(listener);
    EXPECT_INT(es_tls_connect(dial(listener), NULL, context, soon(), &tls), ES_OK);
    server = next_server();
    EXPECT(es_tls_write(tls, text, strlen(text), soon()) > 0);
    return tls;
}

/* Reads `size` bytes, and returns the result of one more read. */
static int64_t end_after(es_tls *tls, size_t size)
{
    char *bytes = es_alloc(size);
    EXPECT_INT(es_tls_read_exactly(tls, bytes, size, soon()), (int64_t)size);
    return es_tls_read(tls, bytes, 1, soon());
}

REAL_STORY(packets_of_any_size_come_back_and_both_sides_announce_the_end, 1, "")
{
    enum { SIZE = 200000 };
    char *sent = es_alloc(SIZE + 1), *back = es_alloc(SIZE + 1);
    for (int i = 1; i <= SIZE; i++)
        sent[i - 1] = (char)(i % (i < SIZE / 2 ? 7 : SIZE) ? 'a' + i % 26 : '\n');
    es_tls *tls = connected(sent);
    EXPECT(es_tls_read_exactly(tls, back, SIZE, soon()) == SIZE && strcmp(sent, back) == 0);
    EXPECT_INT(es_tls_close(&tls, soon()), ES_OK);
    EXPECT_EQUAL(end_reason(server), es_am_normal);
}

REAL_STORY(held_output_is_encrypted_and_sent_when_the_node_is_idle_and_after_a_kill, 1, "")
{
    char text[8] = "";
    es_tls *tls = connected("a\n");
    EXPECT_INT(es_tls_read_exactly(tls, text, 2, soon()), 2);
    for (int is_killed = 0; is_killed < 2; is_killed++) {
        EXPECT_INT(es_try_ask(server, "b", patience_ms(), 1), ES_OK);
        EXPECT_INT(es_try_ask(server, "c", patience_ms(), 1), ES_OK);
        EXPECT_INT(packets_of(server), 1);
        if (is_killed)
            es_send_exit(server, es_am_kill);
        EXPECT_INT(es_tls_read_exactly(tls, text, 6, soon()), 6);
        EXPECT_TEXT(text, "<b><c>");
    }
}

REAL_STORY(held_output_is_encrypted_and_sent_before_a_callback_waits, 1, "")
{
    char text[4] = "";
    es_tls *tls = connected("a\n");
    EXPECT_INT(es_tls_read_exactly(tls, text, 2, soon()), 2);
    EXPECT_INT(es_suspend(server), ES_OK);
    es_send(server, "bc");
    es_send(server, door);
    EXPECT_INT(es_resume(server), ES_OK);
    EXPECT_INT(es_tls_read_exactly(tls, text, 2, soon()), 2);
    EXPECT_TEXT(text, "bc");
    es_send_exit(server, es_am_kill);
}

REAL_STORY(a_read_does_not_touch_the_rest_of_a_large_buffer, 1, "")
{
    char *buffer = mmap(NULL, BIG, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    EXPECT_INT(mprotect(buffer, 64 << 10, PROT_READ | PROT_WRITE), 0);
    EXPECT_INT(es_tls_read(connected("a\n"), buffer, BIG, soon()), 2);
    EXPECT_INT(munmap(buffer, BIG), 0);
}

static _Atomic int hang_up_count;

static void count_hang_ups(int level, const char *line, size_t length)
{
    (void)level;
    if (memmem(line, length, "hung up", strlen("hung up")))
        hang_up_count++;
}

REAL_STORY(a_health_check_is_not_logged, 1, "")
{
    esi_log_set_sink(count_hang_ups);
    const int fd = dial(es_start(&lines, 0));
    es_shutdown(fd, SHUT_WR);
    EXPECT_INT(rest_of(fd), 0);
    while (esi_listeners_connections() > 0)
        es_sleep(1);
    EXPECT_INT(hang_up_count, 0);
    esi_log_set_sink(NULL);
}

REAL_STORY(a_client_that_does_not_read_holds_up_no_server, 1, "")
{
    es_tls *tls = connected("last\n");
    wait_for_end(server);
    EXPECT_INT(end_after(tls, 7L * BIG), 0);
    connected("big\nbig\n");
    EXPECT_INT(es_try_ask(server, flood, PATIENCE_MS, (int)ES_EFULL), ES_OK);
}

REAL_STORY(neither_side_takes_a_cut_stream_for_a_whole_one, 1, "")
{
    EXPECT_INT(end_after(connected("a\ncrash\n"), 2), ES_ETRUNCATED);
    es_shutdown(es_tls_fd(connected("half a line")), SHUT_WR);
    EXPECT_EQUAL(end_reason(server), ES_TUPLE(es_am_shutdown, closed));
}

REAL_STORY(the_setting_names_the_files_and_a_handshake_has_a_time_limit, 1, "")
{
    EXPECT(es_pid_is_none(es_start(&hasty, 0)) && strstr(es_last_detail(), "missing.pem"));
    EXPECT_INT(es_application_start("shop", ES_START_TEMPORARY, PATIENCE_MS, NULL), ES_OK);
    EXPECT_INT(rest_of(dial(es_whereis(door))), 0);
    EXPECT_INT(es_application_stop("shop", PATIENCE_MS), ES_OK);
}

/* ---- behind a proxy, with a certificate that changes ---- */

ES_LISTENER(renewed, .server = &line_server, LOOPBACK, .handshake_ms = ES_INFINITY, .proxy_protocol = true,
            ES_LISTENER_TLS(.certificate_file = "live.pem", .key_file = "live.key"));

static void install(const char *certificate, const char *key)
{
    unlink("live.pem");
    unlink("live.key");
    EXPECT_INT(link(certificate, "live.pem"), 0);
    EXPECT_INT(link(key, "live.key"), 0);
}

static void expect_answer(es_tls *tls)
{
    static const char expected[] = "192.0.2.1:1 192.0.2.2:2 who\nwith tls\n";
    char answer[sizeof expected] = "";
    es_tls_write(tls, "who\ntls\n", 8, soon());
    es_tls_read_exactly(tls, answer, sizeof answer - 1, soon());
    EXPECT_TEXT(answer, expected);
}

/* With a `host`, the certificate must be for it. */
static es_tls *visit(int fd, const char *host)
{
    const es_tls_options checking = {.ca_file = "ca.pem"}, trusting = {.verify = ES_TLS_VERIFY_NONE};
    const int64_t context = es_tls_client_context(host ? &checking : &trusting);
    es_tls *tls = NULL;
    say(fd, "PROXY TCP4 192.0.2.1 192.0.2.2 1 2\r\n");
    if (!EXPECT_INT(es_tls_connect(fd, host, context, soon(), &tls), ES_OK))
        es_exit(es_am_badarg);
    es_tls_context_close(context);
    expect_answer(tls);
    return tls;
}

static void visit_until_told(void)
{
    do {
        es_tls *tls = visit(dial(es_whereis(door)), NULL);
        EXPECT_INT(es_tls_close(&tls, soon()), ES_OK);
    } while (has_no_message());
}

REAL_STORY(a_certificate_is_renewed_under_load_and_no_connection_fails, 1, "")
{
    enum { VISITORS = 4 };
    es_pid visitors[VISITORS];
    install("server.pem", "server.key");
    const es_pid listener = es_start(&renewed, 0);
    EXPECT_INT(es_register(door, listener), ES_OK);
    const int before_handshake = dial(listener);
    es_tls *old = visit(dial(listener), "localhost");
    for (int i = 0; i < VISITORS; i++)
        visitors[i] = es_spawn_link(visit_until_told);
    for (long n = 4 + rounds(200); n > 0; n--) {
        install(n % 2 ? "elsewhere.pem" : "server.pem", n % 2 ? "elsewhere.key" : "server.key");
        EXPECT_INT(es_listener_reload(listener), ES_OK);
        es_tls *tls = visit(dial(listener), n % 2 ? "elsewhere.example" : "localhost");
        EXPECT_INT(es_tls_close(&tls, soon()), ES_OK);
    }
    for (int i = 0; i < VISITORS; i++) {
        es_send(visitors[i], ping);
        wait_for_end(visitors[i]);
    }
    expect_answer(old);
    visit(before_handshake, "elsewhere.example");
}

REAL_STORY(a_reload_with_a_wrong_key_names_it_and_keeps_the_old_certificate, 1, "")
{
    install("server.pem", "server.key");
    const es_pid listener = es_start(&renewed, 0);
    install("elsewhere.pem", "server.key");
    EXPECT_INT(es_listener_reload(listener), ES_EOS);
    EXPECT(strstr(es_last_detail(), "live.key") != NULL);
    visit(dial(listener), "localhost");
}

/* ---- without a command ---- */

static _Atomic int renewal_count, rejection_count;

static void count_renewals(int level, const char *line, size_t length)
{
    (void)level;
    if (memmem(line, length, "changed TLS files", strlen("changed TLS files")))
        renewal_count++;
    if (memmem(line, length, "keeps its old certificate", strlen("keeps its old certificate")))
        rejection_count++;
}

static void await_count(const _Atomic int *count)
{
    const int64_t deadline_ns = es_deadline_in_ms(PATIENCE_MS);
    while (*count == 0 && es_now_ns() < deadline_ns)
        es_sleep(10);
    EXPECT_INT(*count, 1);
}

REAL_STORY(a_listener_takes_renewed_files_by_itself, 1, "")
{
    renewal_count = 0;
    install("server.pem", "server.key");
    const es_pid listener = es_start(&renewed, 0);
    es_tls *old = visit(dial(listener), "localhost");
    esi_log_set_sink(count_renewals);
    install("elsewhere.pem", "elsewhere.key");
    await_count(&renewal_count);
    esi_log_set_sink(NULL);
    visit(dial(listener), "elsewhere.example");
    expect_answer(old);
}

/* The test polls in place of a listener, so that no time passes. */
static struct esi_listener_socket *polled_open(void)
{
    struct esi_listener_socket *socket = es_alloc(sizeof *socket);
    install("server.pem", "server.key");
    EXPECT_INT(esi_listener_socket_open(&renewed, socket), ES_OK);
    return socket;
}

static int poll_files(struct esi_listener_socket *socket, int times)
{
    int read_count = 0;
    for (int i = 0; i < times; i++)
        read_count += esi_listener_socket_poll_files(&renewed, socket);
    return read_count;
}

REAL_STORY(files_are_read_once_after_they_have_stopped_changing, 1, "")
{
    struct esi_listener_socket *socket = polled_open();
    EXPECT_INT(poll_files(socket, 3), 0);
    install("client.pem", "client.key");
    EXPECT_INT(poll_files(socket, 1), 0);
    install("elsewhere.pem", "elsewhere.key");
    EXPECT_INT(poll_files(socket, 1), 0);
    EXPECT_INT(poll_files(socket, 1), 1);
    EXPECT_INT(poll_files(socket, 3), 0);
}

REAL_STORY(half_a_pair_is_logged_once_and_the_whole_pair_is_then_taken, 1, "")
{
    struct esi_listener_socket *socket = polled_open();
    rejection_count = 0;
    esi_log_set_sink(count_renewals);
    install("elsewhere.pem", "server.key");
    EXPECT_INT(poll_files(socket, 4), 0);
    await_count(&rejection_count);
    install("elsewhere.pem", "elsewhere.key");
    EXPECT_INT(poll_files(socket, 2), 1);
    esi_log_set_sink(NULL);
}

REAL_STORY(a_poll_does_not_wait_for_a_key_from_a_pipe, 1, "")
{
    struct esi_listener_socket *socket = polled_open();
    EXPECT_INT(unlink("live.key"), 0);
    EXPECT_INT(mkfifo("live.key", 0600), 0);
    EXPECT_INT(poll_files(socket, 2), 0);
}

static int enter_folder(void **state)
{
    return make_certificates(state) || chdir(folder);
}

int main(void)
{
    return run_all_tests(enter_folder, remove_certificates);
}
