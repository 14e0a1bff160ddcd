/* libraries.c - are libpq, hiredis and libcurl as fast in processes, after es_cooperate(), as with a thread for
 * each caller?
 *
 *   engset-bench-libraries [--quick]     --quick shows that everything runs, not how fast
 *
 * Each caller has a connection to the mock of tests/libraries, which answers after 1 ms, and calls in a loop.
 * Each run has an OS process of its own, so the threads call an unchanged library. The processor time is that of
 * this OS process, without the mock's. Threads and processes take turns, and a line has the turn with the median
 * ratio of the rates. */
#include <engset.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>
#include "client.h"

ES_ATOMS(go);

enum {
    FEW = 64,
    MANY = 2000,
    DESCRIPTORS_A_CALLER = 3, /* libcurl has a socket pair besides the connection */
    TURNS_MAX = 3,
    NEIGHBOURS = 2,
    NEIGHBOUR_BLOCKS_MS = 200,
    CALL_TIMES_MAX = 1 << 20,
};

static int many = MANY, turns = TURNS_MAX, run_ms = 700;

struct figures {
    double calls_a_second, cpu_us_a_call;
    int threads;           /* of the OS process, at the end of the run */
    double p99_ms, max_ms; /* of the calls, or max_ms: from the first kill to the last end */
};

/* The run in this OS process. */
static const struct client *client;
static int callers;
static struct figures *figures; /* memory that the parent shares */
static _Atomic(int) connected, closed;
static _Atomic(bool) is_measured, is_over;
static _Atomic(int64_t) calls;
static int64_t call_times_ns[CALL_TIMES_MAX];
static pthread_barrier_t threads_connected;

static void require(bool holds, const char *what)
{
    if (holds)
        return;
    fprintf(stderr, "engset-bench-libraries: %s\n", what);
    _exit(1);
}

static int64_t clock_ns(clockid_t clock)
{
    struct timespec now;
    clock_gettime(clock, &now);
    return now.tv_sec * 1000000000 + now.tv_nsec;
}

static int threads_now(void)
{
    char line[128];
    int count = 0;
    FILE *file = fopen("/proc/self/status", "r");
    require(file != NULL, "cannot read /proc/self/status");
    while (fgets(line, sizeof line, file))
        if (strncmp(line, "Threads:", strlen("Threads:")) == 0)
            count = (int)strtol(line + strlen("Threads:"), NULL, 10);
    fclose(file);
    return count;
}

/* ------------------------ what threads and processes have in common */

static void *caller_connect(void)
{
    void *connection = client->open(&(struct client_options){.mode = MOCK_PLAIN});
    if (!client->echo(connection, "first"))
        require(false, client->error(connection));
    connected++;
    return connection;
}

static void caller_loop(void *connection)
{
    while (!is_over) {
        const int64_t start_ns = clock_ns(CLOCK_MONOTONIC);
        if (!client->echo(connection, "select 1"))
            require(false, client->error(connection));
        if (is_measured) {
            const int64_t index = calls++;
            call_times_ns[index % CALL_TIMES_MAX] = clock_ns(CLOCK_MONOTONIC) - start_ns;
        }
    }
}

static void caller_close(void *connection)
{
    client->close(connection);
    closed++;
}

static int compare_times(const void *a, const void *b)
{
    const int64_t left = *(const int64_t *)a, right = *(const int64_t *)b;
    return (left > right) - (left < right);
}

/* Measures the callers, which are in their loops, and waits for their end. */
static void measure(void)
{
    es_sleep(run_ms / 5);
    const int64_t start_ns = clock_ns(CLOCK_MONOTONIC), start_cpu_ns = clock_ns(CLOCK_PROCESS_CPUTIME_ID);
    is_measured = true;
    do
        es_sleep(run_ms);
    while (calls == 0);
    is_measured = false;
    figures->calls_a_second = (double)calls * 1e9 / (double)(clock_ns(CLOCK_MONOTONIC) - start_ns);
    figures->cpu_us_a_call =
        (double)(clock_ns(CLOCK_PROCESS_CPUTIME_ID) - start_cpu_ns) / 1e3 / (double)calls;
    figures->threads = threads_now();
    is_over = true;
    while (closed < callers)
        es_sleep(1);

    const size_t count = calls < CALL_TIMES_MAX ? (size_t)calls : CALL_TIMES_MAX;
    qsort(call_times_ns, count, sizeof *call_times_ns, compare_times);
    const size_t p99_index = count * 99 / 100;
    figures->p99_ms = (double)call_times_ns[p99_index] / 1e6;
    figures->max_ms = (double)call_times_ns[count - 1] / 1e6;
}

/* ------------------------ the runs */

static void *thread_main(void *unused)
{
    void *connection = caller_connect();
    pthread_barrier_wait(&threads_connected);
    caller_loop(connection);
    caller_close(connection);
    return unused;
}

static void run_threads(void)
{
    pthread_attr_t attributes;
    pthread_attr_init(&attributes);
    pthread_attr_setstacksize(&attributes, 256 << 10);
    pthread_barrier_init(&threads_connected, NULL, (unsigned)callers + 1);
    for (int i = 0; i < callers; i++) {
        pthread_t thread;
        require(pthread_create(&thread, &attributes, thread_main, NULL) == 0, "cannot start a thread");
    }
    pthread_barrier_wait(&threads_connected);
    measure();
}

static void *process_connect(void)
{
    void *connection = caller_connect();
    require(es_own(connection, caller_close) == ES_OK, "no memory");
    es_receive
        es_case(go) {
        }
    return connection;
}

