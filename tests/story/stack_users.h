/* stack_users.h - a server that uses as much stack as it is told, as a child, a worker and a connection. */
#ifndef STORY_STACK_USERS_H
#define STORY_STACK_USERS_H

#include <engset.h>
#include "as_written.h"
#include "expect.h"
#include "foreign_library.h"
#include "outcome.h"
#include "platform/stack.h"

ES_ATOMS(in_library);

enum { KIB = 1 << 10, MIB = 1 << 20 };

/* Uses at least `bytes` of stack. */
static UNCHECKED __attribute__((noinline)) int64_t use_stack(int64_t bytes)
{
    volatile char frame[KIB];
    frame[0] = 1;
    return bytes <= 0 ? 0 : use_stack(bytes - KIB) + frame[0];
}

/* `request` is a number of bytes, or {in_library, Bytes}. */
static inline void obey(es_term request)
{
    int64_t bytes;
    if (es_match(request, ES_TUPLE(in_library, &bytes)))
        recurse_in_library(bytes);
    else if (es_get_int64(request, &bytes))
        use_stack(bytes);
}

static es_answer deep_call(int *self, es_term request, es_from from)
{
    (void)self, (void)from;
    obey(request);
    return es_reply(es_am_ok);
}

/* A line is a request as text. */
static es_answer deep_packet(int *self, es_bin line)
{
    char text[64];
    es_term request = es_none();
    (void)self;
    snprintf(text, sizeof text, "%.*s", (int)line.size - 1, (const char *)line.data);
    EXPECT_INT(es_parse_term(text, &request), ES_OK);
    obey(request);
    es_connection_write("!");
    return es_ok();
}

ES_SERVER(deep_server, int, .call = deep_call, .packet = deep_packet);
ES_SUPERVISOR(bare_sup, .intensity = 100);

static inline es_pid started(const es_behaviour *behaviour)
{
    es_pid pid = ES_NO_PID;
    EXPECT_INT(es_try_start(NULL, behaviour, 0, &pid, NULL), ES_OK);
    return pid;
}

static inline es_pid started_child(es_child_spec spec)
{
    es_pid pid = ES_NO_PID;
    spec.id = "deep";
    EXPECT_INT(es_add_child(started(&bare_sup), &spec, &pid, NULL), ES_OK);
    return pid;
}

/* Each of these three is false if the process has ended. */

static inline bool server_obeys(es_pid server, es_literal request)
{
    return es_try_ask(server, request, STORY_PATIENCE_MS, es_am_ok) == ES_OK;
}

static inline bool worker_obeys(es_pid pool, es_literal request)
{
    es_pid worker = ES_NO_PID;
    EXPECT_INT(es_pool_take(pool, STORY_PATIENCE_MS, &worker), ES_OK);
    const bool has_obeyed = server_obeys(worker, request);
    if (has_obeyed)
        EXPECT_INT(es_pool_give(pool, worker), ES_OK);
    return has_obeyed;
}

static inline bool connection_obeys(es_pid listener, es_literal request)
{
    const int64_t deadline = es_deadline_in_ms(STORY_PATIENCE_MS);
    es_address address = {.length = 0};
    char line[64], answer;
    es_print(line, sizeof line - 1, es_lend(request));
    strcat(line, "\n");
    EXPECT_INT(es_listener_address(listener, &address), ES_OK);
    const int fd = es_connect(&address, deadline);
    EXPECT_INT(es_write(fd, line, strlen(line), deadline), strlen(line));
    const bool has_obeyed = es_read(fd, &answer, 1, deadline) == 1;
    es_close(fd);
    return has_obeyed;
}

#endif
