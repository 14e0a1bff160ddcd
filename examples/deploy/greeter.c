/* greeter.c - a service as systemd, Docker and Kubernetes run it: HTTP under a supervisor, with probes.
 *
 *   greeter                             serves port 8080 until SIGTERM
 *   greeter --set greeter.port=9000     another port; 0: any free one, which the log names
 *   greeter --probe PORT PATH           asks the service on this machine, and exits with 0 if it responds with 200
 *
 * GET /live succeeds as long as the node runs processes and needs no restart. GET /ready calls the process
 * that does the work, and responds with 503 unless that replies within a second. Any other request is
 * counted. */
#include <engset.h>
#include <engset/http.h>
#include <stdio.h>
#include <string.h>

ES_ATOMS(worker, greet, look);

enum { PATIENCE_MS = 5000, READY_MS = 1000 };

/* ---- the work ---- */

typedef struct {
    int64_t greeted;
} work;

static es_answer work_call(work *self, es_term request, es_from from)
{
    (void)from;
    return es_reply(es_is(request, greet) ? ++self->greeted : self->greeted);
}
ES_SERVER(work_server, work, .call = work_call);

/* ---- the routes: each request runs in its own process ---- */

static void reply_with_count(es_http *request, es_atom question)
{
    int64_t count;
    if (es_try_ask(worker, question, READY_MS, &count) != ES_OK) {
        es_http_error(request, 503, "busy");
        return;
    }
    char body[64];
    snprintf(body, sizeof body, "%lld greeted\n", (long long)count);
    es_http_respond(request, 200, "text/plain", body);
}

static void live_get(es_http *request)
{
    if (es_node_needs_restart())
        es_http_respond(request, 503, "text/plain", "a lock is dead\n");
    else
        es_http_respond(request, 200, "text/plain", "ok\n");
}

static void ready_get(es_http *request)
{
    reply_with_count(request, look);
}

static void greeting_get(es_http *request)
{
    reply_with_count(request, greet);
}

ES_HTTP(web, .listener = {.address = "0.0.0.0:8080", .setting = "port"},
        ES_ROUTES({"GET /live", live_get}, {"GET /ready", ready_get}, {"/{path...}", greeting_get}));

/* ---- the program ---- */

/* The listener is started last and stopped first: the port is open while all the others run. */
ES_SUPERVISOR(root, .intensity = 10, .period_s = 10,
              ES_CHILDREN({.id = "worker", ES_START(work_server, .name = "worker")},
                          {.id = "listener", ES_START(web)}));
ES_APPLICATION(greeter, .version = "1.0.0", .supervisor = &root);

static void probe(void *arguments)
{
    char **at_port = arguments, text[256];
    es_address at;
    int64_t deadline_ns = es_deadline_in_ms(PATIENCE_MS);
    snprintf(text, sizeof text, "127.0.0.1:%.5s", at_port[0]);
    int fd = es_address_parse(text, &at) == ES_OK ? es_connect(&at, deadline_ns) : ES_EINVAL;
    int size = snprintf(text, sizeof text, "GET %.200s HTTP/1.1\r\nHost: probe\r\n\r\n", at_port[1]);
    if (fd < 0 || es_write(fd, text, (size_t)size, deadline_ns) != size ||
        es_read_exactly(fd, text, 12, deadline_ns) != 12) {
        fprintf(stderr, "probe: %s\n", es_last_detail());
        es_halt(1);
    }
    printf("%.12s\n", text);
    es_halt(strncmp(text + 9, "200", 3) != 0);
}

int main(int argc, char **argv)
{
    if (argc == 4 && strcmp(argv[1], "--probe") == 0)
        return es_run(probe, argv + 2, &(es_options){.schedulers = 1});
    return es_application_run(&greeter_application, (es_args){argc, argv}, NULL);
}