static void process_calls(void)
{
    caller_loop(process_connect());
}

static void process_stalls(void)
{
    client->echo(process_connect(), MOCK_HOLD);
}

/* Without ES_BLOCKING, the callers that are bound to its thread would wait until the run is over. */
static void process_blocks(void)
{
    while (!is_over) {
        ES_BLOCKING {
            usleep(NEIGHBOUR_BLOCKS_MS * 1000);
        }
    }
}

static es_pid pids[MANY];

/* Starts the callers, and lets them go on when all have connected. */
static void processes_start(void (*function)(void))
{
    if (es_cooperate(client->library) != ES_OK)
        require(false, es_last_detail());
    for (int i = 0; i < callers; i++)
        pids[i] = es_spawn(function);
    while (connected < callers)
        es_sleep(1);
    for (int i = 0; i < callers; i++)
        es_send(pids[i], go);
}

static void run_processes(void)
{
    processes_start(process_calls);
    measure();
}

static void run_beside_neighbours(void)
{
    processes_start(process_calls);
    for (int i = 0; i < NEIGHBOURS; i++)
        es_spawn(process_blocks);
    measure();
}

static void run_kills(void)
{
    while (mock_held() > 0) /* of the run before */
        es_sleep(1);
    processes_start(process_stalls);
    for (int i = 0; i < callers; i++)
        es_monitor(pids[i]);
    while (mock_held() < callers)
        es_sleep(1);
    const int64_t start_ns = es_now_ns();
    for (int i = 0; i < callers; i++)
        es_send_exit(pids[i], es_am_kill);
    for (int i = 0; i < callers; i++)
        es_receive
            es_case(ES_TUPLE(es_am_DOWN, ES_ANY, ES_ANY, ES_ANY, ES_ANY)) {
            }
    figures->max_ms = (double)(es_now_ns() - start_ns) / 1e6;
    figures->threads = threads_now();
    require(closed == callers, "a destructor did not run");
}

static void first_process(void *run)
{
    void (**function)(void) = run;
    (*function)();
}

/* Does one run in a new OS process: in a node, except for run_threads(). */
static struct figures figures_of(void (*run)(void))
{
    fflush(stdout); /* or the child would print a partial row again */
    const pid_t child = fork();
    require(child >= 0, "cannot fork");
    if (child == 0) {
        if (run != run_threads)
            _exit(es_run(first_process, &run, NULL));
        run();
        _exit(0);
    }
    int status = 0;
    waitpid(child, &status, 0);
    require(status == 0, "a run failed");
    return *figures;
}

/* ------------------------ the lines */

struct turn {
    struct figures threads, processes;
    double ratio;
};

static int compare_turns(const void *a, const void *b)
{
    const struct turn *left = a, *right = b;
    return (left->ratio > right->ratio) - (left->ratio < right->ratio);
}

static void print_rates(void)
{
    struct turn all[TURNS_MAX];
    for (int i = 0; i < turns; i++) {
        all[i].threads = figures_of(run_threads);
        all[i].processes = figures_of(run_processes);
        all[i].ratio = all[i].processes.calls_a_second / all[i].threads.calls_a_second;
    }
    qsort(all, (size_t)turns, sizeof *all, compare_turns);
    const struct turn *median = &all[turns / 2];
    printf("| %s | %d | %.0f | %.2f | %.2f | %d |", client->library, callers,
           median->processes.calls_a_second, median->ratio,
           median->threads.cpu_us_a_call / median->processes.cpu_us_a_call, median->processes.threads);
}

static void print_beside_neighbours(void)
{
    const struct figures run = figures_of(run_beside_neighbours);
    printf("\n%d callers of %s beside %d processes that block for %d ms: %.0f calls per second; "
           "99 %% within %.1f ms, all within %.1f ms\n",
           callers, client->library, NEIGHBOURS, NEIGHBOUR_BLOCKS_MS, run.calls_a_second, run.p99_ms,
           run.max_ms);
}

int main(int argc, char **argv)
{
    static const struct client *const clients[] = {&client_libpq, &client_hiredis, &client_libcurl};
    if (argc == 2 && strcmp(argv[1], "--quick") == 0) {
        many = 2 * FEW;
        turns = 1;
        run_ms = 50;
    } else if (argc != 1) {
        fprintf(stderr, "Usage: engset-bench-libraries [--quick]\n");
        return 2;
    }
    setvbuf(stdout, NULL, _IOLBF, 0);
    signal(SIGPIPE, SIG_IGN);
    const long descriptor_limit = mock_start();
    require(descriptor_limit >= many * DESCRIPTORS_A_CALLER + 100,
            "too few descriptors are allowed: raise `ulimit -Hn` to 8192");
    figures = mmap(NULL, sizeof *figures, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    require(figures != MAP_FAILED, "no memory");

    puts(
        "## Client libraries\n\n| library | callers | calls per second | ratio of rates | ratio of CPU times "
        "| threads | time to kill all, ms |\n|---|---:|---:|---:|---:|---:|---:|");
    for (size_t i = 0; i < sizeof clients / sizeof *clients; i++) {
        client = clients[i];
        callers = FEW;
        print_rates();
        puts(" |");
        callers = many;
        print_rates();
        printf(" %.0f |\n", figures_of(run_kills).max_ms);
    }
    client = &client_libpq;
    callers = FEW;
    print_beside_neighbours();
    mock_stop();
    return 0;
}
