/* exchange/tests/restart.c - what the exchange knows after a restart, and what it asks the telephones for.
 *
 * The telephones are sockets that receive the exchange's messages, and parcels that the test gives to the
 * exchange. */
#include <arpa/inet.h>
#include <netinet/in.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>
#include "bugs.h"
#include "exchange.h"
#include "mapper_port.h"
#include "passwords.h"
#include "registrar.h"
#include "saved.h"
#include "site.h"
#include "store.h"
#include "story.h"

ES_ATOMS(port, quiet, folder, directory, old_calls, find, node, neighbours, crash, declare, keeper, fetch);
ES_ATOM(registrar_, "registrar");
ES_ATOM(new_node, "exchange@10.0.0.2");
ES_ATOM(front_, "front");
ES_ATOM(named_exchange, "exchange");
ES_ATOM(log_, "log");

static char office[] = "/tmp/exchange-restart-XXXXXX";

static const char *path_of(const char *name)
{
    static char path[64];
    snprintf(path, sizeof path, "%s/%s", office, name);
    return path;
}

static void open_exchange_in(const char *in_folder, const char *journal)
{
    EXPECT(es_application_set_env("exchange", port, 0) == ES_OK);
    EXPECT(es_application_set_env("exchange", quiet, true) == ES_OK);
    EXPECT(es_application_set_env("exchange", log_, journal) == ES_OK);
    EXPECT(es_application_set_env("exchange", folder, in_folder) == ES_OK);
    EXPECT(es_application_start("exchange", ES_START_TEMPORARY, ES_INFINITY, NULL) == ES_OK);
}

static void open_exchange(void)
{
    open_exchange_in(office, path_of("journal"));
}

static void close_exchange(void)
{
    EXPECT(es_application_stop("exchange", ES_INFINITY) == ES_OK);
}

/* ------------------------------------------------------------ telephones */

struct phone {
    int fd;
    struct sip_address address;
    char heard[4000];
    uint64_t hashes[32]; /* of the messages that it has received */
    size_t count;
};

static struct phone new_phone(void)
{
    struct phone p = {0};
    es_address local;
    struct sockaddr_in in = {0};
    EXPECT(es_address_parse("127.0.0.1:0", &local) == ES_OK);
    p.fd = (int)es_udp_open(&local);
    EXPECT(p.fd >= 0 && es_udp_local(p.fd, &local) == ES_OK);
    memcpy(&in, &local.storage, sizeof in);
    p.address = (struct sip_address){0x7f000001, ntohs(in.sin_port)};
    return p;
}

/* Notes the last message. Has it come before? The exchange repeats a message when no answer comes in 500 ms,
 * and the test may wait that long for a core. */
static bool is_repeated(struct phone *p)
{
    uint64_t hash = 0;
    for (const char *at = p->heard; *at; at++)
        hash = (hash ^ (uint8_t)*at) * UINT64_C(1099511628211);
    for (size_t i = 0; i < p->count; i++)
        if (p->hashes[i] == hash)
            return true;
    if (EXPECT(p->count < sizeof p->hashes / sizeof *p->hashes))
        p->hashes[p->count++] = hash;
    return false;
}

/* Waits for the next new message. Does it begin with `beginning`? */
static bool hears(struct phone *p, const char *beginning)
{
    es_address from;
    const int64_t deadline_ns = es_now_ns() + STORY_PATIENCE_MS * INT64_C(1000000);
    int64_t length;
    do {
        length = es_recvfrom(p->fd, p->heard, sizeof p->heard - 1, &from, deadline_ns);
        p->heard[length > 0 ? length : 0] = '\0';
    } while (length > 0 && is_repeated(p));
    return strncmp(p->heard, beginning, strlen(beginning)) == 0;
}

/* Sends the text that printf() makes of `format`, with a Via in front of the other headers. */
static void says(const struct phone *p, const char *method, const char *headers)
{
    char text[4000];
    es_address to;
    char at[22];
    snprintf(text, sizeof text,
             "%s sip:bob@127.0.0.1 SIP/2.0\r\nVia: SIP/2.0/UDP "
             "127.0.0.1:%u;branch=z9hG4bK%llx\r\nMax-Forwards: 70\r\n"
             "%sContent-Length: 0\r\n\r\n",
             method, p->address.port, (unsigned long long)es_random(), headers);
    EXPECT(es_address_parse(sip_address_text(exchange->address, at), &to) == ES_OK);
    EXPECT(es_sendto(p->fd, text, strlen(text), &to, ES_INFINITY) > 0);
}

