/* owners.c - who may use a table, where it goes when its owner ends, and for whom its memory counts. */
#include "support.h"
#include <engset/binary.h>
#include <sys/mman.h>
#include "table/catalog.h"
#include "without_watchdog.h"

ES_ATOMS(stock, table_transfer, ready, store);

#define STOCK es_from_atom(stock)

static void owns(const es_table_options *options)
{
    put(table_with(options), 1, "one");
    es_send(info_of(es_self()).parent, ready);
    waits();
}

#define start_owner(...) owner_with(0, &(es_table_options){.name = stock, __VA_ARGS__})

static es_pid owner_with(size_t limit_bytes, es_table_options *options)
{
    es_pid owner = es_spawn_opt(&(es_spawn_options){.memory_limit_bytes = limit_bytes}, owns, options);
    EXPECT(got(ready));
    return owner;
}

enum use {
    LOOKUP,
    INSERT,
    TAKE,
    CLEAR,
    FREE,
    GIVE,
    RANGE,
    INCREMENT,
    REPLACE,
    FIELD,
    COUNT,
    DELETE_MATCHING,
    PREVIOUS,
    HEIR,
    PATTERN
};

static void uses(es_term how)
{
    switch (esi_small(how.w)) {
    case LOOKUP:
        es_exit(es_table_lookup(stock, 1, "one"));
    case INSERT:
        es_exit(es_table_insert(stock, 2, "two"));
    case TAKE:
        es_exit(es_table_take(stock, 3, ES_ANY));
    case CLEAR:
        es_table_clear(stock);
        break;
    case FREE:
        es_table_free(stock);
        break;
    case GIVE:
        es_exit(es_table_give_away(stock, es_self()));
    case RANGE:
        es_table_range(stock, 1, 2, ES_ANY, ES_ANY)
            break;
        break;
    case INCREMENT:
        es_exit(es_table_increment(stock, 5, 1, NULL));
    case REPLACE:
        es_exit(es_table_replace(stock, 1, "one", 2));
    case FIELD:
        es_exit(es_table_update_field(stock, 1, 0, 0));
    case COUNT:
        es_exit(es_table_count(stock, ES_ANY, ES_ANY));
    case DELETE_MATCHING:
        es_exit(es_table_delete_matching(stock, ES_ANY, go));
    case PREVIOUS:
        es_exit(es_table_previous(stock, ES_ANY, ES_ANY, ES_ANY));
    case HEIR:
        es_exit(es_table_set_heir(stock, es_self()));
    default:
        es_exit(es_table_insert(stock, 1, ES_LIST(1, ES_ANY)));
    }
}

TABLE_STORY(access_and_kind_decide_what_another_process_may_do, play)
{
    es_pid owner = start_owner(.access = ES_TABLE_PRIVATE);
    EXPECT_END("{badarg,table_lookup}", uses, LOOKUP);
    EXPECT_END("{badarg,table_count}", uses, COUNT);
    EXPECT_INT(es_table_size(stock), 1);
    kill_and_wait(owner);

    owner = start_owner();
    EXPECT_END("true", uses, LOOKUP);
    EXPECT_END("{badarg,table_insert}", uses, INSERT);
    EXPECT_END("1", uses, COUNT);
    EXPECT_END("{badarg,table_delete_matching}", uses, DELETE_MATCHING);
    EXPECT_END("{badarg,table_update_field}", uses, FIELD);
    EXPECT_END("{badarg,table_take}", uses, TAKE);
    EXPECT_END("{badarg,table_clear}", uses, CLEAR);
    EXPECT_END("{badarg,table_free}", uses, FREE);
    kill_and_wait(owner);
    EXPECT_END("{badarg,table_lookup}", uses, LOOKUP);

    owner = start_owner(.access = ES_TABLE_PUBLIC, .kind = ES_TABLE_BAG);
    EXPECT_END("0", uses, INSERT);
    EXPECT_END("{badarg,table_give_away}", uses, GIVE);
    EXPECT_END("{badarg,table_set_heir}", uses, HEIR);
    EXPECT_END("{badarg,table_previous}", uses, PREVIOUS);
    EXPECT_END("{badarg,table_replace}", uses, REPLACE);
    EXPECT_END("{badarg,table_update_field}", uses, FIELD);
    EXPECT_END("{badarg,table_range}", uses, RANGE);
    EXPECT_END("{badarg,table_increment}", uses, INCREMENT);
    EXPECT_END("{badarg,table_insert}", uses, PATTERN);
    EXPECT_END("normal", uses, FREE);
    EXPECT_INT(info_of(owner).table_bytes, 0);
    kill_and_wait(owner);
}

