/* connection.c - the server of one connection: it carries out the commands. */
#include <strings.h>
#include "kv.h"
#include "resp.h"

ES_ATOMS(channels, message);

typedef struct {
    int64_t subscriptions;
} connection;

#define IS(word, name) ((word).size == strlen(name) && !strncasecmp((char *)(word).data, name, strlen(name)))

static void reply_bulk(const char *before, es_bin bytes)
{
    es_connection_write(before, "$", DECIMAL((int64_t)bytes.size), "\r\n", bytes, "\r\n");
}

static void reply_integer(es_err error, int64_t number)
{
    if (error == ES_OK)
        es_connection_write(":", DECIMAL(number), "\r\n");
    else
        es_connection_write(error == ES_ERANGE ? "-ERR not an integer or out of range\r\n" : "-OOM\r\n");
}

static void subscribe(connection *self, es_bin channel, bool joins)
{
    es_err error = joins ? es_registry_join(channels, channel, 0) : es_registry_leave(channels, channel);
    self->subscriptions += error != ES_OK ? 0 : joins ? 1 : -1;
    reply_bulk(joins ? "*3\r\n$9\r\nsubscribe\r\n" : "*3\r\n$11\r\nunsubscribe\r\n", channel);
    reply_integer(error == ES_ENOMEM ? error : ES_OK, self->subscriptions);
}

static void unsubscribe_all(connection *self)
{
    es_term all;
    es_bin channel;
    if (es_registry_keys(channels, es_self(), &all) != ES_OK)
        es_exit(es_am_system_limit);
    if (self->subscriptions == 0)
        es_connection_write("*3\r\n$11\r\nunsubscribe\r\n$-1\r\n:0\r\n");
    for (es_term rest = all; es_match(rest, ES_CONS(&channel, &rest));)
        subscribe(self, channel, false);
    es_drop(all);
}

static es_answer connection_request(connection *self, es_bin words)
{
    int64_t count = resp_count(&words) - 1, number = 0, deadline;
    es_bin command = resp_word(&words), key, value;
    if (count > 0 && (IS(command, "SUBSCRIBE") || IS(command, "UNSUBSCRIBE"))) {
        while (count--)
            subscribe(self, resp_word(&words), IS(command, "SUBSCRIBE"));
    } else if (IS(command, "UNSUBSCRIBE")) {
        unsubscribe_all(self);
    } else if (count == 0 && IS(command, "PING")) {
        es_connection_write(self->subscriptions ? "*2\r\n$4\r\npong\r\n$0\r\n\r\n" : "+PONG\r\n");
    } else if (self->subscriptions) {
        es_connection_write("-ERR a subscriber may only SUBSCRIBE, UNSUBSCRIBE and PING\r\n");
    } else if ((count == 1 && IS(command, "GET")) || (count > 0 && IS(command, "MGET"))) {
        if (IS(command, "MGET"))
            es_connection_write("*", DECIMAL(count), "\r\n");
        while (count--)
            if (store_get(resp_word(&words), &value, &deadline))
                reply_bulk("", value);
            else
                es_connection_write("$-1\r\n");
    } else if (count == 2 && IS(command, "SET")) {
        key = resp_word(&words);
        es_err error = es_table_insert(keys, key, ES_TUPLE(resp_word(&words), 0));
        es_connection_write(error == ES_OK ? "+OK\r\n" : "-OOM\r\n");
    } else if (count > 0 && IS(command, "DEL")) {
        while (count--)
            number += store_get(key = resp_word(&words), &value, &deadline) && es_table_delete(keys, key);
        reply_integer(ES_OK, number);
    } else if (count == 1 && IS(command, "INCR")) {
        es_err error = store_increment(resp_word(&words), &number);
        reply_integer(error, number);
    } else if (count == 2 && IS(command, "EXPIRE")) {
        key = resp_word(&words);
        es_err error = ES_ERANGE;
        if (resp_integer(resp_word(&words), &number) && number < INT64_MAX / 2000)
            error = store_expire(key, number > 0 ? store_now_ms() + 1000 * number : -1);
        reply_integer(error == ES_ENOTFOUND ? ES_OK : error, error == ES_OK);
    } else if (count == 2 && IS(command, "PUBLISH")) {
        key = resp_word(&words);
        number = es_registry_send(channels, key, ES_TUPLE(message, key, resp_word(&words)));
        reply_integer(number < 0 ? ES_ENOMEM : ES_OK, number);
    } else {
        es_connection_write("-ERR unknown command, or wrong number of arguments\r\n");
    }
    return es_ok();
}

static int64_t connection_frame(connection *self, es_bin input)
{
    (void)self;
    int64_t size = resp_frame(input);
    if (size < 0)
        es_connection_write("-ERR Protocol error: expected an array of 1 to 16384 bulk strings\r\n");
    return size;
}

static es_answer connection_info(connection *self, es_term info)
{
    es_bin channel, text;
    if (!es_match(info, ES_TUPLE(message, &channel, &text)))
        return es_unknown(info);
    if (self->subscriptions) { /* otherwise the client would take it for a reply */
        reply_bulk("*3\r\n$7\r\nmessage\r\n", channel);
        reply_bulk("", text);
    }
    return es_ok();
}

ES_SERVER(connection_server, connection, .frame = connection_frame, .packet = connection_request,
          .info = connection_info);
ES_LISTENER(kv_listener, .server = &connection_server, .address = "127.0.0.1:6379", .setting = "listen",
            .drain_ms = 100); /* clients of Redis do not leave by themselves */
