/* platform/keeper.c - takes the keeper's descriptors from the environment, and reports successors to it. */
#include "platform/keeper.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

/* Written before main(). */
static struct {
    pid_t pid;
    int lifeline, reports;
    char variable[64];
} keeper;

/* Returns -1 if the descriptor is not open. */
static int keeper_take_descriptor(const char *number)
{
    const int fd = (int)strtol(number, NULL, 10);
    return fcntl(fd, F_SETFD, FD_CLOEXEC) == 0 ? fd : -1;
}

/* Programs that this one starts get neither the variable nor the descriptors. */
__attribute__((constructor(150))) static void keeper_read_variable(void)
{
    const char *text = secure_getenv("ES_KEEPER");
    char pid[10], lifeline[10], reports[10];
    if (!text)
        return;
    if (sscanf(text, "%9[0-9] %9[0-9] %9[0-9]", pid, lifeline, reports) == 3) {
        keeper.pid = (pid_t)strtol(pid, NULL, 10);
        keeper.lifeline = keeper_take_descriptor(lifeline);
        keeper.reports = keeper_take_descriptor(reports);
        snprintf(keeper.variable, sizeof keeper.variable, "ES_KEEPER=%s %s %s", pid, lifeline, reports);
    }
    (void)unsetenv("ES_KEEPER"); /* it fails only for an invalid name */
}

pid_t esi_keeper_pid(void)
{
    return keeper.pid;
}

/* A copy to the same number clears FD_CLOEXEC. */
bool esi_keeper_pass_on(posix_spawn_file_actions_t *actions)
{
    if (!keeper.pid)
        return true;
    return posix_spawn_file_actions_adddup2(actions, keeper.lifeline, keeper.lifeline) == 0 &&
           posix_spawn_file_actions_adddup2(actions, keeper.reports, keeper.reports) == 0;
}

char *esi_keeper_variable(void)
{
    return keeper.pid ? keeper.variable : NULL;
}

static bool keeper_report(pid_t report)
{
    return !keeper.pid || write(keeper.reports, &report, sizeof report) == sizeof report;
}

bool esi_keeper_add(pid_t successor)
{
    return keeper_report(successor);
}

void esi_keeper_remove(pid_t successor)
{
    (void)keeper_report(-successor); /* the keeper reads each report as it comes, so the pipe does not fill */
}
