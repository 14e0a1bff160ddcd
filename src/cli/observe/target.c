/* target.c - chooses the transport, and connects again after a loss. */
#include "cli/observe/target.h"

#include <errno.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>
#include "cli/observe/transport/transport.h"
#include "observe/attach/pid_space.h"

enum { TIMEOUT_MS = 10000 };

struct esi_target {
    struct esi_target_options options;
    const struct esi_transport *transport;
    void *state;
    bool is_connected;
};

static bool target_connect(struct esi_target *t, struct esi_target_error *error)
{
    if (!t->is_connected)
        t->is_connected = t->transport->connect(t->state, error);
    return t->is_connected;
}

struct esi_target *esi_target_open(const struct esi_target_options *options, struct esi_target_error *error)
{
    struct esi_target *t = calloc(1, sizeof *t);
    if (!t) {
        esi_target_lost(error, "there is no memory");
        return NULL;
    }
    t->options = *options;
    if (t->options.timeout_ms <= 0)
        t->options.timeout_ms = TIMEOUT_MS;
    t->transport =
        options->node[strspn(options->node, "0123456789")] ? &esi_transport_by_name : &esi_transport_by_pid;
    t->state = t->transport->open(&t->options, error);
    if (t->state && target_connect(t, error))
        return t;
    esi_target_close(t);
    return NULL;
}

static int64_t target_timeout_ms(const struct esi_target *t, const json_t *arguments)
{
    static const char *const keys[] = {"duration_ms", "wait_ms", "timeout_ms"};
    int64_t sum_ms = t->options.timeout_ms;
    for (size_t i = 0; i < sizeof keys / sizeof *keys; i++) {
        const int64_t ms = json_integer_value(json_object_get(arguments, keys[i]));
        if (ms > 0 && ms <= INT32_MAX) /* the node refuses the others */
            sum_ms += ms;
    }
    return sum_ms;
}

json_t *esi_target_ask(struct esi_target *t, const char *query, json_t *arguments,
                       struct esi_target_error *error)
{
    struct esi_etf_packet request;
    json_t *reply = NULL;
    if (esi_request_encode(query, arguments, &request, error) && target_connect(t, error))
        reply = t->transport->ask(t->state, request, target_timeout_ms(t, arguments),
                                  strcmp(query, "stop") == 0, error);
    if (!reply && (error->is_lost || !t->is_connected)) {
        t->transport->disconnect(t->state);
        t->is_connected = false;
    }
    free(request.bytes);
    json_decref(arguments);
    return reply;
}

/* Returns a pidfd of the node's OS process, or -1 if that is not visible from here. */
static int target_open_pidfd(struct esi_target *t)
{
    struct esi_target_error ignored;
    char own[ESI_PID_SPACE_BYTES];
    if (!esi_pid_space_read(own))
        return -1;
    json_t *overview = esi_target_ask(t, "overview", NULL, &ignored);
    const char *space = json_string_value(json_object_get(overview, "pid_space"));
    const pid_t pid = (pid_t)json_integer_value(json_object_get(overview, "os_pid"));
    const bool is_visible = space && strcmp(space, own) == 0;
    json_decref(overview);
    return is_visible ? (int)syscall(SYS_pidfd_open, pid, 0) : -1;
}

json_t *esi_target_stop(struct esi_target *t, struct esi_target_error *error)
{
    /* A node leaves its cluster before its child programs have stopped, and its log is written. */
    struct pollfd exited = {.fd = -1, .events = POLLIN};
    if (t->transport == &esi_transport_by_name)
        exited.fd = target_open_pidfd(t);
    json_t *reply = esi_target_ask(t, "stop", NULL, error);
    if (reply)
        t->transport->await_end(t->state);
    if (exited.fd < 0)
        return reply;
    while (reply && poll(&exited, 1, -1) < 0 && errno == EINTR)
        continue;
    close(exited.fd);
    return reply;
}

void esi_target_close(struct esi_target *t)
{
    if (t && t->state) {
        t->transport->disconnect(t->state);
        t->transport->close(t->state);
    }
    free(t);
}
