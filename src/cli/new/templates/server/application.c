/* application.c - the supervision tree, and the default settings. The build defines VERSION. */
#include "counter.h"

/* After more than 5 restarts within 10 s the supervisor gives up, and the node exits. */
ES_SUPERVISOR(root, .intensity = 5, .period_s = 10,
              ES_CHILDREN({.id = "counter",
                           ES_START(counter_server, .name = "counter"),
                           .memory_limit_bytes = 64 << 20}));

ES_APPLICATION(my_app, .version = VERSION, .supervisor = &root, .reads_environment = true,
               .setup = counter_setup, .env = "#{limit => 1000000}");