static void registers(const struct phone *p, const char *user, int expires_s, const char *more)
{
    char headers[2000];
    snprintf(headers, sizeof headers,
             "From: <sip:%s@x>;tag=1\r\nTo: <sip:%s@x>\r\nCall-ID: r%u@x\r\nCSeq: 1 REGISTER\r\n"
             "Contact: <sip:%s@127.0.0.1:%u>;expires=%d\r\n%s",
             user, user, p->address.port, user, p->address.port, expires_s, more);
    says(p, "REGISTER", headers);
}

static void calls(const struct phone *p, const char *user, int number, const char *more)
{
    char headers[2000];
    snprintf(headers, sizeof headers,
             "From: <sip:%s@x>;tag=1\r\nTo: <sip:bob@x>\r\nCall-ID: c%u@x\r\nCSeq: %d INVITE\r\n"
             "Contact: <sip:%s@127.0.0.1:%u>\r\n%s",
             user, p->address.port, number, user, p->address.port, more);
    says(p, "INVITE", headers);
}

/* ------------------------------------------------------------ registrations */

REAL_STORY(a_registration_outlives_a_restart, 1, "")
{
    struct bindings found;
    open_exchange();
    struct phone a = new_phone(), b = new_phone();
    registers(&a, "anna", 3600, "");
    EXPECT(hears(&a, "SIP/2.0 200 "));
    registers(&b, "anna", 3600, "");
    EXPECT(hears(&b, "SIP/2.0 200 "));
    registers(&b, "bob", 3600, "");
    EXPECT(hears(&b, "SIP/2.0 200 "));
    registers(&b, "bob", 0, "");
    EXPECT(hears(&b, "SIP/2.0 200 "));
    /* The file holds each registration before the exchange acknowledges it: the power may fail. */
    es_term file;
    es_bin bytes = es_bytes("", 0);
    EXPECT(es_file_read_all(path_of("store"), &file) == ES_OK && es_get_bin(file, &bytes));
    close_exchange();
    EXPECT(es_file_write_all(path_of("store"), bytes) == ES_OK);
    open_exchange();
    exchange_lookup("anna", &found);
    EXPECT(found.count == 2);
    EXPECT(found.all[0].address.port == b.address.port && found.all[1].address.port == a.address.port);
    exchange_lookup("bob", &found);
    EXPECT(found.count == 0);
    registers(&a, "anna", 0, "");
    EXPECT(hears(&a, "SIP/2.0 200 "));
    exchange_lookup("anna", &found);
    EXPECT(found.count == 1 && found.all[0].address.port == b.address.port);
    close_exchange();
}

/* Makes files of this OS process unable to grow, as on a full disk. */
static void fill_disk(bool is_full)
{
    struct rlimit limit;
    es_file_info file;
    EXPECT(getrlimit(RLIMIT_FSIZE, &limit) == 0 && es_file_stat(path_of("store"), &file) == ES_OK);
    limit.rlim_cur = is_full ? (rlim_t)file.size_bytes : limit.rlim_max;
    EXPECT(setrlimit(RLIMIT_FSIZE, &limit) == 0);
}

REAL_STORY(a_full_disk_stops_no_telephone_and_what_was_not_written_is_written_later, 1, "")
{
    struct bindings found;
    remove(path_of("store"));
    open_exchange();
    struct phone a = new_phone(), b = new_phone();
    fill_disk(true);
    registers(&a, "anna", 3600, "");
    EXPECT(hears(&a, "SIP/2.0 200 "));
    fill_disk(false);
    registers(&b, "bob", 3600, "");
    EXPECT(hears(&b, "SIP/2.0 200 "));
    close_exchange();
    open_exchange();
    exchange_lookup("anna", &found);
    EXPECT(found.count == 1);
    close_exchange();
}

