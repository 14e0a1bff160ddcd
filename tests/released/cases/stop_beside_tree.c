/* stop_beside_tree.c - processes outside the tree call a server that has stopped, or link to it. They exit with
 * `shutdown`, so their destructors write their streams. */
#include <sys/stat.h>
#include "support/check.h"

ES_ATOMS(counter);

static atomic_int writer_count;
static atomic_bool has_counter_stopped;
static es_pid writers[2];

static void journal_close(void *journal)
{
    CHECK(fclose(journal) == 0);
}

static void writer(void *path)
{
    AWAIT(!es_pid_is_none(es_whereis(counter)));
    const es_pid server = es_whereis(counter);
    FILE *journal = fopen(path, "w");
    CHECK(journal && fputs("entry", journal) >= 0);
    es_must(es_own(journal, journal_close));
    writer_count++;
    AWAIT(has_counter_stopped);
    if (strcmp(path, "linked") == 0)
        es_link(server);
    else
        es_ask(counter, 0, ES_INFINITY, ES_ANY);
    es_sleep(ES_INFINITY);
}

static es_answer store_init(int *self, es_term args)
{
    es_trap_exit(true);
    return es_ok();
}

static void store_terminate(int *self, es_term reason)
{
    const es_ref monitors[] = {es_monitor(writers[0]), es_monitor(writers[1])};
    has_counter_stopped = true;
    for (int i = 0; i < 2; i++)
        es_receive
            es_case(ES_TUPLE(es_am_DOWN, monitors[i], ES_ANY, ES_ANY, &reason))
                CHECK(es_is(reason, es_am_shutdown));
}
ES_SERVER(store, int, .init = store_init, .terminate = store_terminate);
ES_SERVER(counter_server, int, .init = NULL);
ES_SUPERVISOR(root, ES_CHILDREN({.id = "store", ES_START(store), .shutdown_ms = 60000},
                                {.id = "counter", ES_START(counter_server, .name = "counter")}));

static void start(void *unused)
{
    static char called[] = "called", linked[] = "linked";
    writers[0] = es_spawn(writer, (void *)called);
    writers[1] = es_spawn(writer, (void *)linked);
    es_start(&root, 0);
    AWAIT(writer_count == 2);
}

int main(void)
{
    struct stat file;
    CHECK(es_run(start, NULL, NULL) == 0);
    CHECK(stat("called", &file) == 0 && file.st_size == 5);
    CHECK(stat("linked", &file) == 0 && file.st_size == 5);
    pass();
}
