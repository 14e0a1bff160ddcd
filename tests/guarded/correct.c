/* correct.c - correct code that a guarded build could take for a bug. Most cases leave frames without a return, and
 * then use the same part of the stack. */
#include <assert.h>
#include <dirent.h>
#include <dlfcn.h>
#include <fcntl.h>
#include <malloc.h>
#include <pthread.h>
#include <setjmp.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <ucontext.h>
#include <unistd.h>
#include "cases.h"

/* In plain.c, which has no checks. */
void plain_jump(jmp_buf *to);
void plain_free(void *block);
void plain_with_buffer(void (*function)(char *buffer, size_t size));

static jmp_buf back;

/* Has many red zones on the stack while `leave` runs. */
static APART void descend(int depth, void (*leave)(void))
{
    char first[3], second[40], third[one + 4];
    hide(first), hide(second), hide(third);
    if (depth > 0)
        descend(depth - 1, leave);
    else
        leave();
    sink = 0;
}

static void fill(char *buffer, size_t size)
{
    memset(buffer, 1, size);
}

/* A frame without checks does not write the shadow. */
static void use_stack(void)
{
    plain_with_buffer(fill);
}

/* ---- processes ---- */

static void faults(void)
{
    *(volatile char *)hide(NULL) = 1;
}

static void overflows(void)
{
    ((char *)hide(malloc(1)))[one] = 1;
}

static void exits(void)
{
    es_drop(es_call(ES_NO_PID, done, 0)); /* the compiler does not know that it never returns */
}

static void waits(void)
{
    es_sleep(ES_INFINITY);
}

static void computes(void)
{
    for (;;)
        sink = 1;
}

static void descends(void *leave)
{
    descend(10, (void (*)(void))leave);
}

static void exits_on_big_stack(void)
{
    es_on_big_stack(0, descends, (void *)exits);
}

static void (*way_out)(void);
static _Atomic(int) deep_count;

static void leaves(void)
{
    deep_count++;
    way_out();
}

static void user_of_stack(void)
{
    use_stack();
    descend(10, leaves);
}

/* Later processes get the stacks of earlier ones. Each must get to the bottom. */
static void repeat(void (*leave)(void))
{
    way_out = leave;
    deep_count = 0;
    for (int i = 0; i < 6; i++) {
        es_ref watch;
        const es_pid pid = es_spawn_monitor(&watch, user_of_stack);
        while (deep_count == i && es_is_alive(pid))
            es_sleep(1);
        if (leave == waits || leave == computes)
            es_send_exit(pid, es_am_kill);
        es_receive {
            es_case(ES_TUPLE(es_am_DOWN, watch, ES_ANY, ES_ANY, ES_ANY)) {
            }
        }
        assert(deep_count == i + 1);
    }
}

static void exits_in_a_block(void)
{
    ES_BLOCKING {
        descend(3, use_stack);
    }
    ES_BLOCKING {
        exits();
    }
}

static void hibernates(void)
{
    es_hibernate();
    es_sleep(1);
}

static ucontext_t outer, inner;

static APART void resumes_inner(void)
{
    swapcontext(&outer, &inner);
}

/* The frames below the array are live, and far from the stack pointer. */
static void exits_in_a_coroutine(void)
{
    char stack[64 << 10];
    getcontext(&inner);
    inner.uc_stack = (stack_t){.ss_sp = stack, .ss_size = sizeof stack};
    makecontext(&inner, exits, 0);
    descend(10, resumes_inner);
}

static void yields(void)
{
    swapcontext(&inner, &outer);
}

static void descends_and_yields(void)
{
    descend(10, yields);
}

static APART void abandons_coroutine(void)
{
    char stack[64 << 10];
    getcontext(&inner);
    inner.uc_stack = (stack_t){.ss_sp = stack, .ss_size = sizeof stack / 2};
    makecontext(&inner, descends_and_yields, 0);
    resumes_inner();
}

static void exits_after_a_coroutine(void)
{
    abandons_coroutine();
    exits();
}

CASE(after_an_exit_in_a_coroutine, repeat(exits_in_a_coroutine))
CASE(after_an_exit_above_an_abandoned_coroutine, repeat(exits_after_a_coroutine))
CASE(after_a_fault, repeat(faults))
CASE(after_an_overflow, repeat(overflows))
CASE(after_an_exit, repeat(exits))
CASE(after_an_exit_in_a_block, repeat(exits_in_a_block))
CASE(after_a_kill_in_a_wait, repeat(waits))
CASE(after_a_kill_in_a_loop, repeat(computes))
CASE(after_an_exit_on_a_big_stack, repeat(exits_on_big_stack))
CASE(after_hibernation, es_send_after(2, es_self(), done); descend(3, hibernates); use_stack())

