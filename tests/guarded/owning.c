/* owning.c - what a process with .owns_allocations owns, and what its end releases. */
#include <dirent.h>
#include <engset.h>
#include <errno.h>
#include <fcntl.h>
#include <malloc.h>
#include <pthread.h>
#include <semaphore.h>
#include <setjmp.h>
#include <sys/socket.h>
#include <wchar.h>
#include "descriptors.h"
#include "bounds.h"
#include "owning_story.h"

ES_ATOMS(ready, go, crash);

static int *volatile nowhere;
static void *volatile blocks[16];
static int fds[16];

/* ---- blocks ---- */

enum { KINDS = 14 };

static void allocates_each_kind(void)
{
    char *text = NULL;
    void *aligned;
    size_t size = 0;
    blocks[0] = malloc(10);
    blocks[1] = calloc(10, 10);
    blocks[2] = realloc(malloc(1), 1 << 20);
    blocks[3] = reallocarray(NULL, 2, 3);
    blocks[4] = aligned_alloc(4096, 4096);
    EXPECT_INT(posix_memalign(&aligned, 64, 1), 0);
    blocks[5] = aligned;
    blocks[6] = strdup("text");
    blocks[7] = strndup("text", 2);
    blocks[8] = wcsdup(L"text");
    FILE *file = fmemopen("line\n", 5, "r");
    EXPECT_INT(getline(&text, &size, file), 5);
    blocks[9] = text;
    EXPECT_INT(asprintf(&text, "%500d", 1), 500);
    blocks[10] = text;
    blocks[11] = realpath("/", NULL);
    blocks[12] = getcwd(NULL, 0);
    blocks[13] = file;
    EXPECT_TEXT(blocks[7], "te");
    EXPECT(wcscmp(blocks[8], L"text") == 0);
    EXPECT((uintptr_t)blocks[4] % 4096 == 0);
}

static void expect_released(int count, bool expected)
{
    for (int i = 0; i < count; i++)
        EXPECT_INT(is_released(blocks[i]) ? i : -1, expected ? i : -1);
}

static void allocates_and_crashes(void)
{
    allocates_each_kind();
    *nowhere = 1;
}

static void allocates_and_waits(void)
{
    allocates_each_kind();
    es_send_exit(es_self(), es_am_kill);
    es_sleep(ES_INFINITY);
}

STORY(each_end_releases_each_kind_of_block, "")
{
    run(allocates_each_kind);
    expect_released(KINDS, true);
    run(allocates_and_waits);
    expect_released(KINDS, true);
}

REAL_STORY(a_crash_releases_them_too, 1, "")
{
    run(allocates_and_crashes);
    expect_released(KINDS, true);
}

static void spawns_a_child(void)
{
    wait_for_end(es_spawn(allocates_each_kind));
}

REAL_STORY(a_process_without_the_option_owns_none_and_a_child_does_not_inherit_it, 1, "")
{
    run(spawns_a_child);
    expect_released(KINDS, false);
}

static void calls_libraries(void)
{
    blocks[0] = unnamed_allocate();
    blocks[1] = realloc(unnamed_allocate(), 100);
    blocks[2] = unnamed_duplicate();
    fds[0] = unnamed_open();
    blocks[3] = named_allocate();
    fds[1] = named_open();
}

REAL_STORY(a_library_owns_only_after_es_contain, 1, "")
{
    EXPECT_INT(es_contain("libowning_named.so"), ES_OK);
    run(calls_libraries);
    expect_released(3, false);
    EXPECT(is_released(blocks[3]));
    EXPECT(is_open(fds[0]));
    EXPECT(!is_open(fds[1]));
    close(fds[0]);
}

/* glibc leaves in `_fileno` what malloc() has returned. */
static void closes_stream_in_memory(void)
{
    char *text;
    size_t size;
    fds[0] = open("/dev/null", O_RDONLY | O_CLOEXEC);
    FILE *file = open_memstream(&text, &size);
    file->_fileno = fds[0];
    EXPECT_INT(fclose(file), 0);
    free(text);
}

REAL_STORY(fclose_of_a_stream_in_memory_leaves_each_descriptor_owned, 1, "")
{
    run(closes_stream_in_memory);
    EXPECT(!is_open(fds[0]));
}

static void *thread_resizes(void *unused)
{
    blocks[0] = realloc(blocks[0], 5000);
    free(blocks[1]);
    return unused;
}

static void lends_to_a_thread(void)
{
    pthread_t thread;
    blocks[0] = malloc(10);
    blocks[1] = malloc(10);
    EXPECT_INT(pthread_create(&thread, NULL, thread_resizes, NULL), 0);
    pthread_join(thread, NULL);
    ES_UNOWNED
        blocks[0] = realloc(blocks[0], 50000);
}

