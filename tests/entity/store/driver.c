/* driver.c - calls a real store for conformance.py, on one scheduler. Each line of the input is a call:
 *
 *   open SERVICE SHARDS ADDRESS     raise SHARD...     load KEY...     commit [SHARD FENCE KEY VERSION STATE]...
 *   migrate     load2 KEY...     commit2 [SHARD FENCE KEY VERSION STATE NEXT_VERSION HAS_CHANGED DUE_MS DATA]...
 *   list AFTER COUNT     due SHARD DUE_MS KEY COUNT     walk SHARD (pages to the end; with -1 those of `list`)
 *   die N (at the Nth write or sync of a file from now on)
 *   timeout MS     kill (the process with the connection)
 *
 * Each gets the line ERROR|VALUE...|DETAIL. Bytes are an x and hex digits. */
#include <engset.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

enum { ROWS_MAX = 256 };

struct session {
    const es_store *store;
    void *connection;
    int64_t timeout_ms;
    char *rest; /* of the line */
};

/* SQLite calls these three in place of those of the C library. */
static _Atomic(int64_t) steps_left;

static long file_step(long call, int fd, const void *bytes, size_t size, off_t offset)
{
    if (--steps_left == 0)
        kill(getpid(), SIGKILL);
    return syscall(call, fd, bytes, size, offset);
}

ES_API ssize_t pwrite64(int fd, const void *buf, size_t n, off_t offset)
{
    return file_step(SYS_pwrite64, fd, buf, n, offset);
}

ES_API int fsync(int fd)
{
    return (int)file_step(SYS_fsync, fd, NULL, 0, 0);
}

ES_API int fdatasync(int fildes)
{
    return (int)file_step(SYS_fdatasync, fildes, NULL, 0, 0);
}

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

static void print_bytes(es_bin bytes, char end)
{
    static const char digits[] = "0123456789abcdef";
    char *text = es_alloc(2 * bytes.size + 1);
    for (size_t i = 0; i < bytes.size; i++) {
        text[2 * i] = digits[bytes.data[i] >> 4];
        text[2 * i + 1] = digits[bytes.data[i] & 15];
    }
    printf("x%s%c", text, end);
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

static es_err session_load(struct session *s, bool has_extras)
{
    es_store_row rows[ROWS_MAX] = {0};
    es_store_extra extras[ROWS_MAX] = {0};
    size_t count = 0;
    for (; s->rest; count++)
        rows[count] = (es_store_row){.key = take_bytes(s), .extra = has_extras ? &extras[count] : NULL};
    const es_err error = s->store->load(s->connection, rows, count, es_deadline_in_ms(s->timeout_ms));
    printf("%s|", es_err_name(error));
    for (size_t i = 0; error == ES_OK && i < count; i++) {
        printf("%s,%lld,", es_err_name(rows[i].result), (long long)rows[i].version);
        print_bytes(rows[i].state, ',');
        printf("%d,", extras[i].is_migrated);
        print_bytes(extras[i].data, ' ');
    }
    return error;
}

static es_err session_commit(struct session *s, bool has_extras)
{
    es_store_row rows[ROWS_MAX] = {0};
    es_store_extra extras[ROWS_MAX] = {0};
    size_t count = 0;
    for (; s->rest; count++) {
        rows[count].shard = (int32_t)take_number(s);
        rows[count].fence = take_number(s);
        rows[count].key = take_bytes(s);
        rows[count].version = take_number(s);
        rows[count].state = take_bytes(s);
        if (!has_extras)
            continue;
        rows[count].extra = &extras[count];
        extras[count].next_version = take_number(s);
        extras[count].has_changed = take_number(s);
        extras[count].due_ms = take_number(s);
        extras[count].data = take_bytes(s);
    }
    const es_err error = s->store->commit(s->connection, rows, count, es_deadline_in_ms(s->timeout_ms));
    printf("%s|", es_err_name(error));
    for (size_t i = 0; error == ES_OK && i < count; i++)
        printf("%s ", es_err_name(rows[i].result));
    return error;
}

static es_err session_migrate(struct session *s)
{
    const es_err error = s->store->migrate(s->connection, es_deadline_in_ms(s->timeout_ms));
    printf("%s|", es_err_name(error));
    return error;
}

static es_err session_list(struct session *s)
{
    es_store_row rows[ROWS_MAX] = {0};
    const es_bin after = take_bytes(s);
    size_t count = (size_t)take_number(s);
    const es_err error = s->store->list(s->connection, after, rows, &count, es_deadline_in_ms(s->timeout_ms));
    printf("%s|", es_err_name(error));
    for (size_t i = 0; error == ES_OK && i < count; i++) {
        print_bytes(rows[i].key, ',');
        printf("%s,%lld,", es_err_name(rows[i].result), (long long)rows[i].version);
        print_bytes(rows[i].state, ' ');
    }
    return error;
}

static es_err session_list_due(struct session *s)
{
    es_store_due due[ROWS_MAX] = {0};
    const int32_t shard = (int32_t)take_number(s);
    es_store_due after = {.due_ms = take_number(s)};
    after.key = take_bytes(s);
    size_t count = (size_t)take_number(s);
    const es_err error =
        s->store->list_due(s->connection, shard, &after, due, &count, es_deadline_in_ms(s->timeout_ms));
    printf("%s|", es_err_name(error));
    for (size_t i = 0; error == ES_OK && i < count; i++) {
        printf("%lld,", (long long)due[i].due_ms);
        print_bytes(due[i].key, ' ');
    }
    return error;
}

/* Each call gets the last result of the one before. Prints the number of all results. */
static es_err session_walk(struct session *s)
{
    es_store_row rows[ROWS_MAX] = {0};
    es_store_due due[ROWS_MAX] = {0};
    const int32_t shard = (int32_t)take_number(s);
    size_t count = 1, total = 0;
    es_err error = ES_OK;
    while (error == ES_OK && count > 0) {
        const size_t last = count - 1;
        const int64_t deadline_ns = es_deadline_in_ms(s->timeout_ms);
        count = ROWS_MAX;
        if (shard < 0)
            error = s->store->list(s->connection, rows[last].key, rows, &count, deadline_ns);
        else
            error = s->store->list_due(s->connection, shard, &due[last], due, &count, deadline_ns);
        total += count;
    }
    printf("%s|%zu", es_err_name(error), total);
    return error;
}

static es_err session_call(struct session *s)
{
    const char *name = strsep(&s->rest, " ");
    if (strcmp(name, "open") == 0)
        return session_open(s);
    if (strcmp(name, "raise") == 0)
        return session_raise(s);
    if (strncmp(name, "load", strlen("load")) == 0)
        return session_load(s, strchr(name, '2'));
    if (strncmp(name, "commit", strlen("commit")) == 0)
        return session_commit(s, strchr(name, '2'));
    if (strcmp(name, "migrate") == 0)
        return session_migrate(s);
    if (strcmp(name, "list") == 0)
        return session_list(s);
    if (strcmp(name, "due") == 0)
        return session_list_due(s);
    if (strcmp(name, "walk") == 0)
        return session_walk(s);
    if (strcmp(name, "die") == 0)
        steps_left = take_number(s);
    else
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
