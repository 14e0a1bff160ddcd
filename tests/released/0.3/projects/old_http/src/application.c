/* application.c - the supervision tree, and the defaults of the settings. The Makefile defines VERSION. */
#include <jansson.h>
#include "connection.h"
#include "worker.h"

/* Each worker has one connection to the database. If 1,000 requests wait for one, the next gets 503. */
ES_POOL(database_pool, .worker = &worker_server, .size = 16, .queue_limit = 1000,
        .stack_size_bytes = 1 << 20);

/* At a stop the requests that run get .drain_ms for their answers. A connection queues one answer at a time.
 * The setting client_ms stands in place of .send_timeout_ms. */
ES_LISTENER(listener, .server = &connection_server, .address = "127.0.0.1:8080", .setting = "listen",
            .drain_ms = 3000, .linger_ms = LINGER_MS, .max_queued_bytes = REQUEST_MEMORY_BYTES,
            .send_timeout_ms = ES_INFINITY);

/* After more than 5 restarts within 10 s the supervisor gives up, and the node ends. The crash of a request, a
 * connection or a worker does not count. */
ES_SUPERVISOR(root, .intensity = 5, .period_s = 10,
              ES_CHILDREN({.id = "database", ES_START(database_pool, .name = "database")},
                          {.id = "listener", ES_START(listener, .name = "listener")}));

static es_err application_start(es_term args, es_started *out)
{
    /* A wrong setting fails here, and not in each request. */
    limits_read();
    database_is_postgres();

    /* A JSON value belongs to the process that makes it, so only processes may call jansson. A fault in jansson
     * ends only its request. */
    json_set_alloc_funcs(es_alloc, es_free);
    json_object_seed(0);
    es_must(es_contain("libjansson.so.4"));

    /* From here on a call of libpq makes only its process wait. Name other client libraries in the same way. */
    es_must(es_cooperate("libpq"));

    return es_try_start(ES_WITH(.link = true), &root, args, &out->pid, &out->info);
}

ES_APPLICATION(old_http, .version = VERSION, .start = application_start,
               .env = "#{database => \"old_http.db\", request_ms => 2000, client_ms => 30000,"
                      " body_bytes_max => 1048576}");
