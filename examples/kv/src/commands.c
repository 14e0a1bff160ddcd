/* commands.c - carries out each command, and writes its answer. */
#include "commands.h"
#include "resp.h"

ES_ATOMS(channels, message, blpop);

static void reply_bulk(session *self, const char *before, es_bin bytes)
{
    es_connection_write(before, "$", DECIMAL((int64_t)bytes.size), "\r\n", bytes, "\r\n");
    self->answer_bytes += bytes.size;
}

static void reply_error(es_err error)
{
    if (error == ES_ERANGE)
        es_connection_write("-ERR value is not an integer or out of range\r\n");
    else if (error == ES_EFULL)
        es_connection_write("-OOM the keys exceed kv.store_bytes: delete some, or raise it\r\n");
    else
        es_connection_write("-OOM the node has no memory\r\n");
}

static void reply_integer(es_err error, int64_t number)
{
    if (error == ES_OK)
        es_connection_write(":", DECIMAL(number), "\r\n");
    else
        reply_error(error);
}

/* ---- keys ---- */

static void reply_value(session *self, es_bin key)
{
    es_bin value;
    int64_t deadline;
    if (store_get(key, &value, &deadline))
        reply_bulk(self, "", value);
    else
        es_connection_write("$-1\r\n");
}

static void command_get(session *self, es_bin words)
{
    reply_value(self, resp_word(&words));
}

static void command_mget(session *self, es_bin words)
{
    int64_t count = 0;
    for (es_bin rest = words; rest.size > 0; count++)
        resp_word(&rest);
    es_connection_write("*", DECIMAL(count), "\r\n");
    self->mget = es_keep(words);
    self->mget_offset = 0;
}

void session_continue_mget(session *self)
{
    es_bin all;
    if (!es_get_bin(self->mget, &all))
        return;
    es_bin rest = es_bytes(all.data + self->mget_offset, all.size - self->mget_offset);
    reply_value(self, resp_word(&rest));
    self->mget_offset = all.size - rest.size;
    if (rest.size == 0) {
        es_drop(self->mget);
        self->mget = es_none();
    }
}

static void command_set(session *self, es_bin words)
{
    es_bin key = resp_word(&words), value = resp_word(&words);
    es_err error = ES_EFULL;
    if (store_admits(&self->credit_bytes, key.size + value.size))
        error = es_table_insert(keys, key, ES_TUPLE(value, 0));
    if (error == ES_OK)
        es_connection_write("+OK\r\n");
    else
        reply_error(error);
}

static void command_del(session *self, es_bin words)
{
    (void)self;
    int64_t removed = 0, deadline;
    while (words.size > 0) {
        es_bin key = resp_word(&words), value;
        removed += store_get(key, &value, &deadline) && es_table_delete(keys, key);
    }
    reply_integer(ES_OK, removed);
}

/* `words` are a key, and an amount unless that is 1. */
static void counter_add(session *self, es_bin words, int sign)
{
    es_bin key = resp_word(&words);
    int64_t amount = 1, sum = 0;
    const bool is_integer = words.size == 0 || resp_integer(resp_word(&words), &amount);
    es_err error = ES_EFULL;
    if (!is_integer || (sign < 0 && amount == INT64_MIN))
        error = ES_ERANGE;
    else if (store_admits(&self->credit_bytes, key.size))
        error = store_increment(key, sign * amount, &sum);
    reply_integer(error, sum);
}

static void command_incr(session *self, es_bin words)
{
    counter_add(self, words, 1);
}

static void command_decr(session *self, es_bin words)
{
    counter_add(self, words, -1);
}

static void command_expire(session *self, es_bin words)
{
    (void)self;
    es_bin key = resp_word(&words);
    int64_t time_s;
    es_err error = ES_ERANGE;
    if (resp_integer(resp_word(&words), &time_s) && time_s < INT64_MAX / 2000)
        error = store_expire(key, time_s > 0 ? store_now_ms() + 1000 * time_s : -1);
    reply_integer(error == ES_ENOTFOUND ? ES_OK : error, error == ES_OK);
}

/* ---- lists ---- */

static void command_lpush(session *self, es_bin words)
{
    const es_bin key = resp_word(&words);
    if (!store_admits(&self->credit_bytes, 2 * key.size + words.size)) {
        reply_error(ES_EFULL);
        return;
    }
    reply_integer(ES_OK, list_push(key, resp_word(&words)));
}

void session_end_blpop(session *self)
{
    es_bin key;
    if (!es_get_bin(self->blpop, &key))
        return;
    list_stop_waiting(key);
    es_cancel_timer(self->blpop_timer);
    es_drop(self->blpop);
    self->blpop = es_none();
    self->blpop_timer = (es_ref){0};
}

static void session_try_blpop(session *self)
{
    es_bin key, value;
    if (!es_get_bin(self->blpop, &key) || !list_pop_or_wait(key, &value))
        return;
    reply_bulk(self, "*2\r\n", key);
    reply_bulk(self, "", value);
    session_end_blpop(self);
}

/* It does not wait in its callback, so the connection can be upgraded meanwhile, and notices if its client leaves. */
static void command_blpop(session *self, es_bin words)
{
    const es_bin key = resp_word(&words);
    int64_t time_s;
    if (!resp_integer(resp_word(&words), &time_s) || time_s < 0 || time_s > INT32_MAX) {
        reply_error(ES_ERANGE);
        return;
    }
    self->blpop = es_keep(key);
    if (time_s > 0)
        self->blpop_timer = es_start_timer(1000 * time_s, es_self(), blpop);
    session_try_blpop(self);
}