/* ------------------------------------------------------------ calls */

/* The number of lines in that file of the folder that hold `text`. */
static int count_lines(const char *name, const char *text)
{
    char line[2000];
    int count = 0;
    FILE *file = fopen(path_of(name), "r");
    while (file && fgets(line, sizeof line, file))
        count += strstr(line, text) != NULL;
    if (file)
        fclose(file);
    return count;
}

/* The value of a header in the last message that `p` received, with its line end. */
static const char *heard(const struct phone *p, const char *name, char out[static 400])
{
    const char *at = strstr(p->heard, name);
    snprintf(out, 400, "%.*s\r\n", at ? (int)strcspn(at, "\r\n") : 0, at ? at : "");
    return out;
}

/* Answers the last message that `p` received. */
static void answers(const struct phone *p, const char *status)
{
    char text[3000], via[400], from[400], to[400], id[400], cseq[400], at[22];
    es_address there;
    heard(p, "To:", to);
    to[strcspn(to, "\r")] = '\0';
    snprintf(text, sizeof text,
             "SIP/2.0 %s\r\n%s%s%s%s\r\n%s%sContact: <sip:p@127.0.0.1:%u>\r\nContent-Length: 0\r\n\r\n",
             status, heard(p, "Via:", via), heard(p, "From:", from), to, strstr(to, ";tag=") ? "" : ";tag=b",
             heard(p, "Call-ID:", id), heard(p, "CSeq:", cseq), p->address.port);
    EXPECT(es_address_parse(sip_address_text(exchange->address, at), &there) == ES_OK);
    EXPECT(es_sendto(p->fd, text, strlen(text), &there, ES_INFINITY) > 0);
}

/* Sends `method` within the call of `a`. The exchange has given that call's To a tag. */
static void says_in_call(const struct phone *a, const char *method, int number, const char *to)
{
    char headers[1000];
    snprintf(
        headers, sizeof headers,
        "From: <sip:anna@x>;tag=1\r\n%sCall-ID: c%u@x\r\nCSeq: %d %s\r\nContact: <sip:anna@127.0.0.1:%u>\r\n",
        to, a->address.port, number, method, a->address.port);
    says(a, method, headers);
}

static void hangs_up(struct phone *a, struct phone *b, int number, const char *to)
{
    says_in_call(a, "BYE", number, to);
    EXPECT(hears(a, "SIP/2.0 200 "));
    EXPECT(hears(b, "BYE sip:p@127.0.0.1"));
    EXPECT(strstr(b->heard, "Call-ID: b.c") && strstr(b->heard, ";tag=b\r\n"));
    answers(b, "200 OK");
}

/* Anna calls bob. `to` gets the To of her requests. */
static void connects(struct phone *a, struct phone *b, char to[static 400])
{
    registers(b, "bob", 3600, "");
    EXPECT(hears(b, "SIP/2.0 200 "));
    calls(a, "anna", 1, "");
    EXPECT(hears(b, "INVITE "));
    answers(b, "200 OK");
    while (hears(a, "SIP/2.0 1"))
        continue;
    EXPECT(strncmp(a->heard, "SIP/2.0 200 ", 12) == 0);
    heard(a, "To:", to);
    says_in_call(a, "ACK", 1, to);
    EXPECT(hears(b, "ACK "));
}

/* As connects(). Returns the content of the disk during the call. */
static es_term store_during_a_call(struct phone *a, struct phone *b, char to[static 400])
{
    es_term store = es_none();
    es_bin bytes = es_bytes("", 0);
    connects(a, b, to);
    while (!memmem(bytes.data, bytes.size, " in 1", 5) || !memmem(bytes.data, bytes.size, " out 1", 6)) {
        es_drop(store);
        es_sleep(1);
        EXPECT(es_file_read_all(path_of("store"), &store) == ES_OK && es_get_bin(store, &bytes));
    }
    return store;
}

