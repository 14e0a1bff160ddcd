/* postgres_hosts.c - checks a URI, and tries its hosts one after the other.
 *
 * libpq would do that itself. But its asynchronous calls ignore connect_timeout, so they never get past a host that
 * accepts the connection and is then silent. */
#include "stores/postgres_hosts.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <engset/memory.h>
#include <engset/stream.h>

enum { OPTIONS_MAX = 128, ERRORS_BYTES = 224, MS_PER_S = 1000 };

/* The options that have an element for each host. */
enum list { HOST, HOSTADDR, PORT, LIST_COUNT };
static const char *const list_keywords[LIST_COUNT] = {"host", "hostaddr", "port"};

/* The arguments of libpq for one host. The first LIST_COUNT of them are its elements. */
struct attempt {
    const char *keywords[OPTIONS_MAX], *values[OPTIONS_MAX];
    int count;
    char *rest[LIST_COUNT]; /* the elements of the hosts that follow; NULL: none */
    int host_count;
    int64_t timeout_ms;
};

/* ---- the URI ---- */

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

static int list_length(const char *list)
{
    int length = list != NULL;
    for (; list && *list; list++)
        length += *list == ',';
    return length;
}

/* ---- attempts ---- */

/* libpq takes the last value of a keyword. */
static void attempt_add(struct attempt *a, const char *keyword, const char *value)
{
    if (a->count == OPTIONS_MAX - 1)
        es_exit(es_am_system_limit); /* libpq 18 has 50 options */
    a->keywords[a->count] = keyword;
    a->values[a->count] = value;
    a->count++;
}

static void attempt_add_option(struct attempt *a, PQconninfoOption *option)
{
    for (int list = 0; list < LIST_COUNT; list++) {
        if (strcmp(option->keyword, list_keywords[list]) == 0) {
            a->values[list] = a->rest[list] = option->val;
            return;
        }
    }
    const bool is_timeout = strcmp(option->keyword, "connect_timeout") == 0;
    const int64_t timeout_s = is_timeout ? strtol(option->val, NULL, 10) : 0;
    if (timeout_s > 0)
        a->timeout_ms = MIN(timeout_s, INT32_MAX) * MS_PER_S;
    attempt_add(a, option->keyword, option->val);
}

/* Lists that do not fit each other go to libpq whole. It refuses them, or completes them from the environment. */
static int attempt_count_hosts(const struct attempt *a)
{
    const int count = MAX(list_length(a->rest[HOST]), list_length(a->rest[HOSTADDR]));
    for (int list = 0; list < LIST_COUNT; list++) {
        const int length = list_length(a->rest[list]);
        const bool is_common_port = list == PORT && length == 1;
        if (length != 0 && length != count && !is_common_port)
            return 1;
    }
    return MAX(count, 1);
}

static void attempt_init(struct attempt *a, PQconninfoOption *options, int64_t timeout_ms)
{
    *a = (struct attempt){.timeout_ms = timeout_ms};
    for (int list = 0; list < LIST_COUNT; list++)
        attempt_add(a, list_keywords[list], NULL);
    attempt_add(a, "fallback_application_name", "engset");
    attempt_add(a, "tcp_user_timeout", "3000"); /* it also gets past an address of a name that is gone */
    attempt_add(a, "target_session_attrs", "read-write");
    for (PQconninfoOption *option = options; option->keyword; option++)
        if (option->val)
            attempt_add_option(a, option);
    attempt_add(a, "client_encoding", "UTF8");
    a->host_count = attempt_count_hosts(a);
}

/* A single port stays for all hosts. An empty one in a list is the default, whatever PGPORT says. */
static void attempt_take_host(struct attempt *a)
{
    for (int list = 0; list < LIST_COUNT; list++)
        if (a->rest[list])
            a->values[list] = strsep(&a->rest[list], ",");
    if (a->values[PORT] && !a->values[PORT][0])
        a->values[PORT] = "5432";
}

/* Appends the last error. The hosts share the space, so the words around each cause are left out. */
static void attempt_note_error(const struct attempt *a, es_err error, char errors[ERRORS_BYTES])
{
    const char *failed = strstr(es_last_detail(), " failed: ");
    const char *cause = failed ? failed + strlen(" failed: ") : es_last_detail();
    const char *host = a->values[HOST] ? a->values[HOST] : a->values[HOSTADDR];
    const size_t length = strlen(errors);
    const size_t share = MIN(ERRORS_BYTES - length, (size_t)(2 * ERRORS_BYTES / (a->host_count + 1)));
    snprintf(errors + length, share, "%s%s%s%s: %s", length ? "; " : "", host, a->values[PORT] ? ":" : "",
             a->values[PORT] ? a->values[PORT] : "", error == ES_ETIMEOUT ? "no answer in time" : cause);
}

/* `hosts_left` includes this one. */
static es_err attempt_open(const struct attempt *a, struct esi_pq_session *session, int hosts_left,
                           int64_t deadline_ns)
{
    int64_t end_ns = es_deadline_in_ms(a->timeout_ms);
    if (deadline_ns != ES_INFINITY) {
        const int64_t now_ns = es_now_ns();
        end_ns = MIN(end_ns, now_ns + (deadline_ns - now_ns) / hosts_left);
    }
    return esi_pq_open(session, a->keywords, a->values, end_ns);
}

static es_err attempt_all(struct attempt *a, struct esi_pq_session *session, int64_t deadline_ns)
{
    char errors[ERRORS_BYTES] = "";
    if (a->host_count == 1)
        return attempt_open(a, session, 1, deadline_ns);
    for (int host = 0; host < a->host_count; host++) {
        attempt_take_host(a);
        const es_err error = attempt_open(a, session, a->host_count - host, deadline_ns);
        if (error == ES_OK)
            return ES_OK;
        attempt_note_error(a, error, errors);
        esi_pq_fini(session);
    }
    return es_fail(ES_ECLOSED, "PostgreSQL: %s", errors);
}

static void options_free(void *options)
{
    PQconninfoFree(options);
}

es_err esi_pq_connect(struct esi_pq_session *session, const char *uri, int64_t timeout_ms,
                      int64_t deadline_ns)
{
    struct attempt attempt;
    PQconninfoOption *options = uri_parse(uri);
    if (!options)
        return es_fail(ES_EINVAL, "`database` is no valid URI of libpq: write "
                                  "postgresql://USER:PASSWORD@HOST:PORT/NAME?OPTION=VALUE, "
                                  "with %%40 for @, %%2F for /, %%3F for ? and %%25 for %% inside a part");
    es_err error = es_own(options, options_free);
    if (error == ES_OK) {
        attempt_init(&attempt, options, timeout_ms);
        error = attempt_all(&attempt, session, deadline_ns);
        es_disown(options);
    }
    options_free(options);
    return error;
}
