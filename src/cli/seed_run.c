/* seed_run.c - runs a program with a seed in its environment and a file in memory to which it reports.
 * Disables address randomisation where the system allows that. Otherwise a program whose behaviour depends on
 * addresses could run differently with the same seed. */
#include "cli/seed_run.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/personality.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>
#include "cli/kill_tree.h"

enum { JOBS_MOST = 256 };

/* Room for the report of one run: 3 million faults. Only the part that is written takes memory. */
#define REPORT_BYTES (64 << 20)

static int64_t seed_run_now_ms(void)
{
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (int64_t)now.tv_sec * 1000 + now.tv_nsec / 1000000;
}

/* ------------------------------------------------------------ starting */

/* False: the kernel does not randomise addresses. */
static bool are_random(void)
{
    FILE *file = fopen("/proc/sys/kernel/randomize_va_space", "re");
    int first = file ? fgetc(file) : EOF;
    if (file)
        (void)fclose(file); /* the file was only read */
    return first != '0';
}

/* Disables address randomisation for the programs that this OS process starts. Its own addresses do not
 * change. Prints a warning if the system refuses this. */
static void fix_addresses(void)
{
    static bool is_done;
    if (is_done)
        return;
    is_done = true;
    int now = personality(0xffffffff); /* reads the current value */
    if (now != -1 && personality((unsigned long)now | ADDR_NO_RANDOMIZE) != -1)
        return;
    if (are_random())
        fputs(
            "engset: personality(2) is refused here, as in a container of Docker, so addresses are random. A "
            "seed repeats all\n"
            "the same, unless the program itself sorts or hashes by address. To have the same addresses each "
            "time:\n"
            "  docker run --security-opt seccomp=unconfined\n",
            stderr);
}

static bool set_number(const char *name, uint64_t number)
{
    char text[24];
    snprintf(text, sizeof text, "%llu", (unsigned long long)number);
    return setenv(name, text, 1) == 0;
}

static bool set_text(const char *name, const char *text)
{
    return !text || setenv(name, text, 1) == 0;
}

static bool silence(int said_fd)
{
    int nowhere = open("/dev/null", O_RDWR);
    return dup2(nowhere, STDIN_FILENO) >= 0 && dup2(nowhere, STDOUT_FILENO) >= 0 &&
           dup2(said_fd, STDERR_FILENO) >= 0;
}

/* Runs in the child. If one of the settings fails, the program is not run. */
static _Noreturn void seed_run_become(const struct esi_seed_job *job, int report_fd, int said_fd)
{
    /* A world that does not end lists its waiting processes before it is killed. */
    const int64_t list_ms = job->timeout_ms <= INT32_MAX ? job->timeout_ms * 3 / 4 : 0;
    if (set_number("ES_SIM", job->seed) && set_number("ES_SIM_LIST_MS", (uint64_t)list_ms) &&
        set_number("ES_SIM_REPORT", (uint64_t)report_fd) &&
        set_number("ES_SIM_TRACE", (uint64_t)job->trace_level) && set_text("ES_SIM_FAULTS", job->faults) &&
        set_text("ES_SIM_STRIKES", job->injected) && (job->is_shown || silence(said_fd)) &&
        fcntl(report_fd, F_SETFD, 0) == 0)
        (void)execvp(job->command[0], job->command); /* returns only on an error */
    /* if this fails, the exit status still shows the error, but not its cause */
    (void)dprintf(report_fd, "exec %d\n", errno);
    _exit(127);
}

bool esi_seed_run_start(struct esi_seed_run *run, const struct esi_seed_job *job)
{
    int said[2];
    *run = (struct esi_seed_run){.job = *job, .end = ESI_SEED_OUTSIDE, .report_fd = -1, .said_fd = -1};
    int report = memfd_create("engset test", MFD_CLOEXEC);
    if (report < 0)
        goto failed;
    if (ftruncate(report, REPORT_BYTES) != 0 || pipe2(said, O_CLOEXEC) != 0)
        goto close_report;
    fix_addresses();
    run->started_ms = seed_run_now_ms();
    run->pid = fork();
    if (run->pid == 0)
        seed_run_become(job, report, said[1]);
    if (run->pid < 0)
        goto close_said;
    close(said[1]);
    run->report_fd = report;
    run->said_fd = said[0];
    return true;
close_said:
    close(said[0]);
    close(said[1]);
close_report:
    close(report);
failed:
    run->pid = 0;
    run->end = ESI_SEED_NOT_RUN;
    run->code = errno;
    return false;
}

/* ------------------------------------------------------------ what it reports */

static void seed_run_add(struct esi_text_list *list, const char *text)
{
    if (list->count == list->room) {
        list->room = list->room ? 2 * list->room : 64;
        list->items = realloc(list->items, list->room * sizeof *list->items);
    }
    char *copy = list->items ? strdup(text) : NULL;
    if (!copy) {
        fputs("engset: no memory\n", stderr);
        exit(70);
    }
    list->items[list->count++] = copy;
}

static void seed_run_take_line(struct esi_seed_run *run, const char *line)
{
    int code;
    if (strncmp(line, "inject ", 7) == 0)
        seed_run_add(&run->injected, line + 7);
    else if (sscanf(line, "end %d trace %31s", &code, run->trace) == 2)
        run->end = ESI_SEED_PASSED; /* for now: the exit status decides */
    else if (sscanf(line, "exec %d", &code) == 1) {
        run->end = ESI_SEED_NOT_RUN;
        run->code = code;
    }
}

