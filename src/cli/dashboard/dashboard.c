/* dashboard/dashboard.c - `engset observe`: starts the server, prints its address, and waits for a signal. */
#include <errno.h>
#include <semaphore.h>
#include <signal.h>
#include <string.h>

#include "cli/dashboard/server.h"
#include "cli/observe/run.h"

static sem_t stop_requested;

static void dashboard_on_signal(int number)
{
    (void)number;
    sem_post(&stop_requested);
}

/* A second signal ends the command without waiting for a trace that runs. */
static void dashboard_catch_signals(void)
{
    sem_init(&stop_requested, 0, 0);
    struct sigaction action = {.sa_handler = dashboard_on_signal, .sa_flags = SA_RESETHAND | SA_RESTART};
    sigaction(SIGINT, &action, NULL);
    sigaction(SIGTERM, &action, NULL);
}

static void dashboard_print_address(const struct esi_observe_options *options, int port, const char *token)
{
    const struct esi_phrase address = esi_format("http://127.0.0.1:%d/%s/", port, token);
    if (options->is_json) {
        json_t *reply = json_pack("{s:s}", "address", address.text);
        esi_show_json(reply);
        json_decref(reply);
    } else {
        puts(address.text);
    }
    (void)fflush(stdout); /* main() checks for errors */
}

/* `target` has shown that the node can be reached. The routes make connections of their own. */
int esi_run_observe(const struct esi_observe_options *options, struct esi_target *target)
{
    struct esi_http_server server = {
        .peers = {.options = &options->peers, .lock = PTHREAD_MUTEX_INITIALIZER}};
    struct esi_target_error error = {.status = ESI_FAILED};
    const char *cause = esi_token_init(&server.token, options->token_file);
    (void)target;
    if (cause) {
        snprintf(error.text, sizeof error.text, "%s: %s", options->token_file ?: "cannot generate a token",
                 cause);
        return esi_show_error(options, &error);
    }
    dashboard_catch_signals();
    esi_routes_init(&server.routes, &options->target, options->pid_file, options->has_actions);
    const int port = esi_http_start(&server, (uint16_t)options->http_port);
    if (port < 0) {
        snprintf(error.text, sizeof error.text,
                 "cannot listen at 127.0.0.1:%d: %s; choose another --http-port", options->http_port,
                 strerror(errno));
    } else {
        dashboard_print_address(options, port, server.token.text);
        while (sem_wait(&stop_requested) != 0)
            continue;
        esi_http_stop(&server);
    }
    esi_peers_fini(&server.peers);
    esi_routes_fini(&server.routes);
    return port < 0 ? esi_show_error(options, &error) : ESI_DONE;
}
