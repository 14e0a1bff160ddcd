/* main.c - `PROGRAM NAME` runs that case in a process beside a neighbour, and prints what has become of both. Without
 * a name it lists the cases. With `simulated` behind the name, the world is simulated. */
#include <linux/magic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/vfs.h>
#include <time.h>
#include <unistd.h>
#include "cases.h"

const struct test_case *test_cases;
volatile size_t one = 1, ten = 10, sink;
es_pid neighbour;
static const struct test_case *chosen;
static int fd_to_keep = -1;

void *hide(const void *pointer)
{
    __asm__ volatile("" : "+r"(pointer));
    return (void *)pointer;
}

APART bool keep_if_lowest(int fd)
{
    struct statfs system;
    for (int lower = 0; lower < fd; lower++) {
        if (fstatfs(lower, &system) != 0 || system.f_type == PROC_SUPER_MAGIC) {
            close(fd);
            return false;
        }
    }
    return true;
}

static void neighbour_main(void)
{
    es_from from;
    es_pid asker;
    es_label("neighbour");
    for (;;) {
        es_receive {
            es_case_call(from, opens) {
                fd_to_keep = LOWEST(dup(STDERR_FILENO)); /* opened */
                es_reply_to(from, done);
            }
            es_case_call(from, points) {
                int *fd = es_alloc(sizeof *fd);
                *fd = LOWEST(dup(STDERR_FILENO));
                es_reply_to(from, (int64_t)fd);
            }
            es_case_call(from, lends) {
                sink = (size_t)LOWEST(dup(STDERR_FILENO));
                es_reply_to(from, done);
            }
            es_case_call(from, unlocks) {
                static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
                pthread_mutex_lock(&mutex);
                sink = (size_t)LOWEST(dup(STDERR_FILENO));
                pthread_mutex_unlock(&mutex);
                es_reply_to(from, done);
            }
            es_case_call(from, streams) {
                fclose(fopen("/dev/null", "r"));
                es_reply_to(from, done);
            }
            es_case_call(from, names) {
                es_reply_to(from, LOWEST(dup(STDERR_FILENO)));
            }
            es_case(ES_TUPLE(gives, &asker)) {
                parcel *given = es_new(parcel);
                given->fd = LOWEST(dup(STDERR_FILENO));
                es_give(asker, given);
            }
            es_case(ES_ANY) {
            }
        }
    }
}

static void case_main(void)
{
    es_label("case");
    chosen->function();
}

static const char *case_run(void)
{
    es_ref watch;
    es_spawn_monitor(&watch, case_main);
    es_receive {
        es_case(ES_TUPLE(es_am_DOWN, watch, ES_ANY, ES_ANY, es_am_normal))
            return "returned";
        es_case(ES_TUPLE(es_am_DOWN, watch, ES_ANY, ES_ANY, ES_ANY))
            return "ended";
    }
    return NULL;
}

/* The second run shows that the first has left nothing behind. */
static void first_main(void *unused)
{
    (void)unused;
    enum { BLOCKS = 32, BYTES = 10 };
    char *blocks[BLOCKS];
    neighbour = es_spawn(neighbour_main);
    for (int i = 0; i < BLOCKS; i++)
        blocks[i] = memset(malloc(BYTES), 'n', BYTES);
    const char *fate = case_run();
    bool is_damaged = fd_to_keep >= 0 && write(fd_to_keep, "", 0) != 0;
    fate = strcmp(fate, case_run()) == 0 ? fate : "differs";
    for (int i = 0; i < BLOCKS; i++) {
        is_damaged |= memcmp(blocks[i], "nnnnnnnnnn", BYTES) != 0;
        free(blocks[i]);
    }
    printf("%s\n", is_damaged || !es_is_alive(neighbour) ? "damage" : fate);
}

int main(int argc, char **argv)
{
    for (const struct test_case *each = test_cases; each; each = each->next) {
        if (argc < 2)
            puts(each->name);
        else if (strcmp(each->name, argv[1]) == 0)
            chosen = each;
    }
    if (!chosen)
        return argc > 1;
    tzset(); /* otherwise the log thread opens /etc/localtime for the first report, and takes a number */
    return argc > 2 ? es_run_simulated(1, first_main, NULL, NULL, NULL) : es_run(first_main, NULL, NULL);
}
