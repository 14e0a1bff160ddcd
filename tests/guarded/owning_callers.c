/* owning_callers.c - an owner releases nothing that a library, libc or a static variable may still use. */
#include <dirent.h>
#include <engset.h>
#include <fcntl.h>
#include <malloc.h>
#include <pthread.h>
#include <sys/eventfd.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include "bounds.h"
#include "owning_story.h"

enum { MIB = 1 << 20 };

static void *volatile blocks[4];
static int fds[4];

/* ---- the log ---- */

static const char *awaited_text;
static _Atomic(int) match_count;

static es_err counts_matches(const es_log_event *event, void *state)
{
    (void)state;
    match_count += strstr(event->message, awaited_text) != NULL;
    return ES_OK;
}

static int count_warnings(void (*function)(void), const char *text)
{
    awaited_text = text;
    match_count = 0;
    EXPECT_INT(es_log_add_handler("test", ES_LOG_NOTICE, counts_matches, NULL), ES_OK);
    function();
    EXPECT_INT(es_log_remove_handler("test"), ES_OK);
    return match_count;
}

static void contains_libraries(void)
{
    EXPECT_INT(es_contain("libowning_named.so"), ES_OK);
    for (int i = 0; i < 2; i++)
        EXPECT_INT(es_contain("libowning_locking.so"), ES_OK);
}

REAL_STORY(es_contain_warns_once_about_a_library_with_locks, 1, "")
{
    locking_lock();
    EXPECT_INT(count_warnings(contains_libraries, "the library imports pthread_mutex_lock()"), 1);
}

/* ---- callbacks ---- */

static void allocates_and_opens(void)
{
    blocks[0] = realloc(malloc(1), 1000);
    blocks[1] = strdup("text");
    blocks[2] = named_allocate();
    blocks[3] = fopen("/dev/null", "r");
    fds[0] = open("/dev/null", O_RDONLY);
}

static void expect_owned(void (*function)(void), bool is_owned)
{
    EXPECT_INT(es_contain("libowning_named.so"), ES_OK);
    run(function);
    for (int i = 0; i < 4; i++)
        EXPECT_INT(is_released(blocks[i]), is_owned);
    EXPECT_INT(is_open(fds[0]), !is_owned);
}

static void below_named(void)
{
    named_call(allocates_and_opens);
}

static void below_unnamed(void)
{
    unnamed_call(below_named);
}

static void below_once(void)
{
    pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, allocates_and_opens);
}

static int compares(const void *left, const void *right)
{
    (void)left, (void)right;
    allocates_and_opens();
    return 0;
}

static void below_qsort(void)
{
    qsort((int[]){1, 2}, 2, sizeof(int), compares);
}

REAL_STORY(nothing_is_owned_below_an_uncontained_library_or_pthread_once, 1, "")
{
    expect_owned(below_unnamed, false);
    expect_owned(below_once, false);
    expect_owned(below_named, true);
    expect_owned(below_qsort, true);
}

static void allocates_below_unnamed(void)
{
    blocks[0] = malloc(1);
}

static void leaves_block(void)
{
    unnamed_call(allocates_below_unnamed);
}

static void leaves_block_twice(void)
{
    for (int i = 0; i < 2; i++)
        run(leaves_block);
}

REAL_STORY(the_log_names_the_line_of_such_a_block_once, 1, "")
{
    EXPECT_INT(count_warnings(leaves_block_twice, "from allocates_below_unnamed+"), 1);
}

REAL_STORY(with_owns_in_callbacks_it_owns_the_blocks_but_no_stream_or_descriptor, 1, "")
{
    EXPECT_INT(es_contain("libowning_named.so"), ES_OK);
    wait_for_end(es_spawn_opt(ES_WITH(.owns_allocations = true, .owns_in_callbacks = true), below_unnamed));
    for (int i = 0; i < 3; i++)
        EXPECT(is_released(blocks[i]));
    EXPECT(!is_released(blocks[3]));
    EXPECT(is_open(fds[0]));
}

static es_atom writer_reason;

static void opens_and_writes(void)
{
    fds[0] = memfd_create("output", 0);
    blocks[0] = fdopen(fds[0], "w");
    fputs("text", blocks[0]);
    fclose(fopen("/dev/null", "w"));
}

static void writes_below_unnamed(void)
{
    unnamed_call(opens_and_writes);
    es_exit(writer_reason);
}

