/* owning_modules.c - .owns_allocations together with TLS, stores, isolated children, upgrades and `engset inspect`. */
#include <engset.h>
#include <engset/store.h>
#include <engset/tls.h>
#include <limits.h>
#include <sys/stat.h>
#include "../tls/certificates.h"
#include "bounds.h"
#include "owning_story.h"

ES_ATOMS(ready, crash, holder, blocks);

enum { MIB = 1 << 20 };

static void *volatile block;
static es_pid first;

/* ---- TLS ---- */

static es_answer echo_packet(int *self, es_bin line)
{
    (void)self;
    block = malloc(1);
    es_connection_write(line);
    es_send(first, ES_TUPLE(ready, es_self()));
    return es_ok();
}
ES_SERVER(echo_server, int, .framing = ES_PACKET_LINE, .packet = echo_packet);
ES_LISTENER(echo, .server = &echo_server, .address = "127.0.0.1:0", .owns_allocations = true,
            ES_LISTENER_TLS(.certificate_file = "server.pem", .key_file = "server.key"));

static es_address address;
static int64_t context;

static es_tls *connected(void)
{
    es_tls *tls = NULL;
    const int fd = es_connect(&address, ES_INFINITY);
    EXPECT_INT(es_tls_connect(fd, "localhost", context, ES_INFINITY, &tls), ES_OK);
    return tls;
}

static void expect_echo(es_tls *tls)
{
    char line[6] = "";
    EXPECT_INT(es_tls_write(tls, "text\n", 5, ES_INFINITY), 5);
    EXPECT_INT(es_tls_read_exactly(tls, line, 5, ES_INFINITY), 5);
    EXPECT_TEXT(line, "text\n");
}

static void expect_server_to_end(void)
{
    es_pid server;
    EXPECT(got(ES_TUPLE(ready, &server)));
    EXPECT_GONE(server);
    EXPECT(is_released(block));
}

static void connects_and_crashes(void)
{
    context = es_tls_client_context(&(es_tls_options){.ca_file = "ca.pem"});
    expect_echo(connected());
    es_send(first, crash);
    EXPECT(got(crash));
    es_exit(crash);
}

REAL_STORY(tls_runs_in_owners_at_both_ends_and_a_connection_outlives_the_maker_of_its_context, 1, "")
{
    first = es_self();
    EXPECT_INT(es_listener_address(es_start(&echo, ES_NIL), &address), ES_OK);
    const es_pid client = start(connects_and_crashes);
    EXPECT(got(crash));
    es_tls *tls = connected();
    es_send(client, crash);
    wait_for_end(client);
    expect_server_to_end();
    expect_echo(tls);
    EXPECT_INT(es_tls_close(&tls, ES_INFINITY), ES_OK);
    expect_server_to_end();
}

/* ---- a store ---- */

static void *connection;
static es_store_row row;

static bool lock_file_is_open(void)
{
    struct stat lock, file;
    EXPECT_INT(stat("rows.db-lock", &lock), 0);
    for (int fd = 0; fd < 100; fd++) {
        if (fstat(fd, &file) == 0 && file.st_dev == lock.st_dev && file.st_ino == lock.st_ino)
            return true;
    }
    return false;
}

static void opens_a_store(void)
{
    const int64_t deadline_ns = es_deadline_in_ms(patience_ms());
    row = (es_store_row){.key = es_bytes("key", 3), .state = es_bytes("state", 5)};
    EXPECT_INT(es_sqlite_store.open("rows.db", "rows", 1, deadline_ns, &connection), ES_OK);
    EXPECT_INT(es_sqlite_store.raise_fences(connection, &row.shard, 1, deadline_ns, &row.fence), ES_OK);
    EXPECT_INT(es_sqlite_store.commit(connection, &row, 1, deadline_ns), ES_OK);
    row = (es_store_row){.key = row.key};
    EXPECT_INT(es_sqlite_store.load(connection, &row, 1, deadline_ns), ES_OK);
    EXPECT_INT(row.state.size, 5);
}

REAL_STORY(a_connection_of_a_store_outlives_the_owner_that_has_opened_it, 1, "")
{
    run(opens_a_store);
    EXPECT(lock_file_is_open());
    if (EXPECT(!is_released(row.state.data)))
        es_sqlite_store.close(connection);
}

typedef struct {
    int64_t calls;
} account;
ES_STRUCT(account, calls);

static es_answer account_call(account *self, es_from from, es_term request)
{
    (void)from, (void)request;
    return es_reply(++self->calls);
}
ES_SERVER(account_server, account, .call = account_call, .state = ES_STATE(account));
ES_ENTITIES(accounts, .server = &account_server, .stored_version = 1, .shards = 1);
ES_SUPERVISOR(bank, ES_CHILDREN({.id = "accounts", ES_START(accounts), .owns_allocations = true}));

