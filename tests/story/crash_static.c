/* crash_static.c - in a program with a static glibc a fault ends the node, which says why; abort() ends the
 * process. Without cmocka, which has no static library. */
#include <sys/wait.h>
#include <unistd.h>
#include <engset.h>

static const char *volatile bad_text = (const char *)(uintptr_t)16;

static void fault_with_a_stream_locked(void)
{
    fprintf(stdout, "%d %s\n", 1, bad_text);
}

static void fault_in_own_code(void)
{
    es_exit(*(const volatile char *)bad_text);
}

static void call_abort(void)
{
    abort();
}

static void watch(void *misdeed)
{
    es_ref monitor;
    es_spawn_monitor(&monitor, (void (*)(void))misdeed);
    es_receive
        es_case(ES_TUPLE(es_am_DOWN, monitor, ES_ANY, ES_ANY, ES_ANY))
            fputs("the node goes on\n", stderr);
}

/* Does a node in which `misdeed` runs end by `signo` (0: it exits), with `text` on stderr? */
static bool node_ends(void (*misdeed)(void), int signo, const char *text)
{
    char said[4096] = "";
    int ends[2], status = 0;
    pid_t child = pipe(ends) == 0 ? fork() : -1;
    if (child < 0) {
        perror("pipe or fork");
        return false;
    }
    if (child == 0) {
        dup2(ends[1], STDERR_FILENO);
        _exit(es_run(watch, (void *)misdeed, NULL));
    }
    close(ends[1]);
    size_t length = 0;
    for (ssize_t got; (got = read(ends[0], said + length, sizeof said - 1 - length)) > 0;)
        length += (size_t)got;
    close(ends[0]);
    waitpid(child, &status, 0);
    if ((signo ? WIFSIGNALED(status) && WTERMSIG(status) == signo : status == 0) && strstr(said, text))
        return true;
    printf("wanted signal %d and \"%s\", got status %#x and:\n%s", signo, text, (unsigned)status, said);
    return false;
}

int main(void)
{
    setenv("ES_DUMP", "0", 1);
    int failures = !node_ends(fault_with_a_stream_locked, SIGSEGV, "glibc is linked statically");
    failures += !node_ends(fault_in_own_code, SIGSEGV, "glibc is linked statically");
    failures += !node_ends(call_abort, 0, "the node goes on");
    return failures;
}
