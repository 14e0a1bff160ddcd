/* tests/swarm/main.c - the runner: forks new nodes for each seed, and reports the first seed that fails. */
#include <err.h>
#include <netinet/in.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>
#include "cluster.h"
#include "driver.h"
#include "plan.h"
#include "random.h"
#include "shared.h"

enum {
    POLL_MS = 5,
    LOG_TAIL_BYTES = 12000,
    PROXY_INDEX = SWARM_NODES,
    EXIT_SETUP = 2,
};

static const char usage[] = "Usage: swarm node|cluster SECONDS [FIRST_SEED]\n"
                            "Runs seeds until the time is over. tests/swarm/README.md lists the variables.\n";

#ifdef SWARM_THREAD_SANITIZER
/* Keeps the report of a race at the end of the log. */
const char *__tsan_default_options(void)
{
    return "halt_on_error=1";
}
#endif

static double clock_seconds(void)
{
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (double)now.tv_sec + (double)now.tv_nsec / 1e9;
}

/* Returns a socket that keeps other programs from getting `*port`. It does not listen, so a node can. */
static int port_reserve(int *port)
{
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    const int fd = socket(AF_INET, SOCK_STREAM, 0);
    if (setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int)) != 0)
        err(EXIT_SETUP, "setsockopt");
    if (bind(fd, (struct sockaddr *)&address, sizeof address) != 0)
        err(EXIT_SETUP, "bind");
    if (getsockname(fd, (struct sockaddr *)&address, &(socklen_t){sizeof address}) != 0)
        err(EXIT_SETUP, "getsockname");
    *port = ntohs(address.sin_port);
    return fd;
}

static void log_print_tail(FILE *log)
{
    static char tail[LOG_TAIL_BYTES];
    if (fseek(log, -LOG_TAIL_BYTES, SEEK_END) != 0)
        rewind(log);
    const size_t size = fread(tail, 1, sizeof tail, log);
    printf("The end of the log, which includes injected crashes:\n%.*s\n", (int)size, tail);
}

static pid_t node_fork(int index, FILE *log)
{
    const pid_t pid = fork();
    if (pid < 0)
        err(EXIT_SETUP, "fork");
    if (pid > 0)
        return pid;

    prctl(PR_SET_PDEATHSIG, SIGKILL);
    dup2(fileno(log), STDERR_FILENO);
    random_seed(random_mix(plan.seed) + index);
    if (plan.counts_memory)
        setenv("ES_POOL", "malloc", true);
    if (plan.spreads)
        setenv("ES_SPREAD", "1", true);
    if (index == PROXY_INDEX)
        exit(es_run(proxy_main, NULL, &(es_options){.schedulers = 1}));
    exit(es_run(driver_main, &index, &(es_options){.schedulers = plan.scheduler_count}));
}

/* Waits until the nodes have exited, or one has failed. Sets the pids of those that have exited to 0.
 * Returns what has gone wrong, or NULL. */
static const char *nodes_wait(pid_t *pids)
{
    long last_progress = 0;
    int stalled_ms = 0;
    for (int running = plan.node_count; running > 0;) {
        usleep(POLL_MS * 1000);
        for (int i = 0; i <= PROXY_INDEX; i++) {
            int status;
            const pid_t exited = pids[i] ? waitpid(pids[i], &status, WNOHANG) : 0;
            if (exited <= 0)
                continue;
            pids[i] = 0;
            running--;
            if (WIFSIGNALED(status))
                return strsignal(WTERMSIG(status));
            if (WEXITSTATUS(status) != 0 || shared->steady_nodes < plan.node_count)
                return "a node has exited early or with an error";
        }
        const long progress = shared->counters.steps + shared->arrivals;
        stalled_ms = progress == last_progress ? stalled_ms + POLL_MS : 0;
        last_progress = progress;
        if (stalled_ms > 3 * HANG_MS) /* a driver that still runs reports the hang earlier, with details */
            return "a whole node hangs";
    }
    return NULL;
}

/* Runs the plan. Returns what has gone wrong, or NULL. */
static const char *seed_run(void)
{
    FILE *log = tmpfile();
    if (!log)
        err(EXIT_SETUP, "tmpfile");
    shared->arrivals = 0;
    shared->steady_nodes = 0;
    const int node_socket = port_reserve(&shared->node_port);
    const int proxy_socket = port_reserve(&shared->proxy_port);

    pid_t pids[PROXY_INDEX + 1] = {0};
    if (plan.has_proxy)
        pids[PROXY_INDEX] = node_fork(PROXY_INDEX, log);
    for (int i = 0; i < plan.node_count; i++)
        pids[i] = node_fork(i, log);
    const char *failure = nodes_wait(pids);
    for (int i = 0; i <= PROXY_INDEX; i++) {
        if (pids[i]) {
            kill(pids[i], SIGKILL);
            waitpid(pids[i], NULL, 0);
        }
    }

    if (shared->has_failed)
        failure = shared->failure;
    if (failure)
        log_print_tail(log);
    close(proxy_socket);
    close(node_socket);
    fclose(log);
    return failure;
}

static const char *variable_or(const char *name, const char *otherwise)
{
    const char *value = getenv(name);
    return value && *value ? value : otherwise;
}

int main(int argc, char **argv)
{
    if (argc < 3 || (strcmp(argv[1], "node") != 0 && strcmp(argv[1], "cluster") != 0)) {
        fputs(usage, stderr);
        return EXIT_SETUP;
    }
    const int node_count = strcmp(argv[1], "cluster") == 0 ? SWARM_NODES : 1;
    const double duration_s = atof(variable_or("ES_SWARM_SECONDS", argv[2]));
    const unsigned long first_seed = argc > 3 ? strtoul(argv[3], NULL, 10) : 1;
    const char *only_seed = variable_or("ES_TEST_SEED", NULL);
    const char *pattern = variable_or("ES_TEST_ONLY", "*");

    setlinebuf(stdout);
    shared = mmap(NULL, sizeof *shared, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    if (shared == MAP_FAILED)
        err(EXIT_SETUP, "mmap");

    const double start_s = clock_seconds();
    unsigned long passed = 0;
    do {
        const unsigned long seed = only_seed ? strtoul(only_seed, NULL, 10) : first_seed + passed;
        const bool has_features = plan_make(seed, node_count, pattern);
        if (!has_features)
            errx(EXIT_SETUP, "no feature matches ES_TEST_ONLY=%s", pattern);
        const char *failure = seed_run();
        if (failure) {
            printf("Seed %lu failed after %.1f s: %s\n", seed, clock_seconds() - start_s, failure);
            plan_print();
            printf("To repeat it for a minute:\n  ES_TEST_SEED=%lu ES_SCHEDULERS=%d ES_TEST_ONLY='%s' %s %s "
                   "60\n",
                   seed, plan.scheduler_count, pattern, argv[0], argv[1]);
            return EXIT_FAILURE;
        }
        passed++;
    } while (clock_seconds() - start_s < duration_s);

    const struct counters *total = &shared->counters;
    printf("%lu seeds passed: %ld steps, %ld kills, %ld crashes, %ld cuts\n", passed, total->steps,
           total->kills, total->crashes, total->cuts);
    return EXIT_SUCCESS;
}
