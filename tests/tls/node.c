/* node.c - proves what a node with encrypted connections checks: its own files, and the certificates of the
 * nodes that call it or that it calls. The other node is a process of the test. */
#include <engset.h>
#include <engset/tls.h>
#include <fcntl.h>
#include <pthread.h>
#include "../cluster/peer.h"
#include "bounds.h"
#include "certificates.h"
#include "cluster/conn/connection_table.h"
#include "cluster/conn/setup.h"
#include "cluster/conn/writer.h"
#include "cluster/node/identity.h"
#define folder dump_folder /* certificates.h has a folder too */
#include "last_run.h"
#undef folder

/* ---- the log ---- */

static pthread_mutex_t log_lock = PTHREAD_MUTEX_INITIALIZER;
static char log_text[16384];

static void keep_line(int level, const char *line, size_t length)
{
    (void)level;
    pthread_mutex_lock(&log_lock);
    const size_t used = strlen(log_text);
    (void)snprintf(log_text + used, sizeof log_text - used, "%.*s", (int)length, line);
    pthread_mutex_unlock(&log_lock);
}

/* Has the log had `text` since the last call? It waits for the text until `time_ms` is over. */
static bool is_logged_within(const char *text, int64_t time_ms)
{
    for (const int64_t deadline_ns = in_ms(time_ms);; es_sleep(1)) {
        pthread_mutex_lock(&log_lock);
        const bool is_there = strstr(log_text, text), is_over = is_there || es_now_ns() >= deadline_ns;
        if (is_over)
            log_text[0] = '\0';
        pthread_mutex_unlock(&log_lock);
        if (is_over)
            return is_there;
    }
}

static bool is_logged(const char *text)
{
    return is_logged_within(text, STORY_PATIENCE_MS);
}

/* ---- the node's own files ---- */

/* The paths are valid as those of in_folder(). */
static es_tls_options files_of(const char *identity)
{
    char certificate[32], key[32];
    (void)snprintf(certificate, sizeof certificate, "%s.pem", identity);
    (void)snprintf(key, sizeof key, "%s.key", identity);
    return (es_tls_options){.ca_file = in_folder("ca.pem"),
                            .certificate_file = in_folder(certificate),
                            .key_file = in_folder(key)};
}

static es_err join_with(es_tls_options tls)
{
    esi_log_set_sink(keep_line);
    (void)is_logged_within("", 0);
    return es_tls_node_join("node@127.0.0.1", &(es_join_options){.cookie = "secret"}, &tls);
}

static void leave(void)
{
    EXPECT(es_node_leave(STORY_PATIENCE_MS) == ES_OK);
}

static bool is_refused(es_tls_options tls, es_err error, const char *text)
{
    return join_with(tls) == error && strstr(es_last_detail(), text);
}

/* Calls the node as `name`, with the certificate of `identity`, and returns the connection; NULL: it is not
 * admitted. */
static es_tls *connect_as(const char *name, const char *identity, const char *node_host)
{
    struct esi_handshake h = {.local_name = name,
                              .cookie = "secret",
                              .local_flags = ESI_NODE_OURS,
                              .local_creation = 77,
                              .wanted = "node@127.0.0.1"};
    const es_tls_options options =
        identity ? files_of(identity) : (es_tls_options){.ca_file = in_folder("ca.pem")};
    const int64_t context = es_tls_client_context(&options), deadline_ns = in_ms(STORY_PATIENCE_MS);
    uint8_t head[4], message[ESI_HANDSHAKE_MAX];
    es_tls *tls;
    if (!EXPECT(es_tls_connect((int)call_node(), node_host, context, deadline_ns, &tls) == ES_OK))
        return NULL;
    esi_handshake_begin(&h);
    while (h.state < ESI_HANDSHAKE_DONE) {
        if (h.out_size) { /* its length has 4 bytes here */
            (void)es_tls_write(tls, "\0\0", 2, deadline_ns);
            (void)es_tls_write(tls, h.out, h.out_size, deadline_ns);
        }
        if (es_tls_read_exactly(tls, head, 4, deadline_ns) != 4 ||
            es_tls_read_exactly(tls, message, head[3], deadline_ns) != head[3])
            break;
        esi_handshake_take(&h, message, head[3]);
    }
    if (h.state == ESI_HANDSHAKE_DONE)
        return tls;
    (void)es_tls_close(&tls, 0);
    return NULL;
}