/* The exchange restarts with the content that the disk had during the call, as after a crash. */
REAL_STORY(a_call_of_before_a_restart_ends_for_both_when_one_hangs_up, 1, "")
{
    char to[400], wrong[400], rotated[80];
    es_bin bytes;
    snprintf(rotated, sizeof rotated, "%s.1", path_of("calls.log"));
    remove(path_of("store"));
    open_exchange();
    struct phone a = new_phone(), b = new_phone();
    es_term store = store_during_a_call(&a, &b, to);
    hangs_up(&a, &b, 2, to);
    close_exchange();
    EXPECT(count_lines("calls.log", " anna bob ") == 1);
    EXPECT(rename(path_of("calls.log"), rotated) == 0); /* as logrotate does */
    EXPECT(es_get_bin(store, &bytes) && es_file_write_all(path_of("store"), bytes) == ES_OK);
    open_exchange();
    snprintf(wrong, sizeof wrong, "%.*sx\r\n", (int)strcspn(to, "\r"), to);
    says_in_call(&a, "BYE", 3, wrong);
    EXPECT(hears(&a, "SIP/2.0 481 "));
    hangs_up(&a, &b, 4, to);
    says_in_call(&a, "BYE", 5, to); /* the exchange has forgotten the call */
    EXPECT(hears(&a, "SIP/2.0 481 "));
    close_exchange();
    EXPECT(count_lines("calls.log", " anna bob ") == 1);
    remove(rotated);
    EXPECT(es_file_read_all(path_of("store"), &store) == ES_OK && es_get_bin(store, &bytes));
    EXPECT(memmem(bytes.data, bytes.size, "- dialog ", 9) != NULL);
}

static es_info info_of(es_pid pid)
{
    es_info info = {0};
    EXPECT(es_process_info(pid, &info));
    return info;
}

static void kill_and_await(es_pid pid)
{
    es_info info;
    es_send_exit(pid, es_am_kill);
    while (es_process_info(pid, &info))
        es_sleep(1);
}

/* With 50,000 calls up, a copy of their dialogs takes more memory than the calls, and to write them takes a
 * second. */
REAL_STORY(restarted_processes_neither_copy_nor_write_the_dialogs_that_are_up, 1, "")
{
    char to[400];
    es_term after;
    es_bin bytes = {0}, bytes_after = {0};
    remove(path_of("store"));
    open_exchange();
    struct phone a = new_phone(), b = new_phone();
    const int64_t memory_bytes = info_of(es_whereis(old_calls)).memory_bytes;
    EXPECT(es_get_bin(store_during_a_call(&a, &b, to), &bytes));
    kill_and_await(es_whereis(old_calls));
    kill_and_await(es_whereis(directory));
    es_drop(exchange_ask(directory, ES_TUPLE(find, ""))); /* it has the cards of both legs now */
    EXPECT(info_of(es_whereis(old_calls)).memory_bytes < memory_bytes + (int64_t)sizeof(struct leg_card));
    registers(&a, "anna", 3600, ""); /* its line is written behind all others */
    EXPECT(hears(&a, "SIP/2.0 200 "));
    EXPECT(es_file_read_all(path_of("store"), &after) == ES_OK && es_get_bin(after, &bytes_after));
    EXPECT(!memmem((const char *)bytes_after.data + bytes.size, bytes_after.size - bytes.size, "dialog", 6));
    hangs_up(&a, &b, 2, to);
    close_exchange();
}

static int questions;

static es_next counts_questions(void *unused, es_term message)
{
    (void)unused;
    questions += es_is(message, declare);
    return ES_CONTINUE;
}

static void silent_call(void)
{
    es_react(counts_questions, NULL);
}

/* While memory is short, thousands of calls would find none for their answers, and end. */
SIMULATED_STORY(a_restarted_directory_asks_few_calls_at_a_time_and_all_in_the_end, "")
{
    enum { CALLS = 300 };
    es_pid all[CALLS];
    open_exchange_in("", "/dev/null");
    questions = 0;
    for (int i = 0; i < CALLS; i++)
        EXPECT(es_join(exchange_calls, all[i] = es_spawn(silent_call)) == ES_OK);
    kill_and_await(es_whereis(directory));
    es_sleep(50);
    EXPECT(questions > 0 && questions < CALLS / 2);
    es_sleep(1000);
    EXPECT(questions == CALLS);
    for (int i = 0; i < CALLS; i++)
        es_send_exit(all[i], es_am_kill);
    close_exchange();
}