TABLE_STORY(wrong_options_are_refused_and_an_id_is_not_used_again, play)
{
    es_table table = new_table(.kind = ES_TABLE_SET);
    es_table_free(table);
    EXPECT_COMPARE(new_table(.kind = ES_TABLE_SET).w, !=, table.w);
    EXPECT(es_is_none(described(table).table));
    new_table(.name = stock);
    EXPECT_INT(es_table_new(&(es_table_options){.name = stock}, NULL), ES_ETAKEN);
    EXPECT_IN(es_last_detail(), "the table stock exists");
    EXPECT_INT(es_table_new(NULL, NULL), ES_EINVAL);
    EXPECT_INT(es_table_new(&(es_table_options){.survives_restart = true}, &table), ES_EINVAL);
    EXPECT_INT(es_table_new(&(es_table_options){.kind = (es_table_kind)3}, &table), ES_EINVAL);
}

TABLE_STORY(the_heir_gets_the_table_before_it_hears_of_the_end_and_stays_the_heir, play)
{
    es_pid owner = start_owner(.heir = es_self(), .access = ES_TABLE_PRIVATE);
    for (int i = 0; i < 2; i++) {
        es_monitor(owner);
        es_send_exit(owner, es_am_kill);
        EXPECT_NEXT(ES_TUPLE(table_transfer, stock, owner));
        EXPECT(got_down(ES_ANY, owner, es_am_killed));
        EXPECT(es_table_lookup(stock, 1, "one"));
        EXPECT_COMPARE(info_of(es_self()).table_bytes, >, 0);
        EXPECT_INT(es_table_give_away(stock, owner), ES_ENOPROC);
        EXPECT_INT(es_table_give_away(stock, es_self()), ES_EINVAL);
        if (i == 1)
            EXPECT_INT(es_table_set_heir(stock, owner), ES_OK);
        owner = es_spawn(waits);
        EXPECT_INT(es_table_give_away(stock, owner), ES_OK);
        EXPECT_INT(info_of(es_self()).table_bytes, 0);
    }
    kill_and_wait(owner); /* its heir has ended */
    EXPECT(es_is_none(described(STOCK).table));
}

TABLE_STORY(an_heir_is_of_this_node_and_gets_no_table_that_was_freed, play)
{
    const es_pid remote = {.id = 1, .node = (uint32_t)(stock.w >> 3)};
    const es_pid owner = start_owner(.heir = es_self(), .access = ES_TABLE_PUBLIC);
    es_table_free(stock);
    kill_and_wait(owner);
    EXPECT(!there_is(ES_ANY));
    EXPECT_INT(es_table_new(&(es_table_options){.name = stock, .heir = remote}, NULL), ES_EINVAL);
    EXPECT_INT(es_register(stock, es_self()), ES_OK); /* names of processes are separate */
    EXPECT_EQUAL(new_table(.name = stock, .survives_restart = true), stock);
    EXPECT_INT(es_table_set_heir(stock, remote), ES_EINVAL);
    EXPECT_INT(es_table_give_away(stock, remote), ES_EINVAL);
    EXPECT_INT(es_table_set_heir(stock, ES_NO_PID), ES_OK); /* or the table would be left over */
}

