/* driver.c - calls a real store for conformance.py, on one scheduler. Each line of the input is a call:
 *
 *   open SERVICE SHARDS ADDRESS     raise SHARD...     load KEY...     commit [SHARD FENCE KEY VERSION STATE]...
 *   timeout MS     kill (the process with the connection)
 *
 * Each gets the line ERROR|VALUE...|DETAIL. Bytes are an x and hex digits. */
#include <engset.h>
#include <stdio.h>
#include <string.h>

enum { ROWS_MAX = 256 };

struct session {
    const es_store *store;
    void *connection;
    int64_t timeout_ms;
    char *rest; /* of the line */
};

static int64_t take_number(struct session *s)
{
    return strtoll(strsep(&s->rest, " "), NULL, 10);
}

static int digit_value(char digit)
{
    return digit <= '9' ? digit - '0' : digit - 'a' + 10;
}

static es_bin take_bytes(struct session *s)
{
    char *word = strsep(&s->rest, " ");
    const size_t size = strlen(word) / 2;
    for (size_t i = 0; i < size; i++)
        word[i] = (char)(digit_value(word[2 * i + 1]) << 4 | digit_value(word[2 * i + 2]));
    return es_bytes(size ? word : NULL, size);
}

static void print_bytes(es_bin bytes)
{
    static const char digits[] = "0123456789abcdef";
    char *text = es_alloc(2 * bytes.size + 1);
    for (size_t i = 0; i < bytes.size; i++) {
        text[2 * i] = digits[bytes.data[i] >> 4];
        text[2 * i + 1] = digits[bytes.data[i] & 15];
    }
    printf("x%s ", text);
    es_free(text);
}

static void session_close(struct session *s)
{
    if (!s->connection)
        return;
    es_disown(s->connection);
    s->store->close(s->connection);
    s->connection = NULL;
}

static es_err session_open(struct session *s)
{
    const char *service = strsep(&s->rest, " ");
    const int32_t shards = (int32_t)take_number(s);
    session_close(s);
    const es_err error =
        s->store->open(s->rest, service, shards, es_deadline_in_ms(s->timeout_ms), &s->connection);
    printf("%s|", es_err_name(error));
    return error == ES_OK ? es_own(s->connection, s->store->close) : error;
}

static es_err session_raise(struct session *s)
{
    int32_t shards[ROWS_MAX];
    int64_t fences[ROWS_MAX];
    size_t count = 0;
    while (s->rest)
        shards[count++] = (int32_t)take_number(s);
    const es_err error =
        s->store->raise_fences(s->connection, shards, count, es_deadline_in_ms(s->timeout_ms), fences);
    printf("%s|", es_err_name(error));
    for (size_t i = 0; error == ES_OK && i < count; i++)
        printf("%lld ", (long long)fences[i]);
    return error;
}

static es_err session_load(struct session *s)
{
    es_store_row rows[ROWS_MAX] = {0};
    size_t count = 0;
    while (s->rest)
        rows[count++].key = take_bytes(s);
    const es_err error = s->store->load(s->connection, rows, count, es_deadline_in_ms(s->timeout_ms));
    printf("%s|", es_err_name(error));
    for (size_t i = 0; error == ES_OK && i < count; i++) {
        printf("%s,%lld,", es_err_name(rows[i].result), (long long)rows[i].version);
        print_bytes(rows[i].state);
    }
    return error;
}

static es_err session_commit(struct session *s)
{
    es_store_row rows[ROWS_MAX] = {0};
    size_t count = 0;
    for (; s->rest; count++) {
        rows[count].shard = (int32_t)take_number(s);
        rows[count].fence = take_number(s);
        rows[count].key = take_bytes(s);
        rows[count].version = take_number(s);
        rows[count].state = take_bytes(s);
    }
    const es_err error = s->store->commit(s->connection, rows, count, es_deadline_in_ms(s->timeout_ms));
    printf("%s|", es_err_name(error));
    for (size_t i = 0; error == ES_OK && i < count; i++)
        printf("%s ", es_err_name(rows[i].result));
    return error;
}

static es_err session_call(struct session *s)
{
    const char *name = strsep(&s->rest, " ");
    if (strcmp(name, "open") == 0)
        return session_open(s);
    if (strcmp(name, "raise") == 0)
        return session_raise(s);
    if (strcmp(name, "load") == 0)
        return session_load(s);
    if (strcmp(name, "commit") == 0)
        return session_commit(s);
    s->timeout_ms = take_number(s);
    printf("ES_OK|");
    return ES_OK;
}

static void session_main(const es_store *store)
{
    struct session s = {.store = store, .timeout_ms = 60000};
    es_bin line;
    for (;;) {
        es_receive {
            es_case(&line) {
                char *copy = es_alloc(line.size);
                s.rest = memcpy(copy, line.data, line.size - 1);
                if (session_call(&s) != ES_OK)
                    session_close(&s);
                printf("|%s\n", es_last_detail());
                fflush(stdout);
                es_free(copy);
            }
        }
    }
}

static const es_store *store_named(const char *name)
{
#ifdef WITH_SQLITE
    if (strcmp(name, "sqlite") == 0)
        return &es_sqlite_store;
#endif
#ifdef WITH_POSTGRES
    if (strcmp(name, "postgres") == 0)
        return &es_postgres_store;
#endif
    es_exit(ES_TUPLE(es_am_badarg, name));
}

static void driver_main(void *name)
{
    es_ref monitor;
    const es_pid session = es_spawn_opt(ES_WITH(.monitor = &monitor, .stack_size_bytes = 1 << 20),
                                        session_main, store_named(name));
    char *line = NULL;
    size_t capacity = 0;
    ssize_t length;
    for (;;) {
        ES_BLOCKING {
            length = getline(&line, &capacity, stdin);
        }
        if (length < 0)
            break;
        if (strcmp(line, "kill\n") != 0) {
            es_send(session, es_bytes(line, (size_t)length));
            continue;
        }
        es_send_exit(session, es_am_kill);
        es_receive {
            es_case(ES_TUPLE(es_am_DOWN, monitor, ES_ANY, ES_ANY, ES_ANY))
                puts("ES_OK|killed|");
        }
        fflush(stdout);
    }
    free(line);
}

int main(int argc, char **argv)
{
    return argc == 2 ? es_run(driver_main, argv[1], &(es_options){.schedulers = 1}) : 2;
}
