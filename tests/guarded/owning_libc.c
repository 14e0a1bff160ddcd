/* owning_libc.c - the end of a process with .owns_allocations harms nothing that libc, a library or another process
 * still uses. */
#include <engset.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <pwd.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <time.h>
#include "bounds.h"
#include "owning_story.h"

ES_ATOMS(ready, go);

static void *volatile blocks[4];
static int fds[2];
static es_pid first;

/* ---- what others keep ---- */

static void uses_state_of_libc(void)
{
    const time_t now = 0;
    EXPECT_INT(setenv("ES_TEST_OWNING", "text", true), 0);
    blocks[0] = getenv("ES_TEST_OWNING");
    blocks[1] = localtime(&now);
    blocks[2] = (void *)localtime(&now)->tm_zone;
    blocks[3] = getpwuid(0);
}

REAL_STORY(what_libc_keeps_stays, 1, "")
{
    run(uses_state_of_libc);
    for (int i = 0; i < 4; i++)
        EXPECT_INT(blocks[i] && is_released(blocks[i]) ? i : -1, -1);
}

static void calls_jumping_library(void)
{
    for (int i = 0; i < 2; i++) /* the runtime remembers calls */
        blocks[0] = unnamed_jump_to_malloc();
    EXPECT_INT(unnamed_jump_to_pipe(fds), 0);
}

REAL_STORY(a_tail_call_of_an_unnamed_library_is_not_the_programs, 1, "")
{
    run(calls_jumping_library);
    EXPECT(!is_released(blocks[0]));
    EXPECT(is_open(fds[0]));
    close(fds[0]);
    close(fds[1]);
}

static void fills_a_block_of_nobody(void)
{
    blocks[0] = malloc(PATH_MAX);
    EXPECT_INT(es_disown(blocks[0]), ES_OK);
    EXPECT(realpath("/", blocks[0]) != NULL);
    EXPECT(getcwd(blocks[0], PATH_MAX) != NULL);
}

REAL_STORY(a_buffer_that_libc_only_fills_keeps_its_owner, 1, "")
{
    run(fills_a_block_of_nobody);
    EXPECT(!is_released(blocks[0]));
}

/* ---- a number that another process gets ---- */

static void wait_for_other_opener(void)
{
    es_send(first, ready);
    got(go);
}

static void fails_to_reopen(void)
{
    blocks[0] = fopen("/dev/null", "r");
    EXPECT(freopen("/dev/null/missing", "r", blocks[0]) == NULL);
    wait_for_other_opener();
}

static void opens_in_child_of_vfork(void)
{
    const pid_t child = vfork(); /* NOLINT(clang-analyzer-security.insecureAPI.vfork): programs do this */
    if (child == 0)
        _exit(open("/dev/null", O_RDONLY) < 0); /* NOLINT(clang-analyzer-unix.Vfork) */
    while (waitpid(child, NULL, 0) < 0 && errno == EINTR)
        continue;
    wait_for_other_opener();
}

/* The watchdog may have a number for a moment, so this opens several. */
static void expect_later_descriptors_to_stay(void (*function)(void))
{
    enum { COUNT = 4 };
    int later[COUNT];
    first = es_self();
    const es_pid pid = start(function);
    EXPECT(got(ready));
    for (int i = 0; i < COUNT; i++)
        later[i] = open("/dev/null", O_RDONLY);
    es_send(pid, go);
    wait_for_end(pid);
    for (int i = 0; i < COUNT; i++)
        EXPECT_INT(close(later[i]), 0);
}

REAL_STORY(a_failed_freopen_ends_the_ownership_of_the_number, 1, "")
{
    expect_later_descriptors_to_stay(fails_to_reopen);
    EXPECT(is_released(blocks[0]));
}

REAL_STORY(what_a_child_of_vfork_opens_is_not_owned, 1, "")
{
    expect_later_descriptors_to_stay(opens_in_child_of_vfork);
}

/* The watchdog may take the number for a moment. */
static void reopens_standard_input(void)
{
    close(STDIN_FILENO);
    for (int fd; (fd = open("/dev/null", O_RDONLY)) > STDIN_FILENO;)
        close(fd);
}

REAL_STORY(a_standard_descriptor_is_never_owned, 1, "")
{
    run(reopens_standard_input);
    EXPECT(is_open(STDIN_FILENO));
}