static int call_count;

static void calls_and_lists(void)
{
    es_listing listing = {.service = "accounts"};
    account one;
    int64_t listed = 0;
    EXPECT_EQUAL(es_call(ES_ENTITY("accounts", 1), ready, ES_INFINITY), ++call_count);
    es_entities_each(&listing, account, &one)
        listed += one.calls;
    EXPECT_INT(listed, call_count);
    es_exit(crash);
}

REAL_STORY(owners_may_run_call_and_list_entities, 1, "")
{
    for (int i = 0; i < 2; i++) {
        const es_pid supervisor = es_start_link(&bank, ES_NIL);
        run(calls_and_lists);
        run(calls_and_lists);
        es_unlink(supervisor);
        es_send_exit(supervisor, es_am_shutdown);
        wait_for_end(supervisor);
    }
}

/* ---- a server that holds a block ---- */

/* Replies with what its new block adds to its memory. */
static es_answer holder_call(int *self, es_from from, es_term request)
{
    (void)self, (void)from, (void)request;
    const int64_t before = own_memory_bytes();
    block = malloc(MIB);
    return es_reply(own_memory_bytes() - before);
}
ES_SERVER(holder_server, int, .call = holder_call);
ES_SUPERVISOR(isolating, ES_CHILDREN({.id = "a",
                                      ES_START(holder_server, .name = "holder"),
                                      .isolated = true,
                                      .owns_allocations = true}));

REAL_STORY(an_isolated_child_has_the_option, 1, "")
{
    int64_t bytes = 0;
    es_start_link(&isolating, ES_NIL);
    EXPECT(es_match(es_call(holder, ready, ES_INFINITY), &bytes));
    EXPECT_COMPARE(bytes, >=, MIB);
}

REAL_STORY(inspect_shows_the_blocks_as_malloc, 1, "")
{
    char command[PATH_MAX], text[8192] = "";
    int64_t bytes = 0;
    es_start_opt(ES_WITH(.name = "holder", .owns_allocations = true), &holder_server, ES_NIL);
    EXPECT(es_match(es_call(holder, ready, ES_INFINITY), &bytes));
    snprintf(command, sizeof command, "'%s' inspect %d holder --json --timeout 100s", ENGSET_COMMAND,
             getpid());
    ES_BLOCKING {
        FILE *output = popen(command, "r");
        EXPECT(fread(text, 1, sizeof text - 1, output) > 0);
        EXPECT_INT(pclose(output), 0);
    }
    const char *figure = strstr(text, "\"malloc\":");
    EXPECT_COMPARE(bytes, >=, MIB);
    EXPECT_INT(figure ? strtoll(strchr(figure, ':') + 1, NULL, 10) : -1, bytes);
}

/* ---- upgrades ---- */

REAL_STORY(realloc_in_a_conversion_keeps_the_owner, 1, "")
{
    es_pid server;
    int64_t owned, unowned, old_owned;
    const char *make_release = "umask 022; for v in 1 2; do mkdir -p release/$v && (cd release/$v && "
                               "cp '" MODULES "'/owning_$v.so . && sha256sum *.so >SHA256SUMS) || exit; done";
    ES_BLOCKING
        EXPECT_INT(system(make_release), 0);
    EXPECT_INT(es_release_open(
                   &(es_release_options){.folder = "release", .version = "1", .probe_ms = STORY_PATIENCE_MS}),
               ES_OK);
    EXPECT_INT(es_application_start("owning", ES_START_TEMPORARY, ES_INFINITY, NULL), ES_OK);
    EXPECT(es_match(es_call(blocks, ready, ES_INFINITY), ES_TUPLE(&server, &old_owned, &unowned)));
    EXPECT_INT(es_release_do(&(es_release_command){
                   .verb = ES_RELEASE_UPGRADE, .version = "2", .timeout_ms = STORY_PATIENCE_MS}),
               ES_OK);
    EXPECT(es_match(es_call(blocks, ready, ES_INFINITY), ES_TUPLE(&server, &owned, &unowned)));
    EXPECT_COMPARE(owned, !=, old_owned);
    es_send_exit(server, es_am_kill);
    wait_for_end(server);
    EXPECT(is_released((void *)(intptr_t)owned));
    EXPECT(!is_released((void *)(intptr_t)unowned));
    ES_BLOCKING
        EXPECT_INT(system("rm -r release"), 0);
}

static int enter_folder(void **state)
{
    return make_certificates(state) || chdir(folder);
}

int main(void)
{
    return run_all_tests(enter_folder, remove_certificates);
}
