/* lending.c - proves that what a process has lent stays valid while a linked child can still run. */
#include <fcntl.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include "boundary.h"
#include "bounds.h"
#include "expect.h"
#include "library.h"

ES_ATOMS(lender, ready);

enum { CHILD_COUNT = 2, PATTERN = 0x5eed };

/* A local variable of the parent. */
struct loan {
    int in_stack;
    int *in_memory;
    int fd;
};

static struct scene {
    void (*start)(struct loan *loan); /* the parent starts its children */
    void (*work)(void);               /* each borrower */
    void (*ending)(void);             /* the parent, after `go` */
    es_pid observer, parent;
    es_ref monitor;
    _Atomic(uint64_t) child;
    int fd;
    struct sockaddr_in address;
    _Atomic(int) working_count, returned_count, may_return, is_released;
} scene;

static int port_bind(void)
{
    const int fd = socket(AF_INET, SOCK_STREAM, 0);
    socklen_t size = sizeof scene.address;
    EXPECT_INT(bind(fd, (struct sockaddr *)&scene.address, size), 0);
    EXPECT_INT(listen(fd, 1), 0);
    EXPECT_INT(getsockname(fd, (struct sockaddr *)&scene.address, &size), 0);
    return fd;
}

static bool number_is_taken(int fd)
{
    return fcntl(fd, F_GETFD) >= 0;
}

/* A destructor: the last code of a child that runs. */
static void loan_return(void *argument)
{
    const struct loan *loan = argument;
    es_yield();
    EXPECT_INT(loan->in_stack, PATTERN);
    EXPECT_INT(*loan->in_memory, PATTERN);
    EXPECT(number_is_taken(loan->fd));
    EXPECT(!scene.is_released);
    scene.returned_count++;
}

static void borrows(struct loan *loan)
{
    es_must(es_own(loan, loan_return));
    scene.child = es_self().id;
    scene.work();
    waits();
}

static void resource_release(void *unused)
{
    (void)unused;
    scene.is_released = true;
}

/* AddressSanitizer might keep `loan` outside the stack. */
static __attribute__((no_sanitize("address"))) void lends(void)
{
    struct loan loan = {PATTERN, es_alloc(sizeof(int)), port_bind()};
    *loan.in_memory = PATTERN;
    scene.fd = loan.fd;
    es_must(es_own_fd(loan.fd));
    es_must(es_own(&scene, resource_release));
    es_must(es_register(lender, es_self()));
    scene.start(&loan);
    waits_for_go();
    scene.ending();
}

static void starts_children(struct loan *loan)
{
    for (int i = 0; i < CHILD_COUNT; i++)
        es_spawn_link(borrows, loan);
}

static void passes_on(struct loan *loan)
{
    starts_children(loan);
    waits();
}

static void starts_grandchildren(struct loan *loan)
{
    es_spawn_link(passes_on, loan);
}

static void idles(void)
{
    scene.working_count++;
}