REAL_STORY(any_thread_may_free_a_block_and_realloc_keeps_the_owner, 1, "")
{
    run(lends_to_a_thread);
    expect_released(2, true);
}

/* ---- giving up ---- */

static void gives_up(void)
{
    static jmp_buf target;
    ES_UNOWNED {
        ES_UNOWNED
            blocks[0] = strdup("inner");
        es_sleep(1);
        blocks[1] = malloc(1);
        fds[0] = open("/dev/null", O_RDONLY);
    }
    blocks[2] = malloc(1);
    EXPECT_INT(es_disown(blocks[2]), ES_OK);
    EXPECT_INT(es_disown(blocks[2]), ES_ENOTFOUND);
    blocks[2] = realloc(blocks[2], 1000);
    blocks[3] = fopen("/dev/null", "r");
    EXPECT_INT(es_disown(blocks[3]), ES_OK);
    EXPECT_INT(es_disown(&target), ES_ENOTFOUND);
    if (!setjmp(target)) {
        ES_UNOWNED
            longjmp(target, 1);
    }
    blocks[4] = malloc(1);
}

REAL_STORY(what_is_unowned_or_given_up_outlives_the_process, 1, "")
{
    run(gives_up);
    expect_released(4, false);
    EXPECT(is_released(blocks[4]));
    EXPECT_INT(close(fds[0]), 0);
    EXPECT_INT(fclose(blocks[3]), 0);
}

/* ---- descriptors and streams ---- */

enum { FD_KINDS = 11 };

static void opens_each_kind(void)
{
    fds[0] = open("/dev/null", O_RDONLY);
    fds[1] = dup(fds[0]);
    fds[2] = fcntl(fds[0], F_DUPFD_CLOEXEC, 0);
    fds[3] = socket(AF_UNIX, SOCK_STREAM, 0);
    EXPECT_INT(pipe(&fds[4]), 0);
    fds[6] = fileno(blocks[0] = fopen("/dev/null", "r"));
    fds[7] = fileno(blocks[1] = fdopen(dup(fds[0]), "r"));
    fds[8] = fileno(blocks[2] = tmpfile());
    fds[9] = dirfd(blocks[3] = opendir("/"));
    fds[10] = fileno(blocks[4] = freopen("/dev/zero", "r", fopen("/dev/null", "r")));
    for (int i = 0; i < FD_KINDS; i++)
        EXPECT(is_open(fds[i]));
    *nowhere = 1;
}

REAL_STORY(the_end_closes_each_kind_of_descriptor_and_stream, 1, "")
{
    run(opens_each_kind);
    for (int i = 0; i < FD_KINDS; i++)
        EXPECT_INT(is_open(fds[i]) ? i : -1, -1);
    expect_released(5, true);
}

static es_pid first;

static void closes_and_borrows(void)
{
    close(open("/dev/null", O_RDONLY));
    fclose(fopen("/dev/null", "r"));
    close(fileno(fopen("/dev/null", "r")));
    blocks[0] = fdopen(fds[0], "r");
    es_send(first, ready);
    got(go);
}

REAL_STORY(a_number_that_it_has_closed_or_only_borrowed_stays_open, 1, "")
{
    first = es_self();
    fds[0] = open("/dev/null", O_RDONLY);
    const es_pid pid = start(closes_and_borrows);
    EXPECT(got(ready));
    for (int i = 1; i < 4; i++)
        fds[i] = open("/dev/null", O_RDONLY);
    es_send(pid, go);
    wait_for_end(pid);
    for (int i = 1; i < 4; i++)
        EXPECT_INT(close(fds[i]), 0);
    EXPECT_INT(fclose(blocks[0]), 0);
}

static void writes(void)
{
    fputs("text", fdopen(dup(fds[1]), "w"));
}

static void writes_and_crashes(void)
{
    writes();
    *nowhere = 1;
}

static void writes_and_exits(void)
{
    writes();
    es_exit(crash);
}

static void writes_and_shuts_down(void)
{
    writes();
    es_exit(ES_TUPLE(es_am_shutdown, go));
}

static int bytes_written_by(void (*function)(void))
{
    char bytes[8];
    EXPECT_INT(pipe(fds), 0);
    run(function);
    close(fds[1]);
    const int count = (int)read(fds[0], bytes, sizeof bytes);
    close(fds[0]);
    return count;
}

REAL_STORY(unwritten_output_is_discarded_after_a_crash_and_written_otherwise, 1, "")
{
    EXPECT_INT(bytes_written_by(writes), 4);
    EXPECT_INT(bytes_written_by(writes_and_shuts_down), 4);
    EXPECT_INT(bytes_written_by(writes_and_crashes), 0);
    EXPECT_INT(bytes_written_by(writes_and_exits), 0);
}

