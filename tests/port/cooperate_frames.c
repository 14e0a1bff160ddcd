/* cooperate_frames.c - the runtime's frames have no large unwritten part during a wait. An old copy of the address of
 * errno would survive there, and make the process keep its thread. */
#include <sys/param.h>
#include "cooperating.h"
#include "expect.h"
#include "proc/process/process.h"

/* A compiler leaves a few words for alignment, and for values that it has not computed yet. */
enum { PAINTED_WORDS = 1024, GAP_WORDS_MAX = 11 };
#define PAINT ((uintptr_t)0x5a5a5a5a5a5a5a5a)

static char buffer[1 << 20];
static int pipe_ends[2], epoll_fd, listener;
static fd_set readable;
static struct pollfd polled;
static struct epoll_event event;
static es_pid silent;
static es_mutex mutex;
static const uintptr_t *painted_top;

/* clang-format off */
#define WAITS(X) \
    X(poll,       LIB.poll(&polled, 1, -1)) \
    X(select,     LIB.select(pair[0] + 1, &readable, NULL, NULL, NULL)) \
    X(epoll_wait, LIB.epoll_wait(epoll_fd, &event, 1, -1)) \
    X(read,       LIB.read(pair[0], buffer, 1)) \
    X(read_pipe,  LIB.read(pipe_ends[0], buffer, 1)) \
    X(recv,       LIB.recv(pair[0], buffer, 1, 0)) \
    X(write,      LIB.write(pair[0], buffer, sizeof buffer)) \
    X(accept,     LIB.accept(listener, NULL, NULL)) \
    X(sleep,      LIB.sleep(1000)) \
    X(es_sleep,   (es_sleep(1000000), 0)) \
    X(es_call,    es_call(silent, 0, ES_INFINITY).w) \
    X(es_mutex,   es_mutex_lock(&mutex))
/* clang-format on */

static __attribute__((noinline)) void stack_paint(void)
{
    volatile uintptr_t words[PAINTED_WORDS];
    for (int i = 0; i < PAINTED_WORDS; i++)
        words[i] = PAINT;
    painted_top = __builtin_frame_address(0);
    (void)words[0];
}

#define DEFINE_WAITER(name, call) \
    static void in_##name(void)   \
    {                             \
        (void)library_plain();    \
        stack_paint();            \
        buffer[0] = (char)(call); \
    }
WAITS(DEFINE_WAITER)

static int longest_gap(es_pid pid)
{
    int longest = 0, length = 0;
    for (const uintptr_t *word = esi_process_slot(pid.id)->fiber.sp; word < painted_top; word++) {
        length = *word == PAINT ? length + 1 : 0;
        longest = MAX(longest, length);
    }
    return longest;
}

static bool has_large_gap(const char *name, void (*function)(void))
{
    const es_pid pid = start_waiting(function);
    const int words = longest_gap(pid);
    printf("%s: %d words\n", name, words);
    EXPECT(es_send_exit(pid, es_am_kill) == ES_OK);
    while (es_is_alive(pid))
        es_yield();
    return words > GAP_WORDS_MAX;
}

static void stay_silent(void)
{
    es_sleep(ES_INFINITY);
}

static void descriptors_open(void)
{
    pair_open();
    FD_SET(pair[0], &readable);
    polled = (struct pollfd){.fd = pair[0], .events = POLLIN};
    EXPECT(pipe(pipe_ends) == 0);
    epoll_fd = epoll_create1(EPOLL_CLOEXEC);
    listener = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    EXPECT(bind(listener, &(struct sockaddr){.sa_family = AF_UNIX}, sizeof(sa_family_t)) == 0);
    EXPECT(listen(listener, 1) == 0);
    const int owned[] = {pipe_ends[0], pipe_ends[1], epoll_fd, listener};
    for (size_t i = 0; i < sizeof owned / sizeof *owned; i++)
        EXPECT(es_own_fd(owned[i]) == ES_OK);
}

LIBRARY_STORY(no_wait_leaves_a_large_part_of_its_frames_unwritten)
{
    (void)library_plain();    /* a linker drops a library that nothing uses */
    if (ESI_ASAN || ESI_TSAN) /* red zones are never written */
        return;
    descriptors_open();
    silent = es_spawn(stay_silent);
    EXPECT(es_mutex_lock(&mutex) == ES_OK);
    int count = 0;
#define COUNT_GAP(name, call) count += has_large_gap(#name, in_##name);
    WAITS(COUNT_GAP)
    EXPECT(es_mutex_unlock(&mutex) == ES_OK);
    EXPECT_INT(count, 0);
}

int main(void)
{
    return run_all_tests(name_libraries, NULL);
}