static void scene_begin(void (*start)(struct loan *), void (*work)(void), void (*ending)(void))
{
    scene = (struct scene){.start = start, .work = work, .ending = ending, .observer = es_self()};
    scene.address = (struct sockaddr_in){.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
    scene.parent = es_spawn_monitor(&scene.monitor, lends);
    EXPECT_SOON(scene.working_count == CHILD_COUNT);
}

static void expect_down(void)
{
    EXPECT(got_down(scene.monitor, scene.parent, ES_ANY));
    EXPECT(es_pid_is_none(es_whereis(lender)));
    EXPECT(!es_is_alive(scene.parent));
}

static void expect_returned(void)
{
    EXPECT_SOON(scene.is_released);
    EXPECT_INT(scene.returned_count, CHILD_COUNT);
}

/* ---- children that exit promptly ---- */

static void exits_abnormally(void)
{
    es_exit(message);
}

static void is_killed(void)
{
    es_send_exit(es_self(), es_am_kill);
}

static void aborts(void)
{
    abort();
}

STORY(children_and_grandchildren_stop_before_anything_is_released, "LNK-37")
{
    void (*const endings[])(void) = {exits_abnormally, is_killed, aborts, faults};
    for (size_t i = 0; i < 2 * COUNT_OF(endings); i++) {
        scene_begin(i % 2 ? starts_grandchildren : starts_children, idles, endings[i / 2]);
        es_send(scene.parent, go);
        expect_down();
        expect_returned();
    }
}

SIMULATED_STORY(prompt_children_delay_nothing, "PRC-25")
{
    scene_begin(starts_grandchildren, idles, NULL);
    const int64_t start_ns = es_now_ns();
    es_send_exit(scene.parent, es_am_kill);
    EXPECT(!es_is_alive(scene.parent));
    expect_down();
    EXPECT(scene.is_released);
    EXPECT(!number_is_taken(scene.fd));
    EXPECT_COMPARE(es_now_ns() - start_ns, <, 100 * 1000000);
}

STORY(whoever_sees_a_child_exit_finds_its_parent_dead, "")
{
    scene_begin(starts_grandchildren, idles, NULL);
    const es_pid child = {.id = scene.child};
    const es_ref monitor = es_monitor(child);
    es_send_exit(scene.parent, es_am_kill);
    EXPECT(got_down(monitor, child, es_am_killed));
    EXPECT(there_is(ES_TUPLE(es_am_DOWN, scene.monitor, ES_ANY, ES_ANY, ES_ANY)));
    EXPECT(es_pid_is_none(es_whereis(lender)));
}

static void links_itself(void)
{
    es_must(es_link(es_whereis(lender)));
    event_post(&scene.working_count);
}

static void exits_before_it_sees_the_links(struct loan *loan)
{
    for (int i = 0; i < CHILD_COUNT; i++)
        es_spawn(borrows, loan);
    event_await(&scene.working_count, CHILD_COUNT);
    es_exit(message);
}

REAL_STORY(a_link_that_the_child_has_made_protects_too, 1, "LNK-37")
{
    scene_begin(exits_before_it_sees_the_links, links_itself, NULL);
    expect_down();
    expect_returned();
}

/* ---- children that survive ---- */

static void traps_and_blocks(void)
{
    es_trap_exit(true);
    scene.working_count++;
    library_await(&scene.may_return);
    EXPECT(got_exit(ES_ANY, es_am_killed));
    EXPECT(is_quiet());
    es_send(scene.observer, ready);
}

static void blocks(void)
{
    scene.working_count++;
    library_await(&scene.may_return);
    es_send(scene.observer, ready);
}

static void starts_survivors(struct loan *loan)
{
    (void)loan;
    es_spawn_link(traps_and_blocks);
    es_must(es_unlink(es_spawn_link(blocks)));
}

REAL_STORY(a_child_that_traps_exits_or_is_unlinked_delays_nothing, 1, "PRC-25")
{
    scene_begin(starts_survivors, NULL, NULL);
    EXPECT_SOON(is_waiting(scene.parent)); /* it has unlinked its child */
    es_send_exit(scene.parent, es_am_kill);
    expect_down();
    EXPECT(scene.is_released);
    scene.may_return = true;
    EXPECT(got(ready));
    EXPECT(got(ready));
}

/* Below a library the child does not handle its parent's signal before it traps exits. */
static void traps_when_signalled(void)
{
    es_info parent;
    const es_pid pid = es_whereis(lender);
    es_send_exit(pid, es_am_kill);
    do
        es_yield();
    while (es_process_info(pid, &parent) && parent.state != ES_STATE_EXITING);
    es_trap_exit(true);
}

static void traps_late(void)
{
    scene.working_count = CHILD_COUNT;
    library_call(traps_when_signalled);
    EXPECT(got_exit(ES_ANY, es_am_killed));
    EXPECT(scene.is_released);
    EXPECT(is_quiet());
    es_send(scene.observer, ready);
}

static void starts_late_trapper(struct loan *loan)
{
    (void)loan;
    es_spawn_link(traps_late);
}

SIMULATED_STORY(a_child_that_traps_exits_just_in_time_gets_one_message_after_the_release, "LNK-03")
{
    scene_begin(starts_late_trapper, NULL, NULL);
    expect_down();
    EXPECT(got(ready));
}

/* ---- children that are stuck ---- */

static void sticks(void)
{
    library_count_and_await(&scene.working_count, &scene.may_return);
}

static void expect_zombie(void)
{
    expect_down();
    EXPECT(!scene.is_released);
    EXPECT(number_is_taken(scene.fd));
    EXPECT_INT(write(scene.fd, "", 1), -1);
    close(port_bind());
    const es_ref monitor = es_monitor(scene.parent);
    EXPECT(got_down(monitor, scene.parent, es_am_noproc));
}

static void expect_release_after_return(void)
{
    EXPECT_SOON(node_info().stranded == CHILD_COUNT);
    EXPECT(!scene.is_released);
    scene.may_return = true;
    expect_returned();
    EXPECT_SOON(!number_is_taken(scene.fd));
}

/* ThreadSanitizer is linked into the program, so a library's call of it counts as the program's code. */
static void play_with_stuck_children(void (*body)(void))
{
    if (ESI_TSAN)
        skip_since("ThreadSanitizer lets a kill interrupt a library");
    play_real(body);
}
#define STUCK_STORY(name, ids) STORY_WITH(name, 1, ids, play_with_stuck_children)

STUCK_STORY(stuck_grandchildren_keep_all_but_the_name_and_the_port, "LNK-37 LNK-38")
{
    const int64_t process_count = node_info().processes;
    scene_begin(starts_grandchildren, sticks, NULL);
    es_send_exit(scene.parent, es_am_kill);
    expect_zombie();
    expect_release_after_return();
    EXPECT_SOON(node_info().processes <= process_count + 1); /* the logger */
}

static void starts_one_child(struct loan *loan)
{
    scene.working_count = scene.returned_count = CHILD_COUNT - 1;
    es_spawn_link(borrows, loan);
}

STUCK_STORY(a_parent_that_dies_with_its_stranded_child_keeps_the_loan, "LNK-37")
{
    scene_begin(starts_one_child, sticks, NULL);
    es_send_exit((es_pid){.id = scene.child}, es_am_kill);
    expect_zombie();
    scene.may_return = true;
    expect_returned();
}

static void starts_branches(struct loan *loan)
{
    es_par {
        for (int i = 0; i < CHILD_COUNT; i++)
            es_branch(borrows, loan);
    }
}

STUCK_STORY(stranded_branches_keep_the_loan, "")
{
    scene_begin(starts_branches, sticks, NULL);
    es_send_exit(scene.parent, es_am_kill);
    expect_zombie();
    expect_release_after_return();
}

static _Atomic(int) parent_is_stuck, parent_may_return;

static void parent_sticks(void)
{
    library_count_and_await(&parent_is_stuck, &parent_may_return);
    waits();
}

STUCK_STORY(a_stranded_parent_that_comes_back_waits_for_its_children, "LNK-37")
{
    scene_begin(starts_children, sticks, parent_sticks);
    es_send(scene.parent, go);
    EXPECT_SOON(parent_is_stuck);
    es_send_exit(scene.parent, es_am_kill);
    expect_down();
    EXPECT_SOON(node_info().stranded == CHILD_COUNT + 1);
    parent_may_return = true;
    expect_release_after_return();
}

static void accepts(void)
{
    scene.working_count++;
    library_accept(scene.fd);
}

STUCK_STORY(children_that_block_on_the_lent_socket_are_woken, "LNK-38")
{
    scene_begin(starts_children, accepts, NULL);
    es_send_exit(scene.parent, es_am_kill);
    expect_down();
    expect_returned();
    close(port_bind());
}

/* ---- a stuck destructor, in virtual time ---- */

static void destructor_stalls(void *unused)
{
    (void)unused;
    while (!scene.may_return)
        es_yield();
}

static void stalls_at_exit(void)
{
    es_must(es_own(&scene, destructor_stalls));
    scene.working_count++;
}

static es_mutex guarding, held, awaited;

static void file_flush(void *file)
{
    EXPECT_INT(write(fileno(file), "", 1), 1);
    EXPECT_INT(guarding.owner, es_self().id);
    EXPECT_INT(fclose(file), 0);
}

static void holds_and_awaits(void)
{
    FILE *file = tmpfile();
    es_must(es_own_fd(fileno(file)));
    es_must(es_mutex_lock(&guarding));
    es_must(es_own(file, file_flush));
    es_must(es_mutex_lock(&held));
    es_send(scene.observer, ready);
    es_must(es_mutex_lock(&awaited));
}

STORY(a_late_destructor_has_its_file_and_its_mutex_and_other_mutexes_are_free, "LNK-38")
{
    guarding = held = awaited = (es_mutex){0};
    es_must(es_mutex_lock(&awaited));
    scene_begin(starts_grandchildren, stalls_at_exit, holds_and_awaits);
    es_send(scene.parent, go);
    EXPECT(got(ready));
    EXPECT_SOON(is_waiting(scene.parent));
    es_send_exit(scene.parent, es_am_kill);
    expect_zombie();
    es_must(es_mutex_unlock(&awaited));
    EXPECT_INT(es_mutex_lock(&awaited), ES_OK);
    EXPECT_INT(es_mutex_lock(&held), ES_ECLOSED);
    scene.may_return = true;
    EXPECT_INT(es_mutex_lock(&guarding), ES_ECLOSED);
    expect_returned();
}

SIMULATED_STORY(a_tree_of_stuck_children_delays_the_down_by_one_second, "LNK-38")
{
    scene_begin(starts_grandchildren, stalls_at_exit, NULL);
    const int64_t start_ns = es_now_ns();
    es_send_exit(scene.parent, es_am_kill);
    expect_zombie();
    const int64_t delay_ms = (es_now_ns() - start_ns) / 1000000;
    EXPECT_COMPARE(delay_ms, >=, 1000);
    EXPECT_COMPARE(delay_ms, <=, 1010);
    scene.may_return = true;
    expect_returned();
}