/* The clock is simulated, so the time does not depend on the machine. */
SIMULATED_STORY(both_telephones_of_a_crashed_call_are_released_within_a_second, "")
{
    char to[400];
    es_pid all[3];
    open_exchange_in("", "/dev/null");
    for (int victim = 0; victim < 3; victim++) {
        struct phone a = new_phone(), b = new_phone();
        connects(&a, &b, to);
        es_sleep(1000); /* the caller's ACK has arrived */
        EXPECT(es_members(exchange_calls, all, 1) == 1 && es_members(exchange_legs, all + 1, 2) == 2);
        const int64_t crashed_ms = exchange_now_ms();
        es_send(all[victim], ES_TUPLE(crash, (int)BUG_ABORT));
        EXPECT(hears(&a, "BYE ") && hears(&b, "BYE ") && exchange_now_ms() - crashed_ms < 1000);
        answers(&a, "200 OK");
        answers(&b, "200 OK");
        es_sleep(1000 + leg_times_standard.t4_ms); /* they linger for that time */
        EXPECT(es_members(exchange_legs, NULL, 0) == 0);
        registers(&b, "bob", 0, "");
        EXPECT(hears(&b, "SIP/2.0 200 "));
    }
    close_exchange();
}

/* Its supervisor outside, such as systemd, can start it again only when it has ended. */
SIMULATED_STORY(an_exchange_whose_root_has_ended_does_not_wait_for_its_router, "")
{
    open_exchange_in("", "/dev/null");
    EXPECT(es_terminate_child(named_exchange, front_) == ES_OK);
    kill_and_await(es_whereis(named_exchange));
    es_sleep(1000);
    EXPECT(es_application_unload("exchange") != ES_EEXIST);
}

/* No process knows of the crash, so the telephones talk on. */
REAL_STORY(a_call_that_crashed_while_there_was_no_directory_ends_for_both_when_one_hangs_up, 1, "")
{
    char to[400];
    es_pid call = ES_NO_PID;
    remove(path_of("store"));
    open_exchange();
    struct phone a = new_phone(), b = new_phone();
    es_drop(store_during_a_call(&a, &b, to));
    const es_pid supervisor = info_of(es_whereis(directory)).parent;
    EXPECT(es_suspend(supervisor) == ES_OK && es_members(exchange_calls, &call, 1) == 1);
    kill_and_await(es_whereis(directory));
    kill_and_await(call);
    while (es_members(exchange_legs, NULL, 0) > 0)
        es_sleep(1);
    EXPECT(es_resume(supervisor) == ES_OK);
    hangs_up(&a, &b, 2, to);
    close_exchange();
}

/* Writes a store with two dialogs of one call whose Call-IDs have nothing in common, as after a transfer. */
static void write_transferred_call(const struct phone *a, const struct phone *b, int64_t since_s)
{
    char name[SAVED_NAME_MAX], text[SAVED_TEXT_MAX];
    struct store *store = es_alloc(sizeof *store);
    struct saved_dialog d = {
        .call = "7",
        .since_s = since_s,
        .card = {.self = "<sip:bob@x>;tag=x", .peer = "<sip:anna@x>;tag=1", .target = "sip:p@127.0.0.1"}};
    size_t length;
    for (int i = 0; i < 2; i++) {
        d.card.remote = i == 0 ? a->address : b->address;
        snprintf(d.card.call_id, sizeof d.card.call_id, "c%u@x", d.card.remote.port);
        EXPECT(saved_dialog(&d, name, text));
        EXPECT(store_change(store, es_bytes(name, strlen(name)), es_bytes(text, strlen(text))));
    }
    const char *file = store_write_all(store, &length);
    EXPECT(es_file_write_all(path_of("store"), es_bytes(file, length)) == ES_OK);
}

