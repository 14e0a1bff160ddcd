/* share.c - proves that a child never uses a descriptor that its parent has closed. */
#include "port/share.h"

#include <engset.h>
#include "bounds.h"
#include "expect.h"
#include "quiet.h"

ES_ATOMS(ready);

static int ends[2];
static _Atomic(int) bytes_written;

static void writes_late(void *unused)
{
    (void)unused;
    for (int i = 0; i < 100; i++)
        es_yield();
    bytes_written += es_write(ends[0], "x", 1, 0) == 1;
}

/* It traps exits, so its link alone would not terminate it. */
static void borrows(es_term observer)
{
    es_trap_exit(true);
    EXPECT_INT(es_own(NULL, writes_late), ES_OK);
    es_send(observer, ready);
    waits();
}

static void lends_to_two(es_term observer)
{
    EXPECT_INT(es_stream_pair(ends), ES_OK);
    esi_spawn_borrower(borrows, ES_T(observer));
    esi_spawn_borrower(borrows, ES_T(observer));
    exits_when_told();
}

STORY(borrowers_stop_before_their_descriptors_are_closed, "")
{
    for (int is_killed = 0; is_killed < 2; is_killed++) {
        const es_pid parent = es_spawn(lends_to_two, es_self());
        bytes_written = 0;
        EXPECT(got(ES_T(ready)));
        EXPECT(got(ES_T(ready)));
        if (is_killed)
            es_send_exit(parent, es_am_kill);
        else
            tell_to_exit(parent, es_am_normal);
        EXPECT_GONE(parent);
        EXPECT_INT(bytes_written, 2);
    }
}

static int64_t memory_after_borrowers(int count)
{
    es_info info = {0};
    for (int i = 0; i < count; i++)
        wait_for_end(esi_spawn_borrower(exits, ES_T(es_am_normal)));
    es_sleep(1);
    EXPECT(es_process_info(es_self(), &info));
    return info.memory_bytes + info.runtime_bytes;
}

static void restarts_borrowers(void)
{
    const int64_t before = memory_after_borrowers(2);
    EXPECT_INT(memory_after_borrowers(100), before);
}

SIMULATED_STORY(a_parent_keeps_no_record_of_earlier_borrowers, "")
{
    EXPECT_GONE(es_spawn(restarts_borrowers));
}

static void closes(es_term unused)
{
    (void)unused;
    EXPECT_INT(es_close(ends[0]), ES_OK);
}

STORY(a_child_owns_its_descriptor_from_its_first_statement, "")
{
    EXPECT_INT(es_stream_pair(ends), ES_OK);
    const es_pid child = esi_spawn_owner(NULL, ends[0], closes, ES_T(ready));
    EXPECT_INT(es_close(ends[0]), ES_ENOTFOUND);
    EXPECT_GONE(child);
}

STORY(a_failed_spawn_leaves_the_descriptor_to_the_parent, "")
{
    EXPECT_INT(es_stream_pair(ends), ES_OK);
    EXPECT_INT(es_register(ready, es_self()), ES_OK);
    EXPECT(es_pid_is_none(esi_spawn_owner(ES_WITH(.name = "ready"), ends[0], closes, ES_T(ready))));
    EXPECT_INT(es_close(ends[0]), ES_OK);
}

int main(void)
{
    be_quiet();
    return run_all_tests(NULL, NULL);
}