static sem_t is_locked, may_unlock;

static void *thread_locks(void *file)
{
    flockfile(file);
    sem_post(&is_locked);
    while (sem_wait(&may_unlock) != 0)
        continue;
    funlockfile(file);
    return NULL;
}

static pthread_t locker;

static void leaves_a_locked_file(void)
{
    blocks[0] = fopen("/dev/null", "w");
    blocks[1] = malloc(BUFSIZ);
    setbuf(blocks[0], blocks[1]);
    EXPECT_INT(pthread_create(&locker, NULL, thread_locks, blocks[0]), 0);
    while (sem_wait(&is_locked) != 0)
        continue;
}

REAL_STORY(a_locked_file_leaks_with_its_descriptor_and_its_buffer, 1, "")
{
    sem_init(&is_locked, 0, 0);
    sem_init(&may_unlock, 0, 0);
    run(leaves_a_locked_file);
    sem_post(&may_unlock);
    pthread_join(locker, NULL);
    expect_released(2, false);
    EXPECT_INT(fclose(blocks[0]), 0);
}

/* ---- the order ---- */

static void uses_all(void *unused)
{
    (void)unused;
    expect_released(2, false);
    EXPECT(is_open(fds[0]));
    blocks[2] = malloc(1);
}

static void registers_first(void)
{
    EXPECT_INT(es_own(fds, uses_all), ES_OK);
    blocks[0] = malloc(1);
    blocks[1] = fopen("/dev/null", "r");
    fds[0] = open("/dev/null", O_RDONLY);
}

REAL_STORY(destructors_run_first, 1, "")
{
    run(registers_first);
    expect_released(3, true);
}

static _Atomic(bool) is_in_library;

static void blocks_in_a_library(void)
{
    blocks[0] = malloc(1);
    unnamed_insist(fds[0], &is_in_library);
}

REAL_STORY(a_stranded_process_keeps_its_blocks_until_its_call_returns, 1, "")
{
    is_in_library = false;
    EXPECT_INT(pipe(fds), 0);
    const es_pid pid = start(blocks_in_a_library);
    while (!is_in_library)
        es_sleep(1);
    es_send_exit(pid, es_am_kill);
    wait_for_end(pid);
    EXPECT(!is_released(blocks[0]));
    close(fds[1]);
    while (!is_released(blocks[0]))
        es_sleep(1);
    close(fds[0]);
}

static bool opens_stream;

/* The kill arrives when the owned call returns. */
static void allocates_after_a_library(void)
{
    blocks_in_a_library();
    blocks[1] = malloc(1);
    if (opens_stream)
        blocks[2] = fopen("/dev/null", "r");
    else
        fds[1] = open("/dev/null", O_RDONLY);
}

static void expect_late_resources_are_released(void)
{
    const int before = descriptors_open();
    is_in_library = false;
    EXPECT_INT(pipe(fds), 0);
    const es_pid pid = start(allocates_after_a_library);
    REPEAT_UNTIL(is_in_library, es_sleep(1));
    es_send_exit(pid, es_am_kill);
    wait_for_end(pid);
    close(fds[1]);
    REPEAT_UNTIL(is_released(blocks[0]), es_sleep(1)); /* the oldest goes last */
    EXPECT(is_released(blocks[1]));
    close(fds[0]);
    REPEAT_UNTIL(descriptors_open() <= before, es_sleep(1));
}

REAL_STORY(a_stranded_process_owns_what_it_gets_before_its_end, 1, "")
{
    opens_stream = true;
    expect_late_resources_are_released();
    opens_stream = false;
    expect_late_resources_are_released();
}

static void is_never_run(void)
{
    EXPECT(false);
}

REAL_STORY(a_spawn_that_fails_leaves_nothing, 1, "")
{
    EXPECT_INT(es_register(ready, es_self()), ES_OK);
    EXPECT(es_pid_is_none(es_spawn_opt(ES_WITH(.owns_allocations = true, .name = "ready"), is_never_run)));
}

/* ---- the limit ---- */

enum { MIB = 1 << 20 };

static volatile int allocated_count;
static volatile bool was_interrupted;

static void notes_interruption(void *unused)
{
    (void)unused;
    was_interrupted = es_was_interrupted();
}

static void grows(void)
{
    EXPECT_INT(es_own(fds, notes_interruption), ES_OK);
    for (int i = 0; i < 10000; i++)
        free(blocks[0] = malloc(1000));
    for (allocated_count = 0; allocated_count < 10000; allocated_count++)
        blocks[0] = malloc(1000);
}

