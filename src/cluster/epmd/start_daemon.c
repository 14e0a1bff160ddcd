/* start_daemon.c - starts Erlang's port mapper, the program epmd, as `erl` does. */
#include "cluster/epmd/start_daemon.h"

#include <engset/child.h>
#include <engset/logger.h>
#include <engset/process.h>
#include <engset/stream.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include "cluster/epmd/client.h"
#include "platform/clock.h"
#include "platform/platform.h"

enum { START_MS = 4000, PROBE_AGAIN_MS = 5 };

/* A connection proves nothing: epmd listens at loopback before it fails at another address. */
static bool epmd_answers(int64_t deadline_ns)
{
    static const char names_request[] = {0, 1, 'n'};
    const es_address local = esi_epmd_local();
    char answer[256];
    const int fd = (int)es_connect(&local, deadline_ns);
    if (fd < 0)
        return false;
    const bool answers = es_write(fd, names_request, sizeof names_request, deadline_ns) > 0 &&
                         es_read(fd, answer, sizeof answer, deadline_ns) > 0;
    return es_close(fd) == ES_OK && answers;
}

/* Polls the port, since the daemon reports neither that it listens nor that it has failed. */
static es_err epmd_await(es_child child, int64_t deadline_ns)
{
    int status = 0;
    const es_err error = es_child_wait(child, deadline_ns, &status);
    if (error != ES_OK || status != 0)
        return error != ES_OK ? error : es_fail(ES_EOS, "its exit status is %d", status);
    bool answers;
    while (!(answers = epmd_answers(deadline_ns)) && es_now_ns() < deadline_ns)
        es_sleep(PROBE_AGAIN_MS);
    return answers ? ES_OK : es_fail(ES_ETIMEOUT, "it does not listen; run `epmd` to see why");
}

bool esi_epmd_start(void)
{
    const char *allowed = getenv("ES_START_EPMD");
    const es_child_options options = {.program = "epmd",
                                      .arguments = (const char *const[]){"-daemon", NULL},
                                      .input = ES_CHILD_NULL,
                                      .output = ES_CHILD_NULL};
    es_child child;
    char detail[256];
    if (esi_platform_is_sim() || (allowed && *allowed && strcmp(allowed, "1") != 0))
        return false;
    es_err error = es_child_start(&options, &child);
    if (error == ES_OK)
        error = epmd_await(child, es_now_ns() + START_MS * ESI_NS_PER_MS);
    if (error == ES_OK) {
        es_log(ES_LOG_INFO, "no port mapper runs at port %d: this node has started epmd", esi_epmd_port());
    } else if (error != ES_ENOTFOUND) {
        (void)snprintf(detail, sizeof detail, "%s", es_last_detail());
        es_log(ES_LOG_WARNING, "epmd does not start, so this node tries to be the port mapper: %s", detail);
    }
    return error == ES_OK;
}
