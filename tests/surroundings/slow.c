/* tests/surroundings/slow.c - calls that get no answer delay no other process: names, pipes, files and
 * es_blocking() wait in threads of their own. */
#include <dirent.h>
#include <dlfcn.h>
#include <engset/blocking.h>
#include <engset/file.h>
#include <engset/resolve.h>
#include <netdb.h>
#include <poll.h>
#include <pthread.h>
#include <semaphore.h>
#include <sys/stat.h>
#include "apart.h"
#include "procfs.h"

enum { CROWD = 40, THREADS = 32, MUCH = 100000 };

static char folder[] = "/tmp/engset-slow-XXXXXX", fifo[64], file[64];
static sem_t gate;
static _Atomic(int) inside;

ES_ATOMS(done, failed);

static void wait_at_the_gate(void)
{
    atomic_fetch_add(&inside, 1);
    while (sem_wait(&gate) != 0)
        ;
    atomic_fetch_sub(&inside, 1);
}

static void open_the_gate(int for_how_many)
{
    for (int i = 0; i < for_how_many; i++)
        sem_post(&gate);
}

/* Replaces libc's function for the library: a name server that does not answer. */
int getaddrinfo(const char *name, const char *service, const struct addrinfo *hints, struct addrinfo **out)
{
    (void)name, (void)service, (void)out;
    if (hints->ai_flags & AI_NUMERICHOST)
        return EAI_NONAME;
    wait_at_the_gate();
    return EAI_AGAIN;
}

/* ---------------------------------------------------------------- waiting, and working meanwhile */

/* Each asks for another one: lookups of the same name share a thread. */
static void asks_for_a_name(void)
{
    static _Atomic(int) count;
    char name[32];
    es_address address;
    snprintf(name, sizeof name, "silent%d.example", ++count);
    EXPECT(es_resolve(name, NULL, &address, 1, ES_INFINITY) == ES_EOS);
}

static void call_the_gate(void *unused)
{
    (void)unused;
    wait_at_the_gate();
}

static void calls_the_gate(void)
{
    EXPECT(es_blocking(call_the_gate, NULL, 0, ES_INFINITY) == ES_OK);
}

/* Returns when each of them is in its call. */
static void spawn_crowd(es_pid crowd[CROWD], void (*body)(void))
{
    es_info info;
    for (int i = 0; i < CROWD; i++)
        crowd[i] = es_spawn(body);
    for (int i = 0; i < CROWD; i++)
        while (es_process_info(crowd[i], &info) && info.state != ES_STATE_WAITING)
            es_yield();
}

static void wait_for_crowd(const es_pid crowd[CROWD])
{
    for (int i = 0; i < CROWD; i++)
        wait_for_end(crowd[i]);
}

static void works_with_files(es_term parent)
{
    es_pid pid;
    es_term text;
    EXPECT(es_match(parent, &pid));
    bool is_good = es_file_write_all(file, es_bytes("text", 4)) == ES_OK &&
                   es_file_read_all(file, &text) == ES_OK && es_file_remove(file) == ES_OK;
    es_send(pid, is_good ? done : failed);
}

static bool files_go_on(void)
{
    es_spawn(works_with_files, es_self());
    return got(done);
}

static void note(void *block)
{
    *(int *)block = 1;
}

static void works_with_a_call(es_term parent)
{
    es_pid pid;
    EXPECT(es_match(parent, &pid));
    int block = 0;
    bool is_good = es_blocking(note, &block, sizeof block, ES_INFINITY) == ES_OK && block == 1;
    es_send(pid, is_good ? done : failed);
}

static bool calls_go_on(void)
{
    es_spawn(works_with_a_call, es_self());
    return got(done);
}

/* ---------------------------------------------------------------- names */

REAL_STORY(a_silent_name_server_delays_no_file_and_no_call, 1, "")
{
    es_pid crowd[CROWD];
    spawn_crowd(crowd, asks_for_a_name);
    while (inside < THREADS)
        es_sleep(1);
    EXPECT(files_go_on() && calls_go_on());
    open_the_gate(CROWD);
    wait_for_crowd(crowd);
}

REAL_STORY(calls_that_hang_delay_no_file, 1, "")
{
    es_pid crowd[CROWD];
    spawn_crowd(crowd, calls_the_gate);
    while (inside < THREADS)
        es_sleep(1);
    EXPECT(files_go_on());
    open_the_gate(CROWD);
    wait_for_crowd(crowd);
}

/* ---------------------------------------------------------------- pipes */

