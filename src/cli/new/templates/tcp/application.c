/* application.c - the supervision tree, and the defaults of the settings. The Makefile defines VERSION. */
#include "counter.h"

extern const es_behaviour connection_server;

ES_LISTENER(listener, .server = &connection_server, .address = "127.0.0.1:7000", .setting = "listen",
            .max_packet_bytes = 1024);

/* After more than 5 restarts within 10 s the supervisor gives up, and the node ends. The crash of a connection
 * does not count. */
ES_SUPERVISOR(root, .intensity = 5, .period_s = 10,
              ES_CHILDREN({.id = "counter", ES_START(counter_server, .name = "counter")},
                          {.id = "listener", ES_START(listener, .name = "listener")}));

ES_APPLICATION(my_app, .version = VERSION, .supervisor = &root, .env = "#{limit => 1000000}");