static bool is_admitted(const char *name, const char *identity, const char *node_host)
{
    es_tls *tls = connect_as(name, identity, node_host);
    if (!tls)
        return false;
    (void)es_tls_close(&tls, 0);
    return true;
}

/* ---- the process that encrypts ---- */

ES_ATOM(peer_name, "peer@127.0.0.1");

REAL_STORY(a_full_queue_does_not_crash_a_connection_during_its_handshake, 1, "DST-16")
{
    const es_tls_options options = files_of("server");
    const int64_t deadline_ns = in_ms(STORY_PATIENCE_MS);
    es_address address;
    uint32_t creation;
    es_tls *tls;
    uint8_t length[4];
    EXPECT(join_with(options) == ES_OK);
    EXPECT(es_address_parse("127.0.0.1:0", &address) == ES_OK);
    const int listener = (int)es_listen(&address, NULL);
    EXPECT(es_local_address(listener, &address) == ES_OK);
    EXPECT(esi_epmd_register("peer", esi_address_port(&address), false, &creation, deadline_ns) >= 0);
    const es_pid conn = esi_connection_to(peer_name);
    for (int i = 0; i < 2 * ESI_WRITER_CAPACITY; i++)
        esi_writer_send(conn, hello, ES_T(i));
    const int fd = (int)es_accept(listener, NULL, deadline_ns);
    if (EXPECT(es_tls_accept(fd, es_tls_server_context(&options), deadline_ns, &tls) == ES_OK))
        EXPECT_COMPARE(es_tls_read_exactly(tls, length, sizeof length, deadline_ns), ==, sizeof length);
}

/* Returns true if each child of `parent` has been waiting for a while. */
static bool children_sleep(es_pid parent)
{
    enum { PROCESSES_MAX = 100 };
    es_pid pids[PROCESSES_MAX];
    const int64_t count = es_processes(pids, PROCESSES_MAX);
    for (int64_t i = 0; i < count && i < PROCESSES_MAX; i++) {
        es_info before, after;
        if (!es_process_info(pids[i], &before) || !es_pid_equal(before.parent, parent))
            continue;
        es_sleep(100);
        if (!es_process_info(pids[i], &after))
            continue;
        if (after.state != ES_STATE_WAITING || after.reductions != before.reductions)
            return false;
    }
    return true;
}

REAL_STORY(a_reconnect_replaces_a_blocked_connection_and_leaves_no_busy_loop, 1, "DST-10")
{
    enum { BYTES = 32 << 20 }; /* more than the socket buffers hold */
    EXPECT(join_with(files_of("server")) == ES_OK);
    es_tls *frozen = connect_as("peer@127.0.0.1", "server", "localhost");
    EXPECT(es_monitor_node(peer_name, true) == ES_OK);
    const es_pid conn = esi_conn_table_find(peer_name);
    const es_bin payload = es_bytes(es_alloc(BYTES), BYTES);
    EXPECT(esi_writer_send(conn, hello, ES_T(payload)) == ES_OK);
    REPEAT_UNTIL(esi_conn_table_urgent(peer_name).out_bytes > 0, es_sleep(1));
    for (int i = 0; i < 3;
         i++) { /* a tick wakes the process that encrypts, which fills the rest of its socket */
        EXPECT_COMPARE(es_tls_write(frozen, "\0\0\0\0", 4, ES_INFINITY), ==, 4);
        REPEAT_UNTIL(children_sleep(conn), es_yield());
    }
    EXPECT(connect_as("peer@127.0.0.1", "server", "localhost") != NULL);
    EXPECT(got(ES_TUPLE(es_am_nodedown, peer_name)));
    REPEAT_UNTIL(children_sleep(conn), es_yield());
}

/* ---- keys and certificates ---- */

static void crash_the_node(void)
{
    es_tls_options tls = files_of("server");
    tls.key_password = "b5a69788796a5b4c";
    if (es_tls_node_join("node@127.0.0.1", &(es_join_options){.cookie = "secret"}, &tls) == ES_OK &&
        is_admitted("a@127.0.0.1", "server", "localhost"))
        es_send(es_self(), ES_TUPLE(es_self(), (es_term){0x1230})); /* no term */
}

