/* isolated_refused.c - a program that cannot have isolated children is told why.
 *
 *     isolated_refused TEXT                the start fails, and its reason has TEXT; "": it succeeds
 *     isolated_refused TEXT --set-user-id  the same with more rights than its user, which only root can
 * try */
#include <engset.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

ES_SERVER(worker, int);
ES_SUPERVISOR(root, ES_CHILDREN({.id = "worker", ES_START(worker), .isolated = true}));

static void try_start(void *expected)
{
    char text[512] = "";
    es_term reason = es_none();
    es_pid top;
    const bool is_started = es_try_start(NULL, &root, es_nil(), &top, &reason) == ES_OK;
    if (!is_started)
        es_print(text, sizeof text, reason);
    puts(is_started ? "started" : text);
    fflush(stdout);
    es_halt(*(const char *)expected ? !strstr(text, expected) : !is_started);
}

int main(int count, char **arguments)
{
    enum { NOBODY = 65534 };
    if (count == 2)
        return es_run(try_start, arguments[1], NULL);
    /* The kernel treats a program whose real and effective user differ as one that is set-user-ID. */
    if (geteuid() != 0 || setresuid(NOBODY, 0, 0) != 0) {
        puts("skipped: only root may change its user");
        return 77;
    }
    execl("/proc/self/exe", arguments[0], arguments[1], NULL);
    return 1;
}