static void takes_back_as_a_bag(void)
{
    es_table_options options = {.name = stock, .kind = ES_TABLE_BAG, .survives_restart = true};
    EXPECT_INT(es_table_new(&options, NULL), ES_EINVAL);
    EXPECT_IN(es_last_detail(), "a different .kind");
    options.heir = es_self();
    EXPECT_INT(es_table_new(&options, NULL), ES_EINVAL);
    EXPECT_IN(es_last_detail(), "excludes .heir");
}

TABLE_STORY(the_parent_holds_a_surviving_table_without_a_message_and_its_kind_stays, play)
{
    kill_and_wait(start_owner(.survives_restart = true));
    EXPECT(!there_is(ES_ANY));
    EXPECT_END("normal", takes_back_as_a_bag);
    EXPECT_EQUAL(described(STOCK).owner, es_self());
}

static void *lists_one(void *out)
{
    EXPECT_INT(es_tables(out, 1), 2);
    return NULL;
}

TABLE_STORY(any_thread_lists_the_tables_also_the_private_ones, play_real)
{
    es_table_info list[3] = {0};
    es_table unnamed = es_none();
    const es_table freed = new_table(.kind = ES_TABLE_BAG);
    const es_pid owner = start_owner(.access = ES_TABLE_PRIVATE);
    EXPECT_INT(es_table_new(NULL, &unnamed), ES_OK);
    es_table_free(freed);
    pthread_t thread;
    EXPECT_INT(pthread_create(&thread, NULL, lists_one, list), 0);
    pthread_join(thread, NULL);
    EXPECT_EQUAL(list[0].table, stock);
    EXPECT_EQUAL(list[0].owner, owner);
    EXPECT_INT(list[0].size, 1);
    EXPECT_INT(list[0].memory_bytes, described(STOCK).memory_bytes);
    EXPECT(es_is_none(list[1].table));
    EXPECT_INT(es_tables(list, 3), 2);
    EXPECT(es_is_integer(unnamed));
    EXPECT_EQUAL(list[1].table, unnamed);
    EXPECT_INT(list[1].kind, ES_TABLE_SET);
    EXPECT_INT(list[1].access, ES_TABLE_PROTECTED);
    kill_and_wait(owner);
}

TABLE_STORY(tables_beyond_the_first_page_of_the_catalog_are_found, play_real)
{
    es_table last = es_none();
    for (int i = 0; i <= ESI_SPARSE_PAGE_WORDS; i++)
        last = new_table(.kind = ES_TABLE_SET);
    put(last, 1, 1);
    EXPECT_INT(es_tables(NULL, 0), ESI_SPARSE_PAGE_WORDS + 1);
}

static es_pid tester;

static es_answer store_init(int64_t *starts, es_term args)
{
    (void)args;
    new_table(.name = stock, .survives_restart = true);
    EXPECT_INT(es_table_increment(stock, "starts", 1, starts), ES_OK);
    es_send(tester, ES_TUPLE(ready, *starts));
    return es_ok();
}
ES_SERVER(store_server, int64_t, .init = store_init);
ES_SUPERVISOR(root, .intensity = 10, .period_s = 5,
              ES_CHILDREN({.id = "store", ES_START(store_server, .name = "store")}));

TABLE_STORY(a_table_survives_the_restart_of_its_server_and_ends_with_the_supervisor, play)
{
    tester = es_self();
    es_trap_exit(true);
    es_start_link(&root, 0);
    for (int starts = 1; EXPECT(got(ES_TUPLE(ready, starts))) && starts < 4; starts++) {
        EXPECT_EQUAL(described(STOCK).owner, es_whereis(store));
        kill_and_wait(es_whereis(store));
        EXPECT(es_table_lookup(stock, "starts", ES_ANY));
    }
    const es_pid supervisor = described(STOCK).heir;
    es_send_exit(supervisor, es_am_shutdown);
    EXPECT(got_exit(supervisor, es_am_shutdown));
    EXPECT(es_is_none(described(STOCK).table));
}