/* ---- channels ---- */

bool session_is_subscriber(const session *self)
{
    return !es_is_none(self->subscriptions) && es_table_size(self->subscriptions) > 0;
}

static es_table session_subscriptions(session *self)
{
    if (es_is_none(self->subscriptions))
        es_must(es_table_new(&(es_table_options){.access = ES_TABLE_PRIVATE}, &self->subscriptions));
    return self->subscriptions;
}

static void command_subscribe(session *self, es_bin words)
{
    es_table subscriptions = session_subscriptions(self);
    while (words.size > 0) {
        es_bin channel = resp_word(&words);
        if (!es_table_lookup(subscriptions, channel, ES_ANY)) {
            es_must(es_table_insert(subscriptions, channel, 0));
            es_must(es_registry_join(channels, channel, 0));
        }
        reply_bulk(self, "*3\r\n$9\r\nsubscribe\r\n", channel);
        reply_integer(ES_OK, es_table_size(subscriptions));
    }
}

static void session_leave(session *self, es_bin channel)
{
    es_table subscriptions = session_subscriptions(self);
    es_registry_leave(channels, channel);
    es_table_delete(subscriptions, channel);
    reply_bulk(self, "*3\r\n$11\r\nunsubscribe\r\n", channel);
    reply_integer(ES_OK, es_table_size(subscriptions));
}

static void command_unsubscribe(session *self, es_bin words)
{
    es_bin channel;
    if (words.size > 0) {
        while (words.size > 0)
            session_leave(self, resp_word(&words));
    } else if (session_is_subscriber(self)) {
        es_table_each(self->subscriptions, &channel, ES_ANY)
            session_leave(self, channel);
    } else {
        es_connection_write("*3\r\n$11\r\nunsubscribe\r\n$-1\r\n:0\r\n");
    }
}

static void command_publish(session *self, es_bin words)
{
    (void)self;
    es_bin channel = resp_word(&words), text = resp_word(&words);
    const int64_t receivers = es_registry_send(channels, channel, ES_TUPLE(message, channel, text));
    reply_integer(receivers < 0 ? ES_ENOMEM : ES_OK, receivers);
}

static void session_deliver(session *self, es_bin channel, es_bin text)
{
    /* A message may have been under way when this process left the group. */
    if (es_table_lookup(session_subscriptions(self), channel, ES_ANY)) {
        reply_bulk(self, "*3\r\n$7\r\nmessage\r\n", channel);
        reply_bulk(self, "", text);
    }
}

/* ---- messages, the other commands, and the table of all ---- */

bool session_info(session *self, es_term info)
{
    es_bin channel, text;
    if (es_match(info, ES_TUPLE(message, &channel, &text))) {
        session_deliver(self, channel, text);
    } else if (es_is(info, pushed)) {
        session_try_blpop(self);
    } else if (es_match(info, ES_TUPLE(es_am_timeout, self->blpop_timer, blpop))) {
        es_connection_write("*-1\r\n");
        session_end_blpop(self);
    } else {
        return es_match(info, ES_TUPLE(es_am_timeout, ES_ANY, blpop)); /* of an earlier BLPOP */
    }
    return true;
}

static void command_echo(session *self, es_bin words)
{
    reply_bulk(self, "", resp_word(&words));
}

static void command_ping(session *self, es_bin words)
{
    if (session_is_subscriber(self))
        reply_bulk(self, "*2\r\n$4\r\npong\r\n", words.size > 0 ? resp_word(&words) : es_bytes("", 0));
    else if (words.size > 0)
        command_echo(self, words);
    else
        es_connection_write("+PONG\r\n");
}

static const command commands[] = {
    {"GET", 1, 1, .run = command_get},
    {"SET", 2, 2, .run = command_set},
    {"INCR", 1, 1, .run = command_incr},
    {"INCRBY", 2, 2, .run = command_incr},
    {"DECR", 1, 1, .run = command_decr},
    {"DECRBY", 2, 2, .run = command_decr},
    {"MGET", 1, INT64_MAX, .run = command_mget},
    {"DEL", 1, INT64_MAX, .run = command_del},
    {"EXPIRE", 2, 2, .run = command_expire},
    {"LPUSH", 2, 2, .run = command_lpush},
    {"BLPOP", 2, 2, command_blpop, .is_not_for_transactions = true},
    {"PUBLISH", 2, 2, .run = command_publish},
    {"SUBSCRIBE", 1, INT64_MAX, command_subscribe, .is_for_subscribers = true,
     .is_not_for_transactions = true},
    {"UNSUBSCRIBE", 0, INT64_MAX, command_unsubscribe, .is_for_subscribers = true,
     .is_not_for_transactions = true},
    {"PING", 0, 1, command_ping, .is_for_subscribers = true},
    {"ECHO", 1, 1, .run = command_echo},
    {.name = NULL},
};

const command *command_find(const session *self, es_bin name, int64_t count, bool is_in_transaction)
{
    const command *found = commands;
    while (found->name && !es_bin_equal_nocase(name, found->name))
        found++;
    if (!found->is_for_subscribers && session_is_subscriber(self))
        es_connection_write("-ERR a subscriber may only SUBSCRIBE, UNSUBSCRIBE, PING and QUIT\r\n");
    else if (!found->name || count < found->count_min || count > found->count_max)
        es_connection_write("-ERR unknown command, or wrong number of arguments\r\n");
    else if (found->is_not_for_transactions && is_in_transaction)
        es_connection_write("-ERR ", found->name, " is not allowed after MULTI\r\n");
    else
        return found;
    return NULL;
}
