/* neighbour.c - a process that has data of its own, and a thread that takes the locks of libc. */
#include <fcntl.h>
#include <malloc.h>
#include <string.h>
#include <time.h>
#include <unistd.h>
#include "bugs.h"

ES_ATOMS(work, check);

enum { BLOCKS = 4, BLOCK_BYTES = 24, PATIENCE_MS = 60000 };
static const char own_text[] = "my own data";

FILE *output, *input;
char *neighbours_block, *neighbours_late_block;
es_pid neighbour;

struct data {
    char *blocks[BLOCKS];
    char on_stack[2000];
    int descriptor;
};

static char *block_new(size_t bytes)
{
    char *block = malloc(bytes);
    if (!block)
        abort();
    return memcpy(block, own_text, sizeof own_text);
}

static bool data_is_whole(const struct data *data)
{
    bool is_whole = !neighbours_late_block || strcmp(neighbours_late_block, own_text) == 0;
    for (int i = 0; i < BLOCKS; i++)
        is_whole &= strcmp(data->blocks[i], own_text) == 0;
    for (size_t i = 0; i < sizeof data->on_stack; i++)
        is_whole &= ((const volatile char *)data->on_stack)[i] == 'n';
    return is_whole && (data->descriptor < 0 || fcntl(data->descriptor, F_GETFD) >= 0);
}

static void neighbour_main(void)
{
    static char words[] = "x,y,z";
    struct data data = {.descriptor = -1};
    es_from from;
    memset(data.on_stack, 'n', sizeof data.on_stack);
    neighbours_block = block_new(BLOCK_BYTES);
    for (int i = 0; i < BLOCKS; i++)
        data.blocks[i] = block_new(BLOCK_BYTES);
    for (;;)
        es_receive {
            es_case_call(from, work) {
                neighbours_late_block = block_new(56);
                data.descriptor = fcntl(STDERR_FILENO, F_DUPFD, 0);
                es_reply_to(from, strtok(words, ",") && localtime(&(time_t){1000000000}));
            }
            es_case_call(from, check)
                es_reply_to(from, (int)data_is_whole(&data));
            es_case(ES_ANY) {
            }
        }
}

void neighbour_start(void)
{
    static char lines[] = "12 apples\n34 pears\n";
    output = fopen("/dev/null", "w");
    input = fmemopen(lines, sizeof lines, "r");
    neighbour = es_spawn(neighbour_main);
    if (!output || !input || !neighbour_is_whole())
        abort();
}

void neighbour_works(void)
{
    es_ask(neighbour, work, PATIENCE_MS, 1);
}

bool neighbour_is_whole(void)
{
    int is_whole;
    es_ask(neighbour, check, PATIENCE_MS, &is_whole);
    return is_whole;
}

/* A stream's lock is recursive: the thread that has left it locked would not notice. */
static void *locks_main(void *unused)
{
    FILE *const streams[] = {output, input, stdin, stdout, stderr};
    struct tm time;
    for (size_t i = 0; i < sizeof streams / sizeof(FILE *); i++) {
        flockfile(streams[i]);
        funlockfile(streams[i]);
    }
    if (fflush(NULL) != 0 || mallinfo2().arena == 0 || !localtime_r(&(time_t){0}, &time))
        abort();
    library_recurse(0);
    return unused;
}

void locks_take(void)
{
    pthread_t thread;
    if (pthread_create(&thread, NULL, locks_main, NULL) != 0 || pthread_join(thread, NULL) != 0)
        abort();
}