REAL_STORY(a_stream_from_a_callback_stays_open_and_is_flushed_only_by_an_orderly_exit, 1, "")
{
    for (int is_orderly = 0; is_orderly < 2; is_orderly++) {
        writer_reason = is_orderly ? es_am_normal : es_am_badarg;
        run(writes_below_unnamed);
        EXPECT_INT(lseek(fds[0], 0, SEEK_END), is_orderly ? 4 : 0);
        fputs("more", blocks[0]);
        EXPECT_INT(fflush(blocks[0]), 0);
        EXPECT_INT(lseek(fds[0], 0, SEEK_END), 8);
        EXPECT_INT(fclose(blocks[0]), 0);
    }
}

static int allocated_count, wanted_count;
static bool has_left_library;

static void allocates_many(void)
{
    for (allocated_count = 0; allocated_count < wanted_count; allocated_count++)
        blocks[0] = malloc(1000);
}

static void allocates_many_below_library(void)
{
    has_left_library = false;
    unnamed_call(allocates_many);
    has_left_library = true;
}

static void expect_kill_at_limit(int count)
{
    es_ref monitor;
    wanted_count = count;
    const es_pid pid =
        es_spawn_opt(ES_WITH(.owns_allocations = true, .memory_limit_bytes = MIB, .monitor = &monitor),
                     allocates_many_below_library);
    EXPECT(got_down(monitor, pid, es_am_killed));
    EXPECT(!is_released(blocks[0]));
}

REAL_STORY(such_blocks_count_for_the_limit_and_the_library_may_finish_up_to_twice_that, 1, "")
{
    expect_kill_at_limit(1500);
    EXPECT(has_left_library);
    expect_kill_at_limit(10000);
    EXPECT_COMPARE(allocated_count, <, 2100);
}

/* ---- streams without an owner ---- */

static void lends_to_streams(void)
{
    blocks[0] = unnamed_fdopen(fds[0] = open("/dev/null", O_WRONLY));
    blocks[1] = malloc(BUFSIZ);
    setvbuf(blocks[0], blocks[1], _IOFBF, BUFSIZ);
    blocks[2] = malloc(10);
    fds[1] = open("/", O_RDONLY);
    ES_UNOWNED {
        EXPECT(fmemopen(blocks[2], 10, "w") != NULL);
        EXPECT(fdopendir(fds[1]) != NULL);
    }
    putenv(blocks[3] = strdup("OWNING=1"));
}

REAL_STORY(what_libc_keeps_for_a_stream_or_the_environment_stays, 1, "")
{
    run(lends_to_streams);
    for (int i = 0; i < 4; i++)
        EXPECT(!is_released(blocks[i]));
    EXPECT(is_open(fds[0]));
    EXPECT(is_open(fds[1]));
}

static bool closes_cookie_stream;
static int write_count;

static ssize_t counts_writes(void *cookie, const char *bytes, size_t size)
{
    (void)cookie, (void)bytes;
    write_count++;
    return (ssize_t)size;
}

static void opens_cookie_stream(void)
{
    allocates_and_opens();
    fds[1] = fileno(fdopen(dup(fds[0]), "r"));
    FILE *file = fopencookie(blocks[0], "w", (cookie_io_functions_t){.write = counts_writes});
    if (closes_cookie_stream)
        fclose(file);
    else
        fputs("text", file);
    es_exit(es_am_badarg);
}

REAL_STORY(an_open_stream_of_fopencookie_keeps_everything_and_gets_no_output_after_a_crash, 1, "")
{
    closes_cookie_stream = true;
    expect_owned(opens_cookie_stream, true);
    closes_cookie_stream = false;
    expect_owned(opens_cookie_stream, false);
    EXPECT(is_open(fds[1]));
    fflush(NULL);
    EXPECT_INT(write_count, 0);
}

static void writes_beside_cookie_stream(void)
{
    EXPECT(fopencookie(NULL, "w", (cookie_io_functions_t){0}) != NULL);
    FILE *file = tmpfile();
    fds[0] = fileno(file);
    fputs("text", file);
}

REAL_STORY(a_stream_that_stays_open_is_flushed_after_a_normal_exit, 1, "")
{
    run(writes_beside_cookie_stream);
    EXPECT_INT(lseek(fds[0], 0, SEEK_END), 4);
}

static void buffers_in_local_array(void)
{
    char buffer[BUFSIZ];
    EXPECT(fopencookie(NULL, "w", (cookie_io_functions_t){0}) != NULL);
    blocks[0] = tmpfile();
    setvbuf(blocks[0], buffer, _IOFBF, sizeof buffer);
    fputs("text", blocks[0]);
    es_exit(es_am_normal);
}