CASE(a_dump_has_no_private_key, 1, "")
{
    char line[80];
    end_by(crash_the_node);
    assert_node_ended_by(SIGSEGV, "rule: rule 2");
    assert_false(strstr(outcome.dump, "b5a69788") || strstr(outcome.said, "b5a69788"));
    FILE *key = fopen(in_folder("server.key"), "r");
    while (fscanf(key, "%20s", line) == 1)
        assert_false(strlen(line) == 20 && (strstr(outcome.dump, line) || strstr(outcome.said, line)));
    assert_int_equal(fclose(key), 0);
}

REAL_STORY(a_file_that_cannot_be_used_ends_the_join, 1, "")
{
    es_tls_options tls = files_of("server");
    EXPECT(is_refused(files_of("missing"), ES_EOS, "missing.pem: No such file"));
    tls.key_file = in_folder("client.key");
    EXPECT(is_refused(tls, ES_EOS, "belongs to another certificate"));
    tls = files_of("server");
    tls.ca_file = in_folder("missing_ca.pem");
    EXPECT(is_refused(tls, ES_EOS, "missing_ca.pem"));
    EXPECT(is_refused(files_of("locked"), ES_EOS, "give its key_password"));
    EXPECT(es_is(es_from_atom(es_node_name()), es_am_nonode_nohost));
}

static void encrypts_or_leaves(void)
{
    EXPECT(is_refused((es_tls_options){0}, ES_EINVAL, ".ca_file are needed"));
    EXPECT(es_is(es_from_atom(es_node_name()), es_am_nonode_nohost));
    EXPECT(es_node_join("given@127.0.0.1", NULL) == ES_OK);
    EXPECT(is_refused(files_of("missing"), ES_EOS, "missing.pem"));
    EXPECT(es_is(es_from_atom(es_node_name()), es_am_nonode_nohost));
    EXPECT(es_node_join("given@127.0.0.1", NULL) == ES_OK);
    EXPECT(join_with(files_of("server")) == ES_OK && esi_self()->encrypt);
    EXPECT(strcmp(es_atom_text(es_node_name()), "environment@127.0.0.1") == 0);
    leave();
}

CASE(a_node_that_has_joined_by_its_environment_encrypts_or_leaves, 1, "")
{
    const int fd = open(in_folder(".erlang.cookie"), O_WRONLY | O_CREAT, 0400);
    assert_int_equal(write(fd, "secret", 6), 6);
    assert_int_equal(close(fd) + setenv("HOME", in_folder(""), 1), 0);
    assert_int_equal(setenv("ENGSET_NODE", "environment@127.0.0.1", 1), 0);
    play_real(encrypts_or_leaves);
    assert_int_equal(unsetenv("ENGSET_NODE") + unlink(in_folder(".erlang.cookie")), 0);
}

REAL_STORY(a_key_that_others_can_read_is_refused_for_a_node_and_logged_for_a_context, 1, "")
{
    const es_tls_options tls = files_of("server");
    EXPECT(chmod(tls.key_file, 0644) == 0);
    EXPECT(is_refused(tls, ES_EAUTH, "server.key: chmod 400"));
    EXPECT(es_tls_server_context(&tls) > 0 && is_logged("others can read the key"));
    EXPECT(chmod(tls.key_file, 0600) == 0);
    EXPECT(es_tls_server_context(&tls) > 0 && !is_logged_within("others can read", 0));
}

/* Makes the files NAME.pem and NAME.key, and the authority NAME_ca.pem. */
static void make_files(const char *name, long days, long authority_days)
{
    char file[32];
    struct authority ca = certify("CA", NULL, -1, authority_days, NULL);
    struct authority node = certify(name, "IP:127.0.0.1", -1, days, &ca);
    (void)snprintf(file, sizeof file, "%s_ca", name);
    write_pem(file, &ca, NULL);
    write_pem(name, &node, NULL);
    forget_authority(&ca);
    forget_authority(&node);
}

static es_tls_options files_with_authority(const char *name)
{
    char file[32];
    es_tls_options tls = files_of(name);
    (void)snprintf(file, sizeof file, "%s_ca.pem", name);
    tls.ca_file = in_folder(file);
    return tls;
}

static bool joins_and_logs(es_tls_options tls, const char *text)
{
    const bool is_so = join_with(tls) == ES_OK && is_logged(text);
    leave();
    return is_so;
}