/* ---- jumps and threads ---- */

static void jumps(void)
{
    plain_jump(&back);
}

static void *jumper(void *unused)
{
    if (!setjmp(back))
        descend(10, jumps);
    use_stack();
    return unused;
}

static void pauses(void)
{
    for (;;)
        pause();
}

static void *pauser(void *unused)
{
    descend(10, pauses);
    return unused;
}

static void in_thread(void *(*function)(void *))
{
    pthread_t thread;
    assert(pthread_create(&thread, NULL, function, NULL) == 0);
    if (function == pauser)
        pthread_cancel(thread);
    pthread_join(thread, NULL);
}

static void *stack_user(void *unused)
{
    use_stack();
    return unused;
}

static _Atomic(bool) is_paused;

static void notes_and_pauses(void)
{
    is_paused = true;
    pauses();
}

static void *noting_pauser(void *unused)
{
    descend(10, notes_and_pauses);
    return unused;
}

/* Another thread starts and ends in between. The last one gets the stack of the cancelled one. */
static void cancels_the_older_thread(void)
{
    pthread_t older;
    is_paused = false;
    const int error = pthread_create(&older, NULL, noting_pauser, NULL);
    assert(error == 0);
    while (!is_paused)
        es_sleep(1);
    in_thread(stack_user);
    pthread_cancel(older);
    pthread_join(older, NULL);
    in_thread(stack_user);
}

static ucontext_t home, away;

static void goes_home(void)
{
    swapcontext(&away, &home);
}

static void coroutine(void)
{
    jumper(NULL);
    descend(10, goes_home);
}

static void *runs_coroutines(void *unused)
{
    static char stack[256 << 10];
    for (int i = 0; i < 2; i++) {
        getcontext(&away);
        away.uc_stack = (stack_t){.ss_sp = stack, .ss_size = sizeof stack};
        away.uc_link = &home;
        makecontext(&away, i ? use_stack : coroutine, 0);
        swapcontext(&home, &away);
    }
    return unused;
}

static void forks(void)
{
    int status;
    const pid_t child = fork();
    if (child == 0) {
        free(hide(malloc(10)));
        _exit(0);
    }
    assert(waitpid(child, &status, 0) == child && status == 0);
}

static void executes(void)
{
    execl("/bin/true", "true", (char *)NULL);
    _exit(1);
}

static void vforks(void)
{
    const pid_t child = vfork();
    if (child == 0)
        descend(10, executes);
    assert(waitpid(child, NULL, 0) == child);
    use_stack();
}

static _Atomic(bool) is_paused;

static void tells_and_pauses(void)
{
    is_paused = true;
    pauses();
}

static void cleans_up(void *unused)
{
    stack_user(unused);
}

static void *pauser_with_handler(void *unused)
{
    pthread_cleanup_push(cleans_up, NULL);
    descend(10, tells_and_pauses);
    pthread_cleanup_pop(0);
    return unused;
}

static void cancels_a_thread_that_waits(void)
{
    pthread_t thread;
    is_paused = false;
    assert(pthread_create(&thread, NULL, pauser_with_handler, NULL) == 0);
    while (!is_paused)
        es_sleep(1);
    pthread_cancel(thread);
    pthread_join(thread, NULL);
}

static void *unmaps_a_coroutine(void *unused)
{
    enum { BYTES = 256 << 10, FLAGS = MAP_PRIVATE | MAP_ANONYMOUS };
    char *stack = mmap(NULL, BYTES, PROT_READ | PROT_WRITE, FLAGS, -1, 0);
    getcontext(&away);
    away.uc_stack = (stack_t){.ss_sp = stack, .ss_size = BYTES};
    makecontext(&away, coroutine, 0);
    swapcontext(&home, &away);
    munmap(stack, BYTES);
    stack = mmap(stack, BYTES, PROT_READ | PROT_WRITE, FLAGS, -1, 0);
    fill(stack, BYTES);
    return unused;
}

static void deep_coroutine(void)
{
    descend(8000, goes_home);
}

