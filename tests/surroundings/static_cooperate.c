/* tests/surroundings/static_cooperate.c - in a static program ES_COOPERATE logs an error, and the calls still work.
 * Without cmocka, which has no static library. */
#include <engset.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

ES_COOPERATE;

static int log_fd;

/* It runs before the constructor of ES_COOPERATE. */
__attribute__((constructor(101))) static void log_capture(void)
{
    log_fd = memfd_create("log", 0);
    dup2(log_fd, STDERR_FILENO);
}

static void sleeps(void *unused)
{
    (void)unused;
    if (usleep(1000) != 0)
        es_exit(es_am_error);
}

int main(void)
{
    char text[4096] = "";
    const int status = es_run(sleeps, NULL, NULL);
    const bool is_logged = pread(log_fd, text, sizeof text - 1, 0) > 0 &&
                           strstr(text, "ES_COOPERATE has no effect") && strstr(text, "linked with -static");
    printf("status %d, and the log has: %s\n", status, text);
    return status != 0 || !is_logged;
}