REAL_STORY(the_log_warns_30_days_before_a_certificate_expires, 1, "")
{
    EXPECT(joins_and_logs(files_with_authority("soon"), "soon.pem: the certificate expires at 2"));
    EXPECT(joins_and_logs(files_with_authority("old"), "old_ca.pem: the certificate expires at 2"));
    EXPECT(join_with(files_with_authority("later")) == ES_OK && !is_logged_within("tls:", 0));
    EXPECT(rename(in_folder("old_ca.pem"), in_folder("later_ca.pem")) == 0 &&
           rename(in_folder("old.pem"), in_folder("later.pem")) == 0);
    esi_self()->encrypt->check_files(); /* as each day */
    EXPECT(is_logged("later.key: it belongs to another certificate"));
    EXPECT(rename(in_folder("old.key"), in_folder("later.key")) == 0);
    esi_self()->encrypt->check_files();
    EXPECT(is_logged("later_ca.pem: the certificate expires at 2"));
    leave();
}

REAL_STORY(the_log_warns_of_a_certificate_that_others_will_refuse_and_of_unused_options, 1, "")
{
    EXPECT(joins_and_logs(files_of("expired"), "expired.pem: the certificate expired at"));
    EXPECT(joins_and_logs(files_of("early"), "early.pem: the certificate is not valid before"));
    EXPECT(joins_and_logs(files_of("elsewhere"), "www.elsewhere.example, and not for 127.0.0.1"));
    es_tls_options tls = files_of("server");
    tls.alpn = "h2";
    EXPECT(joins_and_logs(tls, ".alpn and .verify have no effect"));
}

/* ---- other nodes ---- */

/* The node looks up none of these hosts: it only compares them. */
REAL_STORY(a_caller_needs_a_certificate_for_the_host_in_its_name, 1, "")
{
    static const struct {
        const char *name, *identity;
        bool is_admitted;
    } callers[] = {
        {"a@127.0.0.1", "server", true},        {"b@localhost", "server", true},
        {"c@www.example.org", "server", true},  {"d@elsewhere.example.", "elsewhere", true},
        {"e@127.0.0.2", "server", false},       {"f@.example.org", "server", false},
        {"g@a.b.example.org", "server", false}, {"h@localhost", "client", false},
        {"i@localhost", "expired", false},      {"j@localhost", "stranger", false},
        {"k@localhost", NULL, false},           {"l@127.0.0.1", "elsewhere", false},
    };
    EXPECT(join_with(files_of("server")) == ES_OK);
    for (size_t i = 0; i < sizeof callers / sizeof *callers; i++)
        story_expect(is_admitted(callers[i].name, callers[i].identity, "127.0.0.1") == callers[i].is_admitted,
                     callers[i].name, __FILE__, __LINE__);
    EXPECT(
        is_logged("rejected the connection from l@127.0.0.1: wrong host: the certificate is for elsewhere."));
    leave();
}

/* Replaces the file `to` by the files `first` and `second`, which may be "". */
static void concatenate(const char *first, const char *second, const char *to)
{
    char command[256];
    (void)snprintf(command, sizeof command, "cd %s && umask 077 && cat %s %s >draft && mv draft %s", folder,
                   first, second, to);
    EXPECT_COMPARE(system(command), ==, 0);
}

/* The node calls itself, so it is both the client and the server. */
static bool accepts_its_own_files(void)
{
    return esi_connection_open_urgent(es_node_name(), STORY_PATIENCE_MS) >= 0;
}

REAL_STORY(the_authority_and_the_certificate_are_replaced_without_a_restart, 1, "")
{
    make_files("next", 99, 99);
    concatenate("ca.pem", "", "live_ca.pem");
    concatenate("server.pem", "", "live.pem");
    concatenate("server.key", "", "live.key");
    EXPECT(join_with(files_with_authority("live")) == ES_OK);
    EXPECT(connect_as("peer@127.0.0.1", "server", "127.0.0.1") != NULL);
    EXPECT(!is_admitted("a@127.0.0.1", "next", "127.0.0.1"));
    concatenate("ca.pem", "next_ca.pem", "live_ca.pem");
    EXPECT(is_admitted("b@127.0.0.1", "next", "127.0.0.1"));
    EXPECT(is_admitted("c@127.0.0.1", "server", "127.0.0.1"));
    concatenate("next_ca.pem", "", "live_ca.pem");
    EXPECT(!accepts_its_own_files());
    concatenate("next.pem", "", "live.pem");
    concatenate("next.key", "", "live.key");
    EXPECT(accepts_its_own_files());
    EXPECT(esi_conn_table_is_up(peer_name));
    leave();
}