REAL_STORY(a_transferred_call_outlives_a_restart_unless_it_is_older_than_a_call_may_be, 1, "")
{
    es_term store;
    es_bin bytes = {0};
    struct phone a = new_phone(), b = new_phone();
    write_transferred_call(&a, &b, time(NULL));
    open_exchange();
    says_in_call(&a, "BYE", 2, "To: <sip:bob@x>;tag=x\r\n");
    EXPECT(hears(&a, "SIP/2.0 200 ") && hears(&b, "BYE sip:p@127.0.0.1"));
    close_exchange();
    write_transferred_call(&a, &b, time(NULL) - leg_times_standard.call_max_ms / 1000 - 1);
    open_exchange();
    says_in_call(&a, "BYE", 2, "To: <sip:bob@x>;tag=x\r\n");
    EXPECT(hears(&a, "SIP/2.0 481 "));
    EXPECT(es_file_read_all(path_of("store"), &store) == ES_OK && es_get_bin(store, &bytes));
    EXPECT(!memmem(bytes.data, bytes.size, "dialog", 6));
    close_exchange();
}

REAL_STORY(the_goodbye_of_an_old_call_is_not_repeated_when_it_is_answered, 1, "")
{
    struct phone a = new_phone(), b = new_phone();
    write_transferred_call(&a, &b, time(NULL));
    remove(path_of("journal"));
    open_exchange();
    says_in_call(&a, "BYE", 2, "To: <sip:bob@x>;tag=x\r\n");
    EXPECT(hears(&b, "BYE "));
    answers(&b, "200 OK");
    const int64_t give_up_ns = es_now_ns() + 30 * INT64_C(1000000000); /* the leg gives up after 32 s */
    while (count_lines("journal", " released ") == 0 && es_now_ns() < give_up_ns)
        es_sleep(1);
    EXPECT(count_lines("journal", " released ") == 1);
    close_exchange();
}

/* ------------------------------------------------------------ as a node */

/* The node has a port mapper and a cookie of its own. */
static void open_exchange_as_node(void)
{
    EXPECT(setenv("HOME", office, 1) == 0);
    EXPECT(es_application_set_env("exchange", node, "exchange@127.0.0.1") == ES_OK);
    open_exchange();
}

REAL_STORY(the_neighbours_of_a_node_that_has_joined_start_without_a_file, 1, "")
{
    open_exchange_as_node();
    const es_pid front = info_of(es_whereis(neighbours)).parent;
    EXPECT(chmod(path_of(".erlang.cookie"), 0644) == 0); /* to read it fails, as without descriptors */
    EXPECT(es_terminate_child(front, neighbours) == ES_OK);
    EXPECT(es_restart_child(front, neighbours) == ES_OK);
    close_exchange();
    EXPECT(es_node_leave(STORY_PATIENCE_MS) == ES_OK);
}

/* ------------------------------------------------------------ a new OS process */

/* Machine 0 is the old OS process: the exchange's name is no longer that of its node. Machine 1 is the new one,
 * and comes up late. */
static void hands_over(void *unused)
{
    const es_join_options options = {.cookie = "secret", .insecure_cleartext = true};
    const bool is_new = es_simulated_machine() == 1;
    es_bin users;
    (void)unused;
    es_sleep(is_new ? 10000 : 0);
    if (es_node_join(is_new ? "exchange@10.0.0.2" : "old@10.0.0.1", &options) != ES_OK)
        es_exit(es_am_error);
    open_exchange_in("", "/dev/null");
    if (is_new)
        es_sleep(ES_INFINITY);
    ((struct exchange *)exchange)->node = new_node;
    keeper_keep("user anna", "4000000000 10.0.0.7:5060 sip:anna@10.0.0.7");
    es_sleep(30000);
    if (!es_get_bin(es_call(ES_AT(keeper, new_node), ES_TUPLE(fetch, registrar_), 5000), &users) ||
        !memmem(users.data, users.size, "sip:anna@", strlen("sip:anna@")))
        es_exit(es_am_error);
    close_exchange();
}

CASE(a_change_of_the_old_os_process_waits_until_the_new_one_is_up, 1, "")
{
    assert_int_equal(es_simulate_cluster(2, hands_over, 0, NULL), 0);
}

/* ------------------------------------------------------------ passwords */

