/* listener.c - the sweep over engset/listener.h. An allocation fails during a whole connection: in the client,
 * the listener or the server. The listener then serves the next client, or has ended with system_limit. */
#include "sweep.h"

static void (*action)(void);

static es_answer session_packet(int *self, es_bin bytes)
{
    (void)self, (void)bytes;
    action();
    es_connection_write("x");
    return es_stop(es_am_normal);
}
ES_SERVER(session_server, int, .packet = session_packet);
ES_LISTENER(door, .server = &session_server, .address = "127.0.0.1:0");

/* The server leaves most of the request unread, so its output lingers. */
static bool is_served(es_pid listener)
{
    static const char request[8192];
    es_address at;
    char byte;
    const int fd = es_listener_address(listener, &at) == ES_OK ? es_connect(&at, ES_INFINITY) : -1;
    const bool is_so = fd >= 0 && es_write(fd, request, sizeof request, ES_INFINITY) > 0 &&
                       es_read(fd, &byte, 1, ES_INFINITY) == 1;
    es_close(fd);
    es_sleep(1);
    return is_so;
}

static void serve(void (*function)(void))
{
    es_ref monitor;
    const es_pid listener = es_start_monitor(&monitor, &door, 0);
    action = function;
    EXPECT(TRY(is_served(listener)) || !had_memory());
    if (is_served(listener))
        EXPECT(es_stop_process(listener, es_am_normal, ES_INFINITY) == ES_OK &&
               got_down(monitor, listener, es_am_normal));
    else
        EXPECT(!had_memory() && got_down(monitor, listener, es_am_system_limit));
}

#define SWEEP_SERVER(name, call)    \
    static void action_##name(void) \
    {                               \
        call;                       \
    }                               \
    SWEEP(name, 0)                  \
    {                               \
        serve(action_##name);       \
    }

SWEEP_SERVER(esi_listener_address, (void)0)
SWEEP_SERVER(esi_connection_write, es_connection_write("a", "b"))
SWEEP_SERVER(es_connection_writev, es_connection_writev((es_bin[]){es_bytes("a", 1)}, 1))
SWEEP_SERVER(es_connection_printf, es_connection_printf("%5000d", 1))
SWEEP_SERVER(es_connection_flush, EXPECT(es_connection_flush() == 0))
SWEEP_SERVER(es_connection_pause, es_connection_pause(true))
SWEEP_SERVER(es_connection_fd, EXPECT(es_connection_fd() >= 0))
SWEEP_SERVER(esi_protocol_host, EXPECT(esi_protocol_host()))
SWEEP_SERVER(es_connection_tls, EXPECT(!es_connection_tls()))
SWEEP_SERVER(es_connection_addresses,
             EXPECT(es_connection_addresses(NULL, &(es_address){.length = 0}) == ES_OK))

SWEEP(esi_listener_command, 0)
{
    const es_pid listener = es_start(&door, 0);
    action = returns;
    EXPECT(TRY(es_listener_reload(listener)) == ES_OK || !had_memory());
    EXPECT(is_served(listener));
    EXPECT(es_stop_process(listener, es_am_normal, ES_INFINITY) == ES_OK);
}

SWEEP(esi_listener_main, 0)
{
    es_pid listener;
    action = returns;
    if (TRY(es_try_start(NULL, &door, 0, &listener, NULL)) == ES_OK)
        EXPECT(is_served(listener) && es_stop_process(listener, es_am_normal, ES_INFINITY) == ES_OK);
    else
        EXPECT(!had_memory());
}

int main(int argc, char **argv)
{
    return sweep_all(argc, argv);
}