REAL_STORY(a_health_check_is_not_logged, 1, "")
{
    EXPECT(join_with(files_of("server")) == ES_OK);
    const int fd = (int)call_node();
    es_shutdown(fd, SHUT_WR);
    EXPECT(is_closed_within(fd, STORY_PATIENCE_MS));
    leave();
    EXPECT(!is_logged_within("rejected", 0));
}

/* The node calls itself. */
REAL_STORY(an_urgent_connection_is_encrypted_as_any_other, 1, "")
{
    static const char frame[] = "\203h\2w\4echow\5hello"; /* {echo, hello} */
    EXPECT(es_register(echo, es_self()) == ES_OK);
    EXPECT(join_with(files_of("server")) == ES_OK);
    write_frame(esi_connection_open_urgent(es_node_name(), STORY_PATIENCE_MS), frame, sizeof frame - 1);
    EXPECT(got(ES_T(hello)));
    leave();
    EXPECT(join_with(files_of("expired")) == ES_OK);
    EXPECT(esi_connection_open_urgent(es_node_name(), STORY_PATIENCE_MS) < 0);
    leave();
}

REAL_STORY(a_called_node_needs_a_certificate_for_the_host_in_its_name, 1, "")
{
    es_address address;
    es_tls *tls;
    EXPECT(es_address_parse("127.0.0.1:0", &address) == ES_OK);
    const int listener = (int)es_listen(&address, NULL);
    EXPECT(es_local_address(listener, &address) == ES_OK);
    const es_tls_options own = files_of("server"), other = files_of("elsewhere");
    const es_join_options options = {.cookie = "secret", .peer_port = esi_address_port(&address)};
    esi_log_set_sink(keep_line);
    EXPECT(es_tls_node_join("node@127.0.0.1", &options, &own) == ES_OK);
    es_send(pid_there(), hello);
    const int fd = (int)es_accept(listener, NULL, in_ms(STORY_PATIENCE_MS));
    EXPECT(es_tls_accept(fd, es_tls_server_context(&other), in_ms(STORY_PATIENCE_MS), &tls) != ES_OK);
    EXPECT(is_logged("wrong host: the certificate is for elsewhere.example"));
    leave();
}

REAL_STORY(a_node_uses_its_key_password_also_after_a_second_join_has_failed, 1, "")
{
    es_tls_options tls = files_of("locked");
    tls.key_password = "sesame";
    EXPECT(join_with(tls) == ES_OK && is_admitted("a@127.0.0.1", "server", "localhost"));
    EXPECT(join_with(files_of("missing")) == ES_EEXIST && is_admitted("b@127.0.0.1", "server", "localhost"));
    leave();
}

static void encrypts(es_term unused)
{
    int fd = -1;
    es_term certificate;
    (void)unused;
    es_receive
        es_case(&fd) {
        }
    (void)esi_self()->encrypt->encrypt(fd, "localhost", ES_INFINITY, &certificate);
}

/* The node ends the process of the oldest caller so, when there are too many. */
REAL_STORY(the_state_of_tls_ends_with_the_process_that_waits_for_it, 1, "")
{
    int ends[2];
    EXPECT(join_with(files_of("server")) == ES_OK && es_stream_pair(ends) == ES_OK);
    const es_pid pid = es_spawn(encrypts, hello);
    EXPECT(es_fd_give(ends[0], pid) == ES_OK && es_send(pid, ends[0]) == ES_OK);
    EXPECT(es_read(ends[1], &(char){0}, 1, in_ms(STORY_PATIENCE_MS)) == 1); /* the handshake has begun */
    es_send_exit(pid, es_am_kill);
    EXPECT(is_closed_within(ends[1], STORY_PATIENCE_MS));
    leave();
}

static int make_folders(void **state)
{
    if (make_certificates(state) != 0)
        return -1;
    make_files("soon", 29, 99);
    make_files("old", 99, 29);
    make_files("later", 31, 31);
    return make_folder(state);
}

static int remove_folders(void **state)
{
    return remove_folder(state) || remove_certificates(state);
}

int main(void)
{
    be_quiet();
    choose_mapper_port();
    return run_all_tests(make_folders, remove_folders);
}