/* The Authorization header with which `user` answers the challenge that `p` has received. */
static const char *answer_of(const struct phone *p, const char *user, const char *password,
                             const char *method)
{
    static char header[600];
    char of_password[DIGEST_TEXT_MAX];
    struct digest_answer a = {.algorithm = DIGEST_MD5, .uri = "sip:x"};
    const char *nonce = strstr(p->heard, "nonce=\"");
    snprintf(a.nonce, sizeof a.nonce, "%.*s", nonce ? (int)strcspn(nonce + 7, "\"") : 0,
             nonce ? nonce + 7 : "");
    EXPECT(digest_of_password(DIGEST_MD5, user, password, of_password));
    EXPECT(digest_response(&a, method, of_password, a.response));
    snprintf(header, sizeof header,
             "Authorization: Digest username=\"%s\", realm=\"exchange\", nonce=\"%s\", uri=\"sip:x\", "
             "response=\"%s\"\r\n",
             user, a.nonce, a.response);
    return header;
}

REAL_STORY(registrations_and_calls_are_asked_for_a_password, 1, "")
{
    char to[400];
    remove(path_of("store"));
    EXPECT(passwords_set(path_of("passwords"), "anna", "secret") == NULL);
    open_exchange();
    struct phone a = new_phone(), b = new_phone();
    registers(&a, "anna", 3600, "");
    EXPECT(hears(&a, "SIP/2.0 401 "));
    registers(&a, "anna", 3600, answer_of(&a, "anna", "secret", "REGISTER"));
    EXPECT(hears(&a, "SIP/2.0 200 "));
    calls(&a, "anna", 1, "");
    EXPECT(hears(&a, "SIP/2.0 401 "));
    calls(&a, "anna", 2, answer_of(&a, "anna", "secret", "INVITE"));
    EXPECT(hears(&a, "SIP/2.0 100 "));
    EXPECT(hears(&a, "SIP/2.0 404 ")); /* no telephone is registered under that name */
    says_in_call(&a, "ACK", 2, heard(&a, "To:", to));
    /* Another user can neither take anna's calls nor call in her name, also with a password of his own. */
    registers(&b, "anna", 3600, "");
    EXPECT(hears(&b, "SIP/2.0 401 "));
    registers(&b, "anna", 3600, answer_of(&b, "anna", "guess", "REGISTER"));
    EXPECT(hears(&b, "SIP/2.0 401 "));
    EXPECT(passwords_set(path_of("passwords"), "bob", "other") == NULL);
    calls(&b, "anna", 3, answer_of(&b, "bob", "other", "INVITE"));
    EXPECT(hears(&b, "SIP/2.0 403 "));
    close_exchange();
    remove(path_of("passwords"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_registration_outlives_a_restart),
        cmocka_unit_test(a_full_disk_stops_no_telephone_and_what_was_not_written_is_written_later),
        cmocka_unit_test(a_call_of_before_a_restart_ends_for_both_when_one_hangs_up),
        cmocka_unit_test(restarted_processes_neither_copy_nor_write_the_dialogs_that_are_up),
        cmocka_unit_test(a_restarted_directory_asks_few_calls_at_a_time_and_all_in_the_end),
        cmocka_unit_test(both_telephones_of_a_crashed_call_are_released_within_a_second),
        cmocka_unit_test(an_exchange_whose_root_has_ended_does_not_wait_for_its_router),
        cmocka_unit_test(a_call_that_crashed_while_there_was_no_directory_ends_for_both_when_one_hangs_up),
        cmocka_unit_test(a_transferred_call_outlives_a_restart_unless_it_is_older_than_a_call_may_be),
        cmocka_unit_test(the_goodbye_of_an_old_call_is_not_repeated_when_it_is_answered),
        cmocka_unit_test(registrations_and_calls_are_asked_for_a_password),
        cmocka_unit_test(the_neighbours_of_a_node_that_has_joined_start_without_a_file),
        cmocka_unit_test(a_change_of_the_old_os_process_waits_until_the_new_one_is_up),
    };
    signal(SIGXFSZ, SIG_IGN);
    choose_mapper_port();
    int failed = mkdtemp(office) ? cmocka_run_group_tests(tests, NULL, NULL) : 1;
    for (const char *const *name =
             (const char *const[]){"store", "calls.log", "passwords", "journal", ".erlang.cookie", "", NULL};
         *name; name++)
        remove(path_of(*name));
    return failed;
}
