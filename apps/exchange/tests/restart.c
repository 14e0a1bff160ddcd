/* exchange/tests/restart.c - what the exchange knows after a restart, and what it asks the telephones for. */
#include <signal.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>
#include "keeper.h"
#include "mapper_port.h"
#include "passwords.h"
#include "phone.h"

ES_ATOMS(node, neighbours, keeper, written, records, reader);
ES_ATOM(new_node, "exchange@10.0.0.2");
ES_ATOM(front_, "front");
ES_ATOM(named_exchange, "exchange");

static char office[] = "/tmp/exchange-restart-XXXXXX";

static const char *path_of(const char *name)
{
    static char path[64];
    snprintf(path, sizeof path, "%s/%s", office, name);
    return path;
}

static void open_exchange(void)
{
    open_exchange_in(office, path_of("journal"));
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

/* As after SIGKILL: the exchange starts again with what the file holds at this moment. */
static void restart_exchange(void)
{
    es_term store = es_none();
    es_bin bytes = {0};
    const es_pid root = es_whereis(named_exchange);
    es_drop(exchange_ask(keeper, written)); /* on a slow machine the call has not waited for it */
    EXPECT(es_file_read_all(path_of("store"), &store) == ES_OK && es_get_bin(store, &bytes));
    EXPECT(es_unregister(named_exchange) == ES_OK); /* so it hangs up no call */
    close_exchange();
    EXPECT(!es_is_alive(root) && es_file_write_all(path_of("store"), bytes) == ES_OK);
    open_exchange();
}

REAL_STORY(a_call_goes_on_after_a_restart_while_it_rings_and_while_it_is_up, 1, "")
{
    char to[400], wrong[400];
    remove(path_of("store"));
    open_exchange();
    struct phone a = new_phone(), b = new_phone();
    rings(&a, &b);
    restart_exchange();
    picks_up(&a, &b, 1, to);
    restart_exchange();
    holds(&a, &b, 2, to);
    snprintf(wrong, sizeof wrong, "%.*sx\r\n", (int)strcspn(to, "\r"), to);
    says_in_call(&a, "BYE", 3, wrong);
    EXPECT(hears(&a, "SIP/2.0 481 "));
    hangs_up(&a, &b, 4, to);
    EXPECT(strstr(b.heard, "CSeq: 10003 BYE") != NULL);
    restart_exchange();
    EXPECT(count_lines("calls.log", " anna bob ") == 1);
    EXPECT(remove(path_of("calls.log")) == 0); /* logrotate moves it away */
    a = new_phone();
    connects(&a, &b, to);
    hangs_up(&a, &b, 2, to);
    close_exchange();
    EXPECT(count_lines("calls.log", " anna bob ") == 1);
}

SIMULATED_STORY(a_call_sends_nothing_before_it_is_written_unless_the_disk_hangs, "")
{
    es_file_remove(path_of("store"));
    open_exchange();
    struct phone a = new_phone();
    EXPECT(es_suspend(es_whereis(keeper)) == ES_OK);
    const int64_t begun_ms = exchange_now_ms();
    calls(&a, "anna", 1, "");
    EXPECT(hears(&a, "SIP/2.0 100 "));
    EXPECT(exchange_now_ms() - begun_ms >= 400 && exchange_now_ms() - begun_ms < 500);
    EXPECT(es_resume(es_whereis(keeper)) == ES_OK);
    close_exchange();
}

SIMULATED_STORY(a_line_of_calls_log_is_not_lost_with_its_writer, "")
{
    es_file_info file;
    char to[400];
    remove(path_of("store"));
    remove(path_of("calls.log"));
    open_exchange();
    struct phone a = new_phone(), b = new_phone();
    connects(&a, &b, to);
    EXPECT(es_suspend(es_whereis(records)) == ES_OK);
    says_in_call(&a, "BYE", 2, to);
    while (info_of(es_whereis(records)).messages == 0)
        es_sleep(1);
    kill_and_await(es_whereis(records));
    EXPECT(hears(&b, "BYE ") && es_file_stat(path_of("calls.log"), &file) == ES_OK && file.size_bytes > 0);
    answers(&b, "200 OK");
    close_exchange();
}

/* Whether the file, read at this moment, says what the table says. */
static bool file_has_the_table(void)
{
    es_term file, name, text;
    es_table read;
    es_bin bytes = {0};
    int64_t line;
    if (es_table_new(NULL, &read) != ES_OK || es_file_read_all(path_of("store"), &file) != ES_OK)
        return false;
    bool is_same = es_get_bin(file, &bytes) && store_read(read, bytes, &line) == STORE_GOOD &&
                   es_table_size(read) == es_table_size(exchange_store);
    es_table_each(exchange_store, &name, &text)
        is_same &= es_table_lookup(read, name, text);
    es_table_free(read);
    es_drop(file);
    return is_same;
}

/* Each round changes one entry again, and one for the only time. */
REAL_STORY(the_file_is_replaced_when_it_is_long_and_loses_no_change, 1, "")
{
    static char text[50000];
    char name[32];
    es_file_info before = {0}, now = {0};
    memset(text, 'x', sizeof text - 1);
    remove(path_of("store"));
    open_exchange();
    for (int i = 0, replaced = 0; replaced < 3; i++, before = now) {
        snprintf(name, sizeof name, "note %d", i);
        keeper_keep(name, "once");
        keeper_keep("note long", text + i % 100);
        es_drop(exchange_ask(keeper, written));
        EXPECT(es_file_stat(path_of("store"), &now) == ES_OK && now.mode == 0600);
        if (now.size_bytes < before.size_bytes && ++replaced)
            EXPECT(file_has_the_table());
    }
    EXPECT(es_suspend(es_whereis(keeper)) == ES_OK);
    keeper_keep("note lost", "in the mailbox");
    kill_and_await(es_whereis(keeper));
    es_drop(exchange_ask(keeper, written));
    EXPECT(file_has_the_table());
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

/* Writes `count` dialogs of one call as format 1 has them. Their Call-IDs have nothing in common, as after a
 * transfer. */
static void write_dialogs(const struct phone *phones, int count, long long since_s)
{
    char name[100], text[300];
    es_table table = es_none();
    EXPECT(es_table_new(NULL, &table) == ES_OK);
    for (int i = 0; i < count; i++) {
        snprintf(name, sizeof name, "dialog c%u@x", phones[i].address.port);
        snprintf(text, sizeof text,
                 "7 in %lld 127.0.0.1:%u 0 sip:p@127.0.0.1 <sip:bob@x>;tag=x <sip:anna@x>;tag=1 %%", since_s,
                 phones[i].address.port);
        EXPECT(es_table_insert(table, name, text) == ES_OK);
    }
    EXPECT(store_write(path_of("store"), table));
}

REAL_STORY(a_call_of_format_1_goes_on_unless_it_is_older_than_a_call_may_be, 1, "")
{
    char to[400] = "To: <sip:bob@x>;tag=x\r\n";
    struct phone both[] = {new_phone(), new_phone()}, *a = &both[0], *b = &both[1];
    write_dialogs(both, 2, time(NULL));
    open_exchange();
    holds(a, b, 2, to);
    holds(b, a, 2, to);
    says_in_call(a, "BYE", 3, to);
    EXPECT(hears(a, "SIP/2.0 200 ") && hears(b, "BYE "));
    answers(b, "200 OK");
    close_exchange();
    write_dialogs(both, 2, time(NULL) - leg_times_standard.call_max_ms / 1000 - 1);
    open_exchange();
    says_in_call(a, "BYE", 2, to);
    EXPECT(hears(a, "SIP/2.0 481 ") && count_lines("store", "@x") == 0);
    close_exchange();
}

REAL_STORY(a_dialog_of_format_1_without_its_partner_gets_a_bye, 1, "")
{
    struct phone a = new_phone();
    write_dialogs(&a, 1, time(NULL));
    open_exchange();
    EXPECT(hears(&a, "BYE "));
    answers(&a, "200 OK");
    while (exchange_calls_count() > 0)
        es_sleep(1);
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

static es_answer reader_call(int *self, es_term name, es_from from)
{
    (void)self;
    (void)from;
    return es_reply(es_table_lookup(exchange_store, name, "text") ? es_am_true : es_am_false);
}

ES_SERVER(reader_server, int, .call = reader_call);

/* Machine 0 is the old OS process: the exchange's name is no longer that of its node. Machine 1 is the new one,
 * and comes up late. */
static void hands_over(void *unused)
{
    const es_join_options options = {.cookie = "secret", .insecure_cleartext = true};
    const bool is_new = es_simulated_machine() == 1;
    (void)unused;
    es_sleep(is_new ? 10000 : 0);
    if (es_node_join(is_new ? "exchange@10.0.0.2" : "old@10.0.0.1", &options) != ES_OK)
        es_exit(es_am_error);
    open_exchange_in("", "/dev/null");
    if (is_new && es_register(reader, es_start(&reader_server, 0)) == ES_OK)
        es_sleep(ES_INFINITY);
    ((struct exchange *)exchange)->node = new_node;
    keeper_keep("note 1", "text");
    es_sleep(30000);
    if (!es_is(es_call(ES_AT(reader, new_node), "note 1", 5000), es_am_true))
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

REAL_STORY(a_hidden_caller_is_named_only_in_the_record_and_the_first_403s_are_logged, 1, "")
{
    char to[400];
    remove(path_of("store"));
    EXPECT(passwords_set(path_of("passwords"), "carl", "secret") == NULL);
    EXPECT(passwords_set(path_of("passwords"), "bob", "other") == NULL);
    EXPECT(es_log_add_file("test", ES_LOG_WARNING, ES_LOG_TEXT, path_of("log")) == ES_OK);
    open_exchange();
    struct phone a = new_phone(), b = new_phone();
    registers(&b, "bob", 3600, "");
    EXPECT(hears(&b, "SIP/2.0 401 "));
    const struct phone challenged = b;
    registers(&b, "bob", 3600, answer_of(&challenged, "bob", "other", "REGISTER"));
    EXPECT(hears(&b, "SIP/2.0 200 "));
    for (int i = 0; i < 12; i++) {
        registers(&a, "bob", 3600, answer_of(&challenged, "carl", "secret", "REGISTER"));
        EXPECT(hears(&a, "SIP/2.0 403 "));
    }
    calls(&a, "anonymous", 1, answer_of(&challenged, "carl", "secret", "INVITE"));
    EXPECT(hears(&b, "INVITE ") && strstr(b.heard, "sip:anonymous@") && !strstr(b.heard, "carl"));
    answers(&b, "486 Busy Here");
    EXPECT(hears(&a, "SIP/2.0 100 ") && hears(&a, "SIP/2.0 486 "));
    says_in_call(&a, "ACK", 1, heard(&a, "To:", to));
    close_exchange();
    EXPECT(count_lines("calls.log", " carl bob ") == 1);
    for (int i = 0; i < STORY_PATIENCE_MS && count_lines("log", "Further 403s") == 0; i++)
        es_sleep(1);
    EXPECT(es_log_remove_handler("test") == ES_OK);
    EXPECT(count_lines("log", "403 for bob from 127.0.0.1: the telephone has the password of carl") == 10);
    remove(path_of("log"));
    remove(path_of("passwords"));
}

int main(void)
{
    signal(SIGXFSZ, SIG_IGN);
    choose_mapper_port();
    int failed = mkdtemp(office) ? run_all_tests(NULL, NULL) : 1;
    for (const char *const *name = (const char *const[]){"store", "store.new", "calls.log", "passwords",
                                                         "journal", ".erlang.cookie", "", NULL};
         *name; name++)
        remove(path_of(*name));
    return failed;
}