TABLE_STORY(the_owner_is_killed_when_another_process_fills_its_table_above_the_limit, play)
{
    static const char block[100000];
    es_pid owner =
        owner_with(1000000, &(es_table_options){.name = stock, .access = ES_TABLE_PUBLIC, .heir = es_self()});
    es_ref monitor = es_monitor(owner);
    for (int i = 0; i < 30; i++)
        put(stock, i % 9, es_bytes(block, sizeof block));
    EXPECT(es_is_alive(owner));
    EXPECT_COMPARE(info_of(owner).memory_bytes, >, 900000);
    put(stock, 9, es_bytes(block, sizeof block));
    EXPECT_DOWN(monitor, "killed");
    EXPECT_COMPARE(info_of(es_self()).table_bytes, >, 1000000);
    es_table_clear(stock);
    EXPECT_INT(info_of(es_self()).table_bytes, described(STOCK).memory_bytes);
    EXPECT_COMPARE(described(STOCK).memory_bytes, <, 10000);
}

static void inserts_bytes(void *address)
{
    put(stock, 1, ES_TUPLE(es_bytes(address, 100)));
}

static void looks_bytes_up(void *address)
{
    es_table_lookup(stock, es_bytes(address, 3), ES_ANY);
}

static void deletes_bytes(void *address)
{
    es_table_delete_matching(stock, ES_ANY, es_bytes(address, 3));
}

static void counts_into(void *address)
{
    es_table_count(stock, ES_ANY, ES_BINARY(ES_REST((es_bin *)address)));
}

static void takes_into(void *address)
{
    es_table_take(stock, 1, (es_term *)address);
}

TABLE_STORY(an_invalid_pointer_ends_only_the_caller, play_real)
{
    void *unreadable = mmap(NULL, 1, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    void (*callers[])(void *) = {inserts_bytes, looks_bytes_up, takes_into, deletes_bytes, counts_into};
    const es_pid owner = start_owner(.access = ES_TABLE_PUBLIC);
    for (size_t i = 0; i < sizeof callers / sizeof *callers; i++) {
        es_ref monitor;
        es_spawn_monitor(&monitor, callers[i], unreadable);
        EXPECT(got_down(monitor, ES_ANY, ES_TUPLE(es_am_signal, ES_ANY, ES_ANY)));
    }
    EXPECT(es_table_take(stock, 1, "one"));
    kill_and_wait(owner);
    munmap(unreadable, 1);
}

/* Each entry has a binary of its own, so their number shows how far the freeing is. */
TABLE_STORY(other_processes_run_while_a_large_table_is_freed, play_without_watchdog)
{
    enum { ENTRIES = 60000 };
    static const char text[ESI_BIN_INLINE_MAX + 1];
    for (es_table_kind kind = ES_TABLE_SET; kind <= ES_TABLE_BAG; kind++) {
        const es_pid owner = start_owner(.access = ES_TABLE_PUBLIC, .kind = kind);
        const int64_t before = esi_shared_live();
        for (int i = 0; i < ENTRIES; i++)
            put(stock, i, es_bytes(text, sizeof text));
        const es_pid freeing = kind == ES_TABLE_ORDERED_SET ? es_spawn(uses, FREE) : owner;
        if (kind == ES_TABLE_ORDERED_SET)
            REPEAT_UNTIL(described(STOCK).size == 0, es_yield());
        kill_and_wait(freeing);
        int turns = 0;
        REPEAT_UNTIL(esi_shared_live() <= before, {
            es_yield();
            turns++;
        });
        EXPECT_COMPARE(turns, >=, 2);
        kill_and_wait(owner);
    }
}

int main(void)
{
    setenv("ES_LOG_LEVEL", "error", 0);
    setenv("ES_REPORTS", "0", 0);
    return run_all_tests(NULL, NULL);
}
