/* binary_memory.c - shared binaries count for the memory of a process and for its limit. */
#include <engset.h>
#include <unistd.h>
#include "ending.h"
#include "quiet.h"

enum { BYTES = 16000, FEW = 4, LIMIT_BYTES = 16 * BYTES };

typedef struct {
    es_term data;
} packet;
ES_STRUCT(packet, data);

static const char page[BYTES];
#define PAGE es_bytes(page, sizeof page)

static char path[] = "/tmp/engset-binary-XXXXXX";
static es_pid server;

/* Takes the inbox first. */
static int64_t memory_now(void)
{
    es_info info = {0};
    es_receive {
        es_case(never_sent) {
        }
        es_after(0) {
        }
    }
    EXPECT(es_process_info(es_self(), &info));
    return info.memory_bytes;
}

static void serve(void)
{
    es_term from;
    for (;;)
        es_receive {
            es_case_call(from, go)
                es_reply_to(from, PAGE);
        }
}

/* ---- each of these leaves the caller with one more binary ---- */

static void keep(void)
{
    es_keep(PAGE);
}

static es_builder *builder_with_page(void)
{
    es_builder *b = es_builder_new();
    es_build(b, PAGE);
    return b;
}

static void build(void)
{
    es_builder_finish(builder_with_page());
}

static void leave_in_builder(void)
{
    builder_with_page();
}

static void encode(void)
{
    es_term_to_binary(PAGE, 0);
}

static void decode(void)
{
    static const uint8_t bytes[6 + BYTES] = {131, 109, 0, 0, BYTES >> 8, BYTES & 255};
    es_term term;
    EXPECT(es_binary_to_term(bytes, sizeof bytes, 0, &term) == sizeof bytes);
}

static void call(void)
{
    EXPECT(!es_is_none(es_call(server, go, ES_INFINITY)));
}

static void leave_in_mailbox(void)
{
    es_send(es_self(), PAGE);
    memory_now();
}

static void give_struct(void)
{
    packet *p = es_new(packet);
    const es_term data = p->data = es_keep(PAGE);
    EXPECT(es_give(es_self(), p) == ES_OK);
    es_drop(data);
    memory_now();
}

static void take_from_channel(void)
{
    es_chan(packet *) chan = es_chan_new(packet *, 1);
    packet *p = es_new(packet);
    const es_term data = p->data = es_keep(PAGE);
    EXPECT(es_chan_give(es_out(chan), p) == NULL);
    es_drop(data);
    EXPECT(es_chan_recv(chan, &p) == ES_OK);
}

static void read_file(void)
{
    es_term term;
    EXPECT(es_file_read_all(path, &term) == ES_OK);
}

static void read_stream(void)
{
    int fds[2];
    EXPECT(es_pipe(fds) == ES_OK && es_write(fds[1], page, BYTES, ES_INFINITY) == BYTES);
    EXPECT(es_close(fds[1]) == ES_OK && es_active(fds[0], ES_INFINITY) == ES_OK);
    es_receive {
        es_case(ES_TUPLE(ES_ANY, fds[0])) /* tcp_closed */
            es_close(fds[0]);
    }
}

static void (*hold)(void);
static bool has_held_few;

static void hold_too_many(void)
{
    const int64_t before = memory_now();
    for (int i = 0; i < FEW; i++)
        hold();
    has_held_few = (memory_now() - before) / BYTES == FEW;
    for (int i = FEW; i < LIMIT_BYTES / BYTES; i++)
        hold();
}

#define WAY(way)                                                                                  \
    REAL_STORY(a_binary_counts_after_##way, 1, "")                                                \
    {                                                                                             \
        es_ref ref;                                                                               \
        hold = way;                                                                               \
        has_held_few = false;                                                                     \
        server = es_spawn(serve);                                                                 \
        es_spawn_opt(ES_WITH(.monitor = &ref, .memory_limit_bytes = LIMIT_BYTES), hold_too_many); \
        EXPECT_DOWN(ref, "killed");                                                               \
        EXPECT(has_held_few);                                                                     \
    }
WAY(keep)
WAY(build)
WAY(leave_in_builder)
WAY(encode)
WAY(decode)
WAY(call)
WAY(leave_in_mailbox)
WAY(give_struct)
WAY(take_from_channel)
WAY(read_file)
WAY(read_stream)

static void ignore(es_term argument)
{
    (void)argument;
}

STORY(the_argument_of_a_process_counts, "")
{
    es_ref ref;
    es_spawn_opt(ES_WITH(.monitor = &ref, .memory_limit_bytes = BYTES), ignore, PAGE);
    EXPECT_DOWN(ref, "killed");
}

STORY(a_binary_that_is_given_up_counts_no_longer, "")
{
    const int64_t before = memory_now();
    es_drop(es_call(es_spawn(serve), go, ES_INFINITY));
    es_drop(es_builder_finish(builder_with_page()));
    es_builder_free(builder_with_page());
    give_struct();
    es_receive {
        es_case(ES_TUPLE(ES_ANY, ES_ANY))
            EXPECT(memory_now() / BYTES == 1);
    }
    EXPECT(memory_now() == before);
}

int main(void)
{
    const int fd = mkstemp(path);
    if (fd < 0 || ftruncate(fd, BYTES) != 0 || close(fd) != 0)
        return 1;
    setenv("ES_REPORTS", "0", 1);
    be_quiet();
    const int failed = run_all_tests(NULL, NULL);
    unlink(path);
    return failed;
}
