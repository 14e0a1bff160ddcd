/* postgres_uri.c - checks a URI, completes it as libpq does, adds our defaults, and splits its lists of
 * hosts. */
#include "stores/postgres_uri.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <engset/blocking.h>
#include <engset/memory.h>

enum { MS_PER_S = 1000 };

static const char *const list_keywords[ESI_PQ_LISTS] = {"host", "hostaddr", "port"};

/* ---- the text ---- */

/* libpq and the server quote a host, a port, a user and a database. After a slip in a URI one of these is a
 * part of the password. */
static bool option_may_hold_password(const PQconninfoOption *option)
{
    if (!option->val || option->dispchar[0] == '*')
        return false;
    if (strcmp(option->keyword, "port") == 0)
        return option->val[strspn(option->val, "0123456789,")] != '\0';
    return strcasestr(option->val, "password=") || strstr(option->val, "://");
}

/* Returns options for PQconninfoFree(); NULL: the URI is invalid. */
static PQconninfoOption *uri_parse(const char *uri)
{
    const char *scheme_end = strstr(uri, "://");
    if (!scheme_end)
        return NULL;
    const char *authority = scheme_end + strlen("://");
    const char *last_at = strrchr(authority, '@');
    if (last_at && last_at != authority + strcspn(authority, "@/?"))
        return NULL;
    PQconninfoOption *options = PQconninfoParse(uri, NULL);
    for (const PQconninfoOption *option = options; option && option->keyword; option++) {
        if (option_may_hold_password(option)) {
            PQconninfoFree(options);
            return NULL;
        }
    }
    return options;
}

/* NULL: it is not set, or empty. */
static char *options_find(const PQconninfoOption *options, const char *keyword)
{
    for (; options && options->keyword; options++)
        if (strcmp(options->keyword, keyword) == 0 && options->val && options->val[0])
            return options->val;
    return NULL;
}

/* ---- the options ---- */

/* libpq takes the last value of a keyword. */
static void uri_add(struct esi_pq_uri *uri, const char *keyword, const char *value)
{
    if (uri->count == ESI_PQ_OPTIONS_MAX - 1)
        es_exit(es_am_system_limit); /* libpq 18 has 50 options */
    uri->keywords[uri->count] = keyword;
    uri->values[uri->count] = value;
    uri->count++;
}

static void uri_add_given(struct esi_pq_uri *uri)
{
    for (int list = 0; list < ESI_PQ_LISTS; list++)
        uri_add(uri, list_keywords[list], NULL);
    uri_add(uri, "fallback_application_name", "engset");
    for (const PQconninfoOption *option = uri->given; option->keyword; option++) {
        int list = 0;
        while (list < ESI_PQ_LISTS && strcmp(option->keyword, list_keywords[list]) != 0)
            list++;
        if (list < ESI_PQ_LISTS)
            uri->values[list] = option->val;
        else if (option->val)
            uri_add(uri, option->keyword, option->val);
    }
    uri_add(uri, "client_encoding", "UTF8");
}

/* The hosts may also come from PGHOST or a service file. libpq reads those only when it starts to connect,
 * and an invalid option stops it directly afterwards. The password keeps it from reading ~/.pgpass. */
static void uri_read_effective(struct esi_pq_uri *uri)
{
    const int count = uri->count;
    uri_add(uri, "target_session_attrs", "invalid");
    uri_add(uri, "password", "unused");
    ES_BLOCKING {
        uri->lookup.connection = PQconnectStartParams(uri->keywords, uri->values, false);
        uri->effective = PQconninfo(uri->lookup.connection);
        esi_pq_fini(&uri->lookup);
    }
    for (; uri->count > count; uri->count--)
        uri->keywords[uri->count - 1] = NULL;
}

/* NULL: it is not set. libpq has no effective options if the service file is invalid. */
static char *uri_find(const struct esi_pq_uri *uri, const char *keyword)
{
    return options_find(uri->given, keyword) ?: options_find(uri->effective, keyword);
}

/* A gateway forgets a connection that is silent for a few minutes. */
static void uri_add_defaults(struct esi_pq_uri *uri)
{
    static const struct {
        const char *keyword, *value;
    } defaults[] = {
        {"keepalives_idle", "30"},
        {"keepalives_interval", "10"},
        {"keepalives_count", "6"},
        {"tcp_user_timeout", "3000"},
    };
    for (size_t i = 0; i < sizeof defaults / sizeof *defaults; i++)
        if (!uri_find(uri, defaults[i].keyword))
            uri_add(uri, defaults[i].keyword, defaults[i].value);
}