static void grows_one_block(void)
{
    blocks[0] = NULL;
    for (allocated_count = 1; allocated_count < 10000; allocated_count++)
        blocks[0] = realloc(blocks[0], 1000 * (size_t)allocated_count);
}

static void reads_an_endless_line(void)
{
    char *line = NULL;
    size_t size = 0;
    EXPECT_INT(getline(&line, &size, fopen("/dev/zero", "r")), -1);
    EXPECT_INT(errno, ENOMEM);
}

static void expect_end_at_limit(void (*function)(void), es_atom reason)
{
    es_ref monitor;
    const es_pid pid = es_spawn_opt(
        ES_WITH(.owns_allocations = true, .memory_limit_bytes = MIB, .monitor = &monitor), function);
    EXPECT(got_down(monitor, pid, reason));
}

REAL_STORY(blocks_count_for_the_memory_limit, 1, "")
{
    expect_end_at_limit(grows, es_am_killed);
    EXPECT(allocated_count > 800 && allocated_count < 1050);
    EXPECT(was_interrupted);
    expect_end_at_limit(grows_one_block, es_am_killed);
    EXPECT(allocated_count > 800 && allocated_count < 1050);
    expect_end_at_limit(reads_an_endless_line, es_am_normal);
}

static void measures(void)
{
    const int64_t before = own_memory_bytes();
    blocks[0] = realloc(malloc(1), MIB);
    blocks[0] = realloc(blocks[0], MIB - 1);
    EXPECT(own_memory_bytes() - before >= MIB);
    free(blocks[0]);
    EXPECT_INT(own_memory_bytes(), before);
}

REAL_STORY(blocks_show_in_the_memory_of_the_process, 1, "")
{
    run(measures);
}

/* ---- children, pools and listeners ---- */

static es_answer allocator_init(int *self, es_term args)
{
    (void)self, (void)args;
    blocks[0] = malloc(1);
    es_send(first, ES_TUPLE(ready, es_self()));
    return es_ok();
}

ES_SERVER(allocator, int, .init = allocator_init);
ES_POOL(allocator_pool, .worker = &allocator, .owns_allocations = true);
ES_LISTENER(allocator_listener, .server = &allocator, .address = "127.0.0.1:0", .owns_allocations = true);

static es_err allocator_start(es_term args, es_started *out)
{
    out->pid = es_start_link(&allocator, args);
    return ES_OK;
}

ES_SUPERVISOR(by_behaviour, ES_CHILDREN({.id = "a", .behaviour = &allocator, .owns_allocations = true}));
ES_SUPERVISOR(by_function, ES_CHILDREN({.id = "a", .start = allocator_start, .owns_allocations = true}));

static void expect_release_at_stop(es_pid parent)
{
    es_pid pid;
    es_receive {
        es_case(ES_TUPLE(ready, &pid)) {
        }
    }
    EXPECT(!is_released(blocks[0]));
    es_send_exit(parent, es_am_kill);
    wait_for_end(pid);
    EXPECT(is_released(blocks[0]));
}

REAL_STORY(a_child_a_pool_and_a_listener_have_the_option, 1, "")
{
    es_address address;
    first = es_self();
    expect_release_at_stop(es_start(&by_behaviour, ES_NIL));
    expect_release_at_stop(es_start(&by_function, ES_NIL));
    expect_release_at_stop(es_start(&allocator_pool, ES_NIL));
    const es_pid listener = es_start(&allocator_listener, ES_NIL);
    EXPECT_INT(es_listener_address(listener, &address), ES_OK);
    EXPECT(es_connect(&address, ES_INFINITY) >= 0);
    expect_release_at_stop(listener);
}

static void accepts(void)
{
    fds[1] = named_accept(fds[0]);
}

REAL_STORY(a_cooperating_accept_is_owned_too, 1, "")
{
    struct sockaddr_storage address = {.ss_family = AF_UNIX};
    socklen_t size = sizeof address;
    EXPECT_INT(es_contain("libowning_named.so"), ES_OK);
    EXPECT_INT(es_cooperate("libowning_named"), ES_OK);
    fds[0] = socket(AF_UNIX, SOCK_STREAM, 0);
    fds[2] = socket(AF_UNIX, SOCK_STREAM, 0);
    EXPECT_INT(bind(fds[0], (struct sockaddr *)&address, sizeof address.ss_family), 0);
    EXPECT_INT(listen(fds[0], 1), 0);
    EXPECT_INT(getsockname(fds[0], (struct sockaddr *)&address, &size), 0);
    EXPECT_INT(connect(fds[2], (struct sockaddr *)&address, size), 0);
    run(accepts);
    EXPECT(fds[1] >= 0);
    EXPECT(!is_open(fds[1]));
    close(fds[0]);
    close(fds[2]);
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