static char much[MUCH];

static void fills_the_fifo(void)
{
    es_err error = es_file_write_all(fifo, es_bytes(much, sizeof much));
    if (!EXPECT(error == ES_OK))
        fprintf(stderr, "%s\n", es_last_detail());
}

/* 40 processes write, one of them is killed, and no process reads. */
REAL_STORY(a_fifo_that_is_full_holds_no_thread, 1, "")
{
    es_pid crowd[CROWD];
    int64_t total = 0, count;
    static char part[MUCH];
    EXPECT(mkfifo(fifo, 0600) == 0);
    int64_t reader = es_file_open(fifo, O_RDONLY, 0);
    spawn_crowd(crowd, fills_the_fifo);
    EXPECT(files_go_on());
    EXPECT(es_file_write_all("/dev/null", es_bytes("x", 1)) == ES_OK);
    es_send_exit(crowd[0], es_am_kill);
    wait_for_end(crowd[0]);
    while ((count = read((int)reader, part, sizeof part)) != 0) {
        total += count > 0 ? count : 0;
        if (count < 0 &&
            es_wait_fd((int)reader, POLLIN, es_now_ns() + STORY_PATIENCE_MS * INT64_C(1000000)) < 0)
            break;
    }
    EXPECT(count == 0); /* the end of the pipe: all writers have closed it */
    EXPECT(total >= (CROWD - 1) * (int64_t)MUCH && total < CROWD * (int64_t)MUCH);
    wait_for_crowd(crowd);
}

static int ends[2]; /* a pipe that blocks, as standard input may be */

static void reads_the_pipe(void)
{
    char byte = 0;
    EXPECT(es_file_read(ends[0], &byte, 1) == 1 && byte == 'x');
}

REAL_STORY(a_pipe_without_a_writer_delays_no_file, 1, "")
{
    es_pid crowd[CROWD];
    EXPECT(pipe2(ends, O_CLOEXEC) == 0);
    spawn_crowd(crowd, reads_the_pipe);
    EXPECT(files_go_on());
    for (int i = 0; i < CROWD; i++)
        EXPECT(write(ends[1], "x", 1) == 1);
    wait_for_crowd(crowd);
    close(ends[0]);
    close(ends[1]);
}

/* ---------------------------------------------------------------- idle threads */

static _Atomic(int) idle, idle_most;

static bool is_of_the_pool(const char *name)
{
    return strcmp(name, "engset-blocking") == 0;
}

/* The library's threads call this when they have no work. */
int pthread_cond_clockwait(pthread_cond_t *condition, pthread_mutex_t *lock, clockid_t clock,
                           const struct timespec *until)
{
    static int (*real)(pthread_cond_t *, pthread_mutex_t *, clockid_t, const struct timespec *);
    char name[32] = "";
    if (!real)
        *(void **)&real = dlsym(RTLD_NEXT, "pthread_cond_clockwait");
    pthread_getname_np(pthread_self(), name, sizeof name);
    if (!is_of_the_pool(name))
        return real(condition, lock, clock, until);
    int now = atomic_fetch_add(&idle, 1) + 1; /* the pool's lock is held */
    if (now > idle_most)
        idle_most = now;
    int result = real(condition, lock, clock, until);
    atomic_fetch_sub(&idle, 1);
    return result;
}

static int threads_of_the_pool(void)
{
    int count = 0;
    DIR *threads = opendir("/proc/self/task");
    for (pid_t tid; (tid = procfs_next_id(threads));)
        count += is_of_the_pool(procfs_stat_of(tid).name);
    return count;
}

REAL_STORY(of_many_threads_few_stay_when_there_is_nothing_to_do, 1, "")
{
    es_pid names[CROWD], calls[CROWD];
    spawn_crowd(names, asks_for_a_name);
    spawn_crowd(calls, calls_the_gate);
    while (inside < 2 * THREADS)
        es_sleep(1);
    open_the_gate(2 * CROWD);
    wait_for_crowd(names);
    wait_for_crowd(calls);
    while (threads_of_the_pool() != idle)
        es_sleep(1);
    EXPECT(idle_most == THREADS);
}

int main(void)
{
    sem_init(&gate, 0, 0);
    if (!mkdtemp(folder))
        return 1;
    snprintf(fifo, sizeof fifo, "%s/fifo", folder);
    snprintf(file, sizeof file, "%s/file", folder);
    int failures = run_all_tests(NULL, NULL);
    unlink(fifo);
    rmdir(folder);
    return failures;
}