/* Only the URI counts: the effective options cannot tell libpq's default from an explicit `any`. */
static es_err uri_read_target(struct esi_pq_uri *uri)
{
    static const char *const names[] = {
        [ESI_PQ_DEFAULT] = "",
        [ESI_PQ_ANY] = "any",
        [ESI_PQ_READ_WRITE] = "read-write",
        [ESI_PQ_READ_ONLY] = "read-only",
        [ESI_PQ_PRIMARY] = "primary",
        [ESI_PQ_STANDBY] = "standby",
        [ESI_PQ_PREFER_STANDBY] = "prefer-standby",
    };
    const char *name = options_find(uri->given, "target_session_attrs") ?: "";
    uri_add(uri, "target_session_attrs", "any"); /* esi_pq_check_server() replaces libpq's check */
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        if (strcmp(name, names[i]) == 0) {
            uri->target = (enum esi_pq_target)i;
            return ES_OK;
        }
    }
    return es_fail(ES_EINVAL,
                   "target_session_attrs in `database` must be any, read-write, read-only, primary, "
                   "standby or prefer-standby");
}

/* ---- the hosts ---- */

static int list_length(const char *list)
{
    int length = list != NULL;
    for (; list && *list; list++)
        length += *list == ',';
    return length;
}

/* Lists that do not fit each other go to libpq whole, which rejects them. */
static int uri_count_hosts(const struct esi_pq_uri *uri)
{
    const int count = MAX(list_length(uri->lists[ESI_PQ_HOST]), list_length(uri->lists[ESI_PQ_HOSTADDR]));
    for (int list = 0; list < ESI_PQ_LISTS; list++) {
        const int length = list_length(uri->lists[list]);
        const bool is_common_port = list == ESI_PQ_PORT && length == 1;
        if (length != 0 && length != count && !is_common_port)
            return 1;
    }
    return MAX(count, 1);
}

static void uri_split_hosts(struct esi_pq_uri *uri)
{
    for (int list = 0; list < ESI_PQ_LISTS; list++)
        uri->lists[list] = uri_find(uri, list_keywords[list]);
    uri->host_count = uri_count_hosts(uri);
    for (int list = 0; list < ESI_PQ_LISTS; list++) {
        uri->is_split[list] = list_length(uri->lists[list]) == uri->host_count;
        if (!uri->is_split[list])
            continue;
        for (char *comma = strchr(uri->lists[list], ','); comma; comma = strchr(comma + 1, ','))
            *comma = '\0';
    }
}

/* A single port applies to all hosts. An empty one in a list is the default, whatever PGPORT says. */
void esi_pq_uri_select_host(struct esi_pq_uri *uri, int index)
{
    assert(index < uri->host_count);
    for (int list = 0; list < ESI_PQ_LISTS; list++) {
        const char *element = uri->lists[list];
        for (int i = 0; i < index && uri->is_split[list]; i++)
            element += strlen(element) + 1;
        uri->values[list] = element && element[0] ? element : NULL;
    }
    if (!uri->values[ESI_PQ_PORT])
        uri->values[ESI_PQ_PORT] = "5432";
}

/* ---- the whole ---- */

static es_err uri_read(struct esi_pq_uri *uri, const char *text)
{
    uri->given = uri_parse(text);
    if (!uri->given)
        return es_fail(ES_EINVAL, "`database` is no valid URI of libpq: write "
                                  "postgresql://USER:PASSWORD@HOST:PORT/NAME?OPTION=VALUE, "
                                  "with %%40 for @, %%2F for /, %%3F for ? and %%25 for %% inside a part");
    uri_add_given(uri);
    uri_read_effective(uri);
    uri_add_defaults(uri);
    uri_split_hosts(uri);
    const int64_t timeout_s = strtol(options_find(uri->given, "connect_timeout") ?: "0", NULL, 10);
    uri->timeout_ms = timeout_s > 0 ? MIN(timeout_s, INT32_MAX) * MS_PER_S : 0;
    uri->is_balanced = strcmp(uri_find(uri, "load_balance_hosts") ?: "", "random") == 0;
    return uri_read_target(uri);
}

static void uri_destroy(void *resource)
{
    struct esi_pq_uri *uri = resource;
    esi_pq_fini(&uri->lookup);
    PQconninfoFree(uri->given);
    PQconninfoFree(uri->effective);
    free(uri);
}

void esi_pq_uri_free(struct esi_pq_uri *uri)
{
    es_disown(uri);
    uri_destroy(uri);
}

es_err esi_pq_uri_new(const char *text, struct esi_pq_uri **out)
{
    struct esi_pq_uri *uri = calloc(1, sizeof *uri);
    if (!uri || es_own(uri, uri_destroy) != ES_OK) {
        free(uri);
        return es_fail(ES_ENOMEM, "no memory for a connection to PostgreSQL");
    }
    const es_err error = uri_read(uri, text);
    if (error == ES_OK)
        *out = uri;
    else
        esi_pq_uri_free(uri);
    return error;
}