/* As a library of fibres does, whose calls are not redirected. The shadow keeps the red zones of the frames. */
static void abandon_stack_unnoticed(void)
{
    enum { BYTES = 4 << 20 };
    char *stack = mmap(NULL, BYTES, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    getcontext(&away);
    away.uc_stack = (stack_t){.ss_sp = stack, .ss_size = BYTES};
    makecontext(&away, deep_coroutine, 0);
    swapcontext(&home, &away);
    syscall(SYS_munmap, stack, BYTES);
}

static void reads_messages_on_an_abandoned_stack(void)
{
    enum { MESSAGES = 50000 };
    static bool has_abandoned;
    es_bin text;
    if (!has_abandoned)
        abandon_stack_unnoticed();
    has_abandoned = true;
    for (int i = 0; i < MESSAGES; i++)
        es_send(es_self(), ES_TUPLE(i, "text"));
    for (int i = 0; i < MESSAGES; i++) {
        es_receive {
            es_case(ES_TUPLE(ES_ANY, &text))
                assert(text.data[0] == 't');
        }
    }
}

CASE(in_messages_where_a_stack_was, reads_messages_on_an_abandoned_stack())
CASE(after_a_vfork, vforks())
CASE(in_the_handler_of_a_cancelled_thread, cancels_a_thread_that_waits())
CASE(where_the_stack_of_a_coroutine_was, in_thread(unmaps_a_coroutine))
CASE(after_a_jump_of_a_library, jumper(NULL))
CASE(after_a_jump_in_a_thread, in_thread(jumper))
CASE(after_a_cancelled_thread, in_thread(pauser); in_thread(stack_user))
CASE(after_a_cancelled_thread_beside_another, cancels_the_older_thread())
CASE(after_a_coroutine, in_thread(runs_coroutines))
CASE(in_a_child_of_fork, forks())

/* ---- memory ---- */

/* Maps the page of a module's variables again. NULL: another thread was first, as a new one with its stacks. */
static void *page_of_unloaded(void)
{
    void *module = dlopen(getenv("MODULE"), RTLD_NOW);
    assert(module);
    void *page = (void *)((uintptr_t)dlsym(module, "module_array") & ~(uintptr_t)(getpagesize() - 1));
    dlclose(module);
    void *mapped =
        mmap(page, getpagesize(), PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_FIXED_NOREPLACE, -1, 0);
    return mapped == page ? page : NULL;
}

/* The pages of the module's variables become other memory. */
static void unloads(void)
{
    void *page = NULL;
    for (int i = 0; i < 10 && !page; i++)
        page = page_of_unloaded();
    assert(page);
    fill(page, getpagesize());
    munmap(page, getpagesize());
}

/* The blocks leave the quarantine, and their memory is cut in other ways. */
static void reuses_memory(void)
{
    for (size_t i = 0; i < 3000; i++) {
        const size_t size = i % 100 ? i * 7 % 3000 : i * 1000, alignment = (size_t)8 << i % 10;
        char *block = i % 3 ? calloc(1, size) : memalign(alignment, size);
        assert(malloc_usable_size(block) == size && (i % 3 || (uintptr_t)block % alignment == 0));
        assert(i % 3 == 0 || size == 0 || block[size - 1] == 0);
        fill(block, size);
        block = realloc(block, size + 9);
        assert(size == 0 || block[size - 1] == 1);
        fill(block, size + 9);
        plain_free(block);
    }
}

static void shows_no_old_contents(void)
{
    for (size_t i = 0; i < 300; i++) {
        const size_t size = 1 + i * i * i % 700001;
        unsigned char *block = hide(i % 2 ? malloc(size) : memalign(4096, size));
        for (size_t at = 0; at < size; at += at + 64 < size ? 61 : 1)
            assert(block[at] == 0xbe || (block[at] == 0 && size >= 4096));
        fill((char *)block, size);
        free(hide(block));
    }
}

static size_t resident_bytes(void)
{
    char text[100] = "";
    FILE *file = fopen("/proc/self/statm", "re");
    assert(file && fgets(text, sizeof text, file));
    fclose(file);
    return strtoul(strchr(text, ' '), NULL, 10) * (size_t)getpagesize();
}

/* With larger pages, those of the red zones are most of a block. */
static void leaves_fresh_pages_alone(void)
{
    enum { COUNT = 200, BYTES = 128 << 10 };
    prctl(PR_SET_THP_DISABLE, 1, 0, 0, 0);
    const size_t before = resident_bytes();
    for (int i = 0; i < COUNT; i++)
        hide(malloc(BYTES));
    hide(aligned_alloc(4096, COUNT * BYTES));
    assert(resident_bytes() < before + COUNT * BYTES / 2 || getpagesize() > 4096);
}

/* The plugin has no checks, and frees a string of libc in its constructor. */
static void loads_with_deepbind(int binding)
{
    void *plugin = dlopen(getenv("PLUGIN"), binding | RTLD_DEEPBIND);
    assert(plugin);
    free(((void *(*)(void))dlsym(plugin, "plugin_allocate"))());
    dlclose(plugin);
}

static void loads_with_private_allocator(void)
{
    void *plugin = dlopen(getenv("PRIVATE_PLUGIN"), RTLD_LAZY | RTLD_DEEPBIND);
    assert(plugin);
    void *(*allocate)(void) = (void *(*)(void))dlsym(plugin, "plugin_allocate");
    const void *first = allocate();
    assert(allocate() == first);
}

static bool has_kept_dlerror;

__attribute__((constructor)) static void closes_after_dlopen(void)
{
    DIR *directory = opendir("/");
    FILE *file = fopen("/dev/null", "re");
    assert(!dlopen("/absent.so", RTLD_NOW));
    closedir(directory);
    fclose(file);
    has_kept_dlerror = dlerror() != NULL;
}

/* The quarantine holds 1 MiB for each thread. */
static void frees_much(void)
{
    const size_t before = mallinfo2().uordblks;
    for (int i = 0; i < 10000; i++)
        free(hide(malloc(4000)));
    assert(mallinfo2().uordblks < before + (8 << 20));
}

static void grows_by_bytes(void)
{
    char *block = NULL;
    int moves = 0;
    for (size_t size = 1; size < 200000; size++) {
        char *old = hide(block);
        block = realloc(block, size);
        moves += hide(block) != old;
        block[size - 1] = 1;
    }
    assert(moves < 400);
    free(block);
}

static void shares_with_libc(void)
{
    char *line = malloc(2), text[] = "a line that is longer\n";
    size_t size = 2;
    FILE *file = fmemopen(text, strlen(text), "r");
    assert(getline(&line, &size, file) == (ssize_t)strlen(text));
    fill(line, size);
    free(line);
    fclose(file);
}

static void reads_no_further_than_needed(void)
{
    char *digits = memcpy(malloc(3), "12x", 3), word[4], rest[3];
    assert(memchr(digits, 'x', 100 * ten) && strnlen(digits, 3) == 3 && strncmp(digits, "13", 100 * ten) < 0);
    assert(strtol(digits, NULL, 10) == 12);
    assert(snprintf(hide(word), 100 * ten, "%.3s", digits) == 3);
    assert(sscanf(hide("abc 5% de"), "%s %*d%% %20[a-z]", word, rest) == 2 && strcmp(rest, "de") == 0);
    memset(word, 'x', sizeof word);
    assert(sscanf(hide(""), "%s", word) == EOF);
    assert(!hide(malloc(-ten)) && !hide(calloc(-ten, ten)));
}

CASE(after_an_unloaded_module, unloads())
CASE(in_memory_that_is_used_again, reuses_memory())
CASE(in_a_new_block, shows_no_old_contents())
CASE(with_blocks_that_are_never_used, leaves_fresh_pages_alone())
CASE(in_a_plugin_with_deepbind, loads_with_deepbind(RTLD_NOW); loads_with_deepbind(RTLD_LAZY))
CASE(in_a_plugin_with_its_own_allocator, loads_with_private_allocator())
CASE(with_an_error_of_the_loader, assert(has_kept_dlerror))
CASE(with_a_full_quarantine, frees_much())
CASE(in_a_block_that_grows, grows_by_bytes())
CASE(in_memory_of_libc, shares_with_libc())
CASE(with_sizes_that_are_not_reached, reads_no_further_than_needed())

/* ---- descriptors ---- */

static int closed_number(void)
{
    const int fd = LOWEST(dup(STDERR_FILENO));
    close(fd);
    return fd;
}

static void closes_what_a_term_names(void)
{
    const int before = closed_number();
    int fd;
    es_ask(neighbour, names, ES_INFINITY, &fd);
    assert(fd == before && close(fd) == 0);
}

/* Stays until its parent has closed the descriptor. */
static void opens_for_parent_in_module(es_term parent)
{
    es_pid to;
    void *module = dlopen(getenv("MODULE"), RTLD_NOW | RTLD_DEEPBIND);
    assert(module);
    assert(es_match(parent, &to));
    ((void (*)(es_pid, int))dlsym(module, "module_send"))(to, LOWEST(dup(STDERR_FILENO)));
    es_receive {
        es_case(done) {
        }
    }
}

static void closes_what_a_module_names(void)
{
    const int before = closed_number();
    const es_pid opener = es_spawn(opens_for_parent_in_module, es_self());
    int fd;
    es_receive {
        es_case(&fd)
            assert(fd == before && close(fd) == 0);
    }
    es_send(opener, done);
}

static void closes_what_a_struct_names(void)
{
    const int before = closed_number();
    es_send(neighbour, ES_TUPLE(gives, es_self()));
    es_receive {
        es_case_struct(parcel, taken) {
            assert(taken->fd == before && close(taken->fd) == 0);
        }
    }
}

static void opens_into(int *fd)
{
    *fd = LOWEST(dup(STDERR_FILENO));
}

static void closes_what_a_branch_opens(void)
{
    const int before = closed_number();
    int fd;
    es_par {
        es_branch(opens_into, &fd);
    }
    assert(fd == before && close(fd) == 0);
}

static void closes_what_it_has_used(void)
{
    const int fd = closed_number();
    es_ask(neighbour, lends, ES_INFINITY, done);
    assert(write(fd, "", 0) == 0 && close(fd) == 0);
}

static void closes_what_a_mutex_has_guarded(void)
{
    const int fd = closed_number();
    es_ask(neighbour, unlocks, ES_INFINITY, done);
    assert(close(fd) == 0);
}

/* The neighbour's stream has had the number in between. The last open is not in the list of calls. */
static void closes_what_fcntl_opens(void)
{
    const int fd = closed_number();
    es_ask(neighbour, streams, ES_INFINITY, done);
    assert(LOWEST(fcntl(STDERR_FILENO, F_DUPFD, 0)) == fd && close(fd) == 0);
}

static void closes_what_an_address_leads_to(void)
{
    const int before = closed_number();
    int64_t address;
    es_ask(neighbour, points, ES_INFINITY, &address);
    assert(*(int *)address == before && close(before) == 0);
}

static void owns_and_closes(es_term parent)
{
    const int fd = LOWEST(open("/", O_RDONLY));
    const int other = LOWEST(open("/", O_RDONLY));
    const int replaced = open("/", O_RDONLY);
    assert(es_own_fd(fd) == ES_OK && es_own_fd(other) == ES_OK && es_own_fd(replaced) == ES_OK);
    assert(close(fd) == 0 && fclose(fdopen(other, "r")) == 0 && dup2(STDERR_FILENO, replaced) == replaced);
    assert(LOWEST(open("/", O_RDONLY)) == fd);
    assert(LOWEST(open("/", O_RDONLY)) == other);
    es_send(parent, ES_TUPLE(fd, other, replaced));
}

/* The numbers have the same file again, so only the calls themselves show that they were closed. */
static void outlives_an_owner(void)
{
    int fd = -1, other = -1, replaced = -1;
    const es_ref monitor = es_monitor(es_spawn(owns_and_closes, ES_T(es_self())));
    es_receive
        es_case(ES_TUPLE(es_am_DOWN, monitor, ES_ANY, ES_ANY, ES_ANY)) {
        }
    es_receive
        es_case(ES_TUPLE(&fd, &other, &replaced)) {
        }
    assert(close(fd) == 0 && close(other) == 0 && fcntl(replaced, F_GETFD) < 0);
}

/* No file of the watchdog gets so high a number in between. */
static void closes_twice(void)
{
    const int fd = dup2(STDERR_FILENO, 50);
    assert(close(fd) == 0);
    assert(close(fd) == -1);
}

CASE(a_close_of_an_owned_descriptor, outlives_an_owner())
CASE(a_close_after_a_hand_over_by_address, closes_what_an_address_leads_to())
CASE(a_close_after_a_use, closes_what_it_has_used())
CASE(a_close_after_a_hand_over_under_a_mutex, closes_what_a_mutex_has_guarded())
CASE(a_close_after_an_open_that_is_not_seen, closes_what_fcntl_opens())
CASE(a_close_after_a_hand_over_in_a_term, closes_what_a_term_names())
CASE(with_a_descriptor_from_a_module_with_deepbind, closes_what_a_module_names())
CASE(a_close_after_a_hand_over_in_a_struct, closes_what_a_struct_names())
CASE(a_close_after_the_opener_has_ended, closes_what_a_branch_opens())
CASE(a_second_close_that_harms_no_other_process, closes_twice())
