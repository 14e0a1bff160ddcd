/* client_hiredis.c - the client that calls redisConnect() and redisCommand(). */
#include <hiredis.h>
#include <string.h>
#include "client.h"

static void *hiredis_open(const struct client_options *options)
{
    const int port = mock_port(PROTOCOL_RESP, options->mode);
    if (options->timeout_ms == 0)
        return redisConnect("127.0.0.1", port);
    const struct timeval limit = {options->timeout_ms / 1000, options->timeout_ms % 1000 * 1000L};
    redisContext *context = redisConnectWithTimeout("127.0.0.1", port, limit);
    if (!context->err)
        redisSetTimeout(context, limit);
    return context;
}

static bool hiredis_echo(void *connection, const char *text)
{
    redisContext *context = connection;
    if (context->err)
        return false;
    redisReply *reply = redisCommand(context, "ECHO %s", text);
    const bool is_same = reply && reply->type == REDIS_REPLY_STRING && strcmp(reply->str, text) == 0;
    freeReplyObject(reply);
    return is_same;
}

static const char *hiredis_error(void *connection)
{
    const redisContext *context = connection;
    return context->errstr;
}

static void hiredis_close(void *connection)
{
    redisFree(connection);
}

const struct client client_hiredis = {.library = "libhiredis",
                                      .open = hiredis_open,
                                      .echo = hiredis_echo,
                                      .error = hiredis_error,
                                      .close = hiredis_close};