/* ---- the output of streams ---- */

/* The second read waits until the process has closed its end of the pipe. A stranded one does that late. */
static const char *text_written_by(void (*function)(void))
{
    static char text[16];
    memset(text, 0, sizeof text);
    EXPECT_INT(pipe(fds), 0);
    run(function);
    close(fds[1]);
    EXPECT(read(fds[0], text, sizeof text - 1) >= 0);
    EXPECT_INT(read(fds[0], &(char){0}, 1), 0);
    close(fds[0]);
    return text;
}

static void writes_into_local_buffer(void)
{
    char buffer[BUFSIZ];
    blocks[0] = fdopen(dup(fds[1]), "w");
    setbuf(blocks[0], buffer);
    fputs("text", blocks[0]);
    es_exit(es_am_shutdown);
}

REAL_STORY(a_buffer_on_the_stack_is_not_written_since_its_frame_is_gone, 1, "")
{
    EXPECT_TEXT(text_written_by(writes_into_local_buffer), "");
    EXPECT(is_released(blocks[0]));
}

static void writes_into_two_streams(void)
{
    const int fd = dup(fds[1]);
    blocks[0] = fdopen(fd, "w");
    blocks[1] = fdopen(fd, "w");
    fputs("old", blocks[0]);
    fputs("new", blocks[1]);
}

/* glibc lists the newest stream first, and fclose() searches that list. */
REAL_STORY(streams_may_share_a_descriptor_and_the_newest_is_closed_first, 1, "")
{
    EXPECT_TEXT(text_written_by(writes_into_two_streams), "newold");
    EXPECT(is_released(blocks[0]));
    EXPECT(is_released(blocks[1]));
}

static void writes_into_memory(void)
{
    fputs("text", fmemopen(blocks[0], 8, "w"));
}

REAL_STORY(a_stream_in_memory_is_not_written, 1, "")
{
    char buffer[8] = "";
    blocks[0] = buffer;
    run(writes_into_memory);
    EXPECT_TEXT(buffer, "");
}

static void writes_and_loses_its_number(void)
{
    blocks[0] = fopen("/dev/null", "w");
    fputs("text", blocks[0]);
    EXPECT(syscall(SYS_dup3, fds[1], fileno(blocks[0]), 0) >= 0); /* the node does not notice this */
}

static void closes_what_a_writer_has_left(void)
{
    run(writes_and_loses_its_number);
    if (EXPECT(!is_released(blocks[0])))
        EXPECT_INT(fclose(blocks[0]), 0);
}

REAL_STORY(output_never_reaches_another_file_with_the_same_number, 1, "")
{
    EXPECT_TEXT(text_written_by(closes_what_a_writer_has_left), "");
}

static _Atomic(bool) is_computing;

static void writes_and_computes(void)
{
    fputs("text", fdopen(dup(fds[1]), "w"));
    for (;;)
        is_computing = true;
}

static void interrupts_a_writer(void)
{
    is_computing = false;
    const es_pid pid = start(writes_and_computes);
    REPEAT_UNTIL(is_computing, es_sleep(1));
    es_send_exit(pid, es_am_shutdown);
    wait_for_end(pid);
}

REAL_STORY(a_shutdown_that_interrupts_the_process_discards_its_output, 1, "")
{
    EXPECT_TEXT(text_written_by(interrupts_a_writer), "");
}

/* ---- the limit ---- */

enum { LIMIT_BYTES = 1 << 20, TEXT_BYTES = 1000, TEXTS_MAX = 10000 };

static volatile int text_count;

static void prints_texts(void)
{
    char *text;
    for (text_count = 0; text_count < TEXTS_MAX; text_count++)
        EXPECT_INT(asprintf(&text, "%*d", TEXT_BYTES, 1), TEXT_BYTES);
}

REAL_STORY(what_libc_allocates_for_the_process_ends_it_at_the_memory_limit, 1, "")
{
    es_ref monitor;
    const es_pid pid = es_spawn_opt(
        ES_WITH(.owns_allocations = true, .memory_limit_bytes = LIMIT_BYTES, .monitor = &monitor),
        prints_texts);
    wait_for_end(pid);
    EXPECT_COMPARE(text_count, <, LIMIT_BYTES / TEXT_BYTES);
    EXPECT(got_down(monitor, pid, es_am_killed));
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