REAL_STORY(a_stream_that_stays_open_does_not_write_the_stack_of_another_process, 1, "")
{
    run(buffers_in_local_array);
    fflush(NULL);
    EXPECT_INT(lseek(fileno(blocks[0]), 0, SEEK_END), 0);
}

/* ---- descriptors ---- */

REAL_STORY(with_except_descriptors_it_owns_streams_but_no_bare_descriptor, 1, "")
{
    wait_for_end(
        es_spawn_opt(ES_WITH(.owns_allocations = true, .except_descriptors = true), allocates_and_opens));
    EXPECT(is_released(blocks[0]));
    EXPECT(is_released(blocks[3]));
    EXPECT(is_open(fds[0]));
}

static void (*closer)(int fd);

static void by_system_call(int fd)
{
    syscall(SYS_close, fd);
}

static void by_range(int fd)
{
    close_range((unsigned)fd, (unsigned)fd, 0);
}

static void by_system_call_for_range(int fd)
{
    syscall(SYS_close_range, fd, fd, 0);
}

/* All eventfds have the same inode. No other thread uses so high a number. */
static void reuses_number(void)
{
    enum { HIGH = 700 };
    const int fd = fcntl(eventfd(0, 0), F_DUPFD, HIGH);
    closer(fd);
    ES_UNOWNED
        fds[0] = fcntl(eventfd(0, 0), F_DUPFD, HIGH);
    EXPECT_INT(fds[0], fd);
}

REAL_STORY(a_close_by_syscall_or_close_range_ends_the_ownership, 1, "")
{
    void (*const closers[])(int) = {by_system_call, by_range, by_system_call_for_range, closefrom};
    for (size_t i = 0; i < sizeof closers / sizeof *closers; i++) {
        closer = closers[i];
        run(reuses_number);
        EXPECT_INT(close(fds[0]), 0);
    }
}

/* ---- pointers that outlast the owner ---- */

struct entry {
    char *name;
    struct entry *older;
};
static struct entry *volatile *table; /* a live block */

static void leaves_pointers(void)
{
    blocks[0] = strdup("static") + 1;
    blocks[1] = memset(malloc(MIB), 1, MIB);
    blocks[2] = fopen("/dev/null", "w");
    struct entry *entry = malloc(sizeof *entry);
    entry->name = strdup("indirect");
    entry->older = table[0];
    table[0] = entry;
}

static void leaves_garbage(void)
{
    for (int i = 0; i < 100; i++) {
        void *volatile small = malloc(9), *volatile large = malloc(1000);
        (void)small, (void)large;
    }
}

/* Far more than the quarantine holds. */
static void release_much(void)
{
    for (int i = 0; i < 400; i++)
        run(leaves_garbage);
}

REAL_STORY(a_released_block_keeps_its_contents_and_stays_forbidden_while_a_pointer_leads_to_it, 1, "")
{
    const size_t page = (size_t)getpagesize();
    void *guard = aligned_alloc(page, page);
    EXPECT_INT(mprotect(guard, page, PROT_NONE), 0);
    table = calloc(1, sizeof *table);
    run(leaves_pointers);
    run(leaves_pointers);
    const size_t before = mallinfo2().uordblks;
    release_much();
    EXPECT_COMPARE(mallinfo2().uordblks, <, before + 12 * MIB);
    char *name = unnamed_read(&((struct entry *)unnamed_read(&table[0]->older))->name);
    void *const kept[] = {blocks[0], blocks[1], blocks[2], table[0], name};
    for (size_t i = 0; i < sizeof kept / sizeof *kept; i++)
        EXPECT(is_released(kept[i]));
    EXPECT(unnamed_equals(blocks[0], "tatic"));
    EXPECT(unnamed_equals(name, "indirect"));
    EXPECT(unnamed_read((char *)blocks[1] + MIB / 2) != NULL);
}

static void allocates_text(void)
{
    blocks[0] = strdup("first");
    blocks[1] = strdup("second");
}

static void library_frees(void)
{
    run(allocates_text);
    unnamed_free(blocks[0]);
    EXPECT_TEXT(unnamed_resize(blocks[1], 100), "second");
}

REAL_STORY(a_library_may_free_or_resize_a_released_block_and_the_log_names_es_disown, 1, "")
{
    EXPECT_COMPARE(count_warnings(library_frees, "pass it to es_disown()"), >, 0);
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
