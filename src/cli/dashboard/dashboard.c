/* dashboard/dashboard.c - `engset observe`: starts the server, prints its address, and waits for a signal. */
#include "cli/dashboard/dashboard.h"

#include <errno.h>
#include <semaphore.h>
#include <signal.h>
#include <string.h>

#include "cli/dashboard/server.h"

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

int esi_dashboard_run(const struct esi_dashboard_options *options, const struct esi_target_options *target)
{
    struct esi_http_server server;
    const char *cause = esi_token_init(&server.token, options->token_file);
    if (cause) {
        fprintf(stderr, "engset observe: %s: %s\n", options->token_file ?: "cannot make a token", cause);
        return 1;
    }
    dashboard_catch_signals();
    esi_routes_init(&server.routes, target, options->pid_file, options->has_actions);
    int port = esi_http_start(&server, options->port);
    if (port < 0) {
        fprintf(stderr, "engset observe: cannot listen at 127.0.0.1:%d: %s; choose another --port\n",
                (int)options->port, strerror(errno));
    } else {
        printf(options->is_json ? "{\"schema\":1,\"address\":\"http://127.0.0.1:%d/%s/\"}\n"
                                : "http://127.0.0.1:%d/%s/\n",
               port, server.token.text);
        fflush(stdout);
        while (sem_wait(&stop_requested) != 0)
            continue;
        esi_http_stop(&server);
    }
    esi_routes_fini(&server.routes);
    return port < 0;
}
