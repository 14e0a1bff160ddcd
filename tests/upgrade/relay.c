/* tests/upgrade/relay.c - a module with a datagram socket, for restarts. A datagram is "CALL WORD": `begin`,
 * `end`, or `crash`, which ends the node. The answer is the pid of the OS process that has the call. */
#include <engset.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <unistd.h>

ES_ATOMS(relay, port, datagram, read_on);

/* They belong to one version: the tests with calls change it by a restart only. */
static _Atomic int open_calls;
static _Atomic bool is_draining;

typedef struct {
    int fd;
    bool has[100];
} line;

static void fault(void *unused)
{
    (void)unused;
    __builtin_trap();
}

/* The OS process that tries the module first does not see this fault. */
__attribute__((constructor)) static void is_loaded(void)
{
    if (access("crashes-in-" VERSION, F_OK) == 0 && !getenv("ES_PROBE"))
        fault(NULL);
    while (access("waits", F_OK) == 0)
        usleep(1000);
}

static void take(line *self, const char *text, const es_address *from)
{
    char answer[32];
    const int call = abs((int)strtol(text, NULL, 10)) % 100;
    const es_atom old = es_release_predecessor();
    if (strstr(text, "crash"))
        (void)!es_blocking(fault, NULL, 0, ES_INFINITY);
    if (!strstr(text, "begin") && !self->has[call] && old.w) {
        es_send(ES_AT(relay, old), ES_TUPLE(datagram, text, es_bytes(from, sizeof *from)));
        return;
    }
    const bool is_open = !strstr(text, "end") && (self->has[call] || strstr(text, "begin"));
    open_calls += is_open - self->has[call];
    self->has[call] = is_open;
    snprintf(answer, sizeof answer, "%d", (int)getpid());
    (void)!es_sendto(self->fd, answer, strlen(answer), from, ES_INFINITY);
}

static es_answer line_init(line *self, es_term args)
{
    char text[32];
    es_term setting = es_none();
    es_address local;
    int number = 0;
    (void)args;
    int64_t fd = es_release_take_fd("line");
    if (fd < 0 && es_application_env("relay", port, &setting) == ES_OK && es_match(setting, &number)) {
        snprintf(text, sizeof text, "127.0.0.1:%d", number);
        fd = es_address_parse(text, &local) == ES_OK ? es_udp_open(&local) : ES_EINVAL;
    }
    if (fd < 0 || access("does-not-start", F_OK) == 0)
        return es_stop(port);
    self->fd = (int)fd;
    es_release_pass_fd("line", self->fd);
    es_send(es_self(), read_on);
    return es_ok();
}

static es_answer line_info(line *self, es_term message)
{
    char text[64] = "";
    es_address from;
    es_bin bytes, address;
    if (es_match(message, ES_TUPLE(datagram, &bytes, &address)) && bytes.size < sizeof text &&
        address.size == sizeof from) {
        memcpy(text, bytes.data, bytes.size);
        take(self, text, memcpy(&from, address.data, sizeof from));
    } else if (!is_draining) {
        if (es_recvfrom(self->fd, text, sizeof text - 1, &from, es_now_ns() + 5000000) > 0)
            take(self, text, &from);
        es_send(es_self(), read_on);
    }
    return es_noreply();
}
ES_SERVER(line_server, line, .init = line_init, .info = line_info);
ES_SUPERVISOR(top, ES_CHILDREN({.id = "line", ES_START(line_server, .name = "relay")}));

static bool drain(void)
{
    is_draining = true;
    return open_calls == 0;
}
ES_APPLICATION(relay, .version = VERSION, .supervisor = &top, .drain = drain);