/* Takes the lines of a piece of the report. The first NUL is its end: returns false. */
static bool take_report(struct esi_seed_run *run, const char *bytes, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (bytes[i] == '\0')
            return false;
        if (bytes[i] == '\n') {
            run->line[run->line_length] = 0;
            seed_run_take_line(run, run->line);
            run->line_length = 0;
        } else if (run->line_length < sizeof run->line - 1) {
            run->line[run->line_length++] = bytes[i];
        }
    }
    return true;
}

/* Reads the report of a program that has ended. */
static void read_report(struct esi_seed_run *run)
{
    char bytes[4096];
    off_t at = 0;
    for (ssize_t count = 1; count > 0; at += count) {
        count = pread(run->report_fd, bytes, sizeof bytes, at);
        if (count > 0 && !take_report(run, bytes, (size_t)count))
            break;
    }
    close(run->report_fd);
    run->report_fd = -1;
}

/* Keeps the last bytes of the program's stderr. */
static void take_said(struct esi_seed_run *run, const char *bytes, size_t count)
{
    size_t room = sizeof run->said - 1;
    if (count > room) {
        bytes += count - room;
        count = room;
    }
    if (run->said_length + count > room) {
        size_t too_many = run->said_length + count - room;
        memmove(run->said, run->said + too_many, run->said_length - too_many);
        run->said_length -= too_many;
    }
    memcpy(run->said + run->said_length, bytes, count);
    run->said_length += count;
    run->said[run->said_length] = 0;
}

/* Reads once from the program's stderr, and closes the pipe at its end. */
static void seed_run_take(struct esi_seed_run *run)
{
    char bytes[4096];
    ssize_t count = read(run->said_fd, bytes, sizeof bytes);
    if (count < 0 && errno == EINTR)
        return;
    if (count > 0) {
        take_said(run, bytes, (size_t)count);
        return;
    }
    close(run->said_fd);
    run->said_fd = -1;
}

/* ------------------------------------------------------------ the end of a run */

static void seed_run_conclude(struct esi_seed_run *run, int status, bool was_killed)
{
    run->pid = 0;
    if (was_killed) {
        run->end = ESI_SEED_HANGS;
    } else if (WIFSIGNALED(status)) {
        run->end = ESI_SEED_SIGNALED;
        run->code = WTERMSIG(status);
    } else if (run->end != ESI_SEED_NOT_RUN && WEXITSTATUS(status) != 0) {
        run->end = ESI_SEED_FAILED;
        run->code = WEXITSTATUS(status);
    }
}

/* True: the program has ended and all its output is read. Its own children may still hold the pipe open; this
 * does not wait for them. */
static bool seed_run_has_ended(struct esi_seed_run *run)
{
    bool is_late = seed_run_now_ms() - run->started_ms > run->job.timeout_ms;
    int status;
    if (is_late)
        esi_kill_tree(run->pid);
    if (waitpid(run->pid, &status, is_late ? 0 : WNOHANG) != run->pid)
        return false;
    while (run->said_fd >= 0 && poll(&(struct pollfd){.fd = run->said_fd, .events = POLLIN}, 1, 0) > 0)
        seed_run_take(run);
    if (run->said_fd >= 0)
        close(run->said_fd);
    run->said_fd = -1;
    read_report(run);
    seed_run_conclude(run, status, is_late);
    return true;
}

/* Reads the available output of all runs. Waits at most 1 ms for output, or until a pipe closes, as it does
 * when its program ends. */
static void listen_to_all(struct esi_seed_run *runs, int count)
{
    struct pollfd polled[JOBS_MOST];
    for (int i = 0; i < count; i++)
        polled[i] = (struct pollfd){.fd = runs[i].pid ? runs[i].said_fd : -1, .events = POLLIN};
    if (count <= 0 || poll(polled, (nfds_t)count, 1) <= 0)
        return;
    for (int i = 0; i < count; i++)
        if (polled[i].revents)
            seed_run_take(&runs[i]);
}

int esi_seed_run_wait(struct esi_seed_run *runs, int count)
{
    for (;;) {
        listen_to_all(runs, count < JOBS_MOST ? count : JOBS_MOST);
        for (int i = 0; i < count; i++)
            if (runs[i].pid && seed_run_has_ended(&runs[i]))
                return i;
    }
}

void esi_seed_run_free(struct esi_seed_run *run)
{
    for (size_t i = 0; i < run->injected.count; i++)
        free(run->injected.items[i]);
    free(run->injected.items);
    run->injected = (struct esi_text_list){NULL, 0, 0};
}

void esi_seed_run_describe(const struct esi_seed_run *run, char *text, size_t size)
{
    switch (run->end) {
    case ESI_SEED_PASSED:
        snprintf(text, size, "passed");
        break;
    case ESI_SEED_FAILED:
        snprintf(text, size, "exit status %d", run->code);
        break;
    case ESI_SEED_SIGNALED:
        snprintf(text, size, "signal %d (%s)", run->code, strsignal(run->code));
        break;
    case ESI_SEED_HANGS:
        snprintf(text, size, "not over after %lld ms", (long long)run->job.timeout_ms);
        break;
    case ESI_SEED_TWO_WAYS:
        snprintf(text, size, "it went two ways");
        break;
    case ESI_SEED_OUTSIDE:
        snprintf(text, size, "it simulated nothing: does it call es_run() or es_simulate()?");
        break;
    case ESI_SEED_NOT_RUN:
        snprintf(text, size, "%s cannot be run: %s", run->job.command[0], strerror(run->code));
        break;
    }
}
