/* tests/upgrade/ordinary.c - a module that leaves pointers to itself where no search finds them: with the C
 * library, and with each library whose macro WITH_... is defined. */
#include <engset.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>
#ifdef WITH_SQLITE
#include <sqlite3.h>
#endif
#ifdef WITH_OPENSSL
#include <openssl/bio.h>
#endif

ES_ATOMS(leave, use, count, crash, parallel, spin);

/* What one version has left. */
struct leftovers {
    struct leftovers *older;
    const char *literal;
    void (*crash)(void);
    pthread_key_t key;
    _Atomic int ticks;
    void *database, *bio, *callback;
};

typedef struct {
    struct leftovers *newest;
} keeper;

void *callback_new(int (*function)(void));
int callback_run(void *callback);

__attribute__((destructor)) static void prints_goodbye(void)
{
    fputs("the destructor of " VERSION " runs\n", stderr);
}

static void *ordinary_spin(void *unused)
{
    for (volatile unsigned turns = 0;; turns++) {
    }
    return unused;
}

#ifdef WITH_EARLY_THREAD
__attribute__((constructor)) static void starts_early(void)
{
    pthread_create(&(pthread_t){0}, NULL, ordinary_spin, NULL);
}

/* Makes certain what otherwise depends on the moment at which the thread runs. */
__attribute__((destructor)) static void loses_its_code(void)
{
    __builtin_trap();
}
#endif

static int one(void)
{
    return 1;
}
ES_FUNCTION(one);

static void *ordinary_tick(void *argument)
{
    for (struct leftovers *left = argument;; usleep(5000))
        left->ticks += es_current(one)();
    return NULL;
}

static void ordinary_crash(void)
{
    __builtin_trap();
}

static void on_signal(int number)
{
    (void)number;
    (void)!write(STDERR_FILENO, "a signal\n", 9);
}

static void on_thread_exit(void *value)
{
    (void)value;
}

static void *uses_key(void *left)
{
    pthread_setspecific(((struct leftovers *)left)->key, left);
    return NULL;
}

static int count_in_parallel(void)
{
    int sum = 0;
#pragma omp parallel for reduction(+ : sum) num_threads(3)
    for (int i = 0; i < 30; i++)
        sum++;
    return sum;
}

#ifdef WITH_SQLITE
static void on_select(sqlite3_context *context, int argument_count, sqlite3_value **arguments)
{
    (void)argument_count, (void)arguments;
    sqlite3_result_int(context, 1);
}
#endif

#ifdef WITH_OPENSSL
static int on_write(BIO *bio, const char *bytes, int size)
{
    (void)bio, (void)bytes;
    return size;
}
#endif

static struct leftovers *leftovers_new(struct leftovers *older)
{
    static char variable[] = "ORDINARY=" VERSION;
    struct leftovers *left = malloc(sizeof *left);
    if (!left)
        abort();
    *left = (struct leftovers){.older = older, .literal = VERSION, .crash = ordinary_crash};
    if (pthread_key_create(&left->key, on_thread_exit) || putenv(variable) ||
        signal(SIGUSR2, on_signal) == SIG_ERR || pthread_create(&(pthread_t){0}, NULL, ordinary_tick, left))
        abort();
#ifdef WITH_SQLITE
    sqlite3 *database = NULL;
    sqlite3_open(":memory:", &database);
    sqlite3_create_function(database, "one", 0, SQLITE_UTF8, NULL, on_select, NULL, NULL);
    left->database = database;
#endif
#ifdef WITH_OPENSSL
    BIO_METHOD *method = BIO_meth_new(BIO_get_new_index(), "ordinary");
    BIO_meth_set_write(method, on_write);
    left->bio = BIO_new(method);
#endif
#ifdef WITH_CXX
    left->callback = callback_new(one);
#endif
    return left;
}

static bool leftovers_work(struct leftovers *left)
{
    pthread_t thread;
    bool work = pthread_create(&thread, NULL, uses_key, left) == 0 && pthread_join(thread, NULL) == 0;
    for (const int before = left->ticks; left->ticks == before;)
        es_sleep(1);
#ifdef WITH_SQLITE
    work &= sqlite3_exec(left->database, "select one()", NULL, NULL, NULL) == SQLITE_OK;
#endif
#ifdef WITH_OPENSSL
    work &= BIO_write(left->bio, "text", 4) == 4;
#endif
#ifdef WITH_CXX
    work &= callback_run(left->callback) == 1;
#endif
    return work && count_in_parallel() == 30;
}

static es_answer keeper_call(keeper *self, es_term request, es_from from)
{
    static int calls;
    char text[128];
    (void)from;
    if (es_is(request, count))
        return es_reply(++calls);
    if (es_is(request, parallel))
        return es_reply(count_in_parallel());
    if (es_is(request, spin))
        return es_reply(pthread_create(&(pthread_t){0}, NULL, ordinary_spin, NULL));
    if (es_is(request, crash))
        (self->newest ? self->newest->crash : ordinary_crash)();
    if (es_is(request, leave))
        self->newest = leftovers_new(self->newest);
    int length = snprintf(text, sizeof text, "%s:", getenv("ORDINARY"));
    for (struct leftovers *left = self->newest; left; left = left->older)
        length += snprintf(text + length, sizeof text - (size_t)length, " %s",
                           leftovers_work(left) ? left->literal : "?");
    return es_reply((const char *)text);
}
ES_SERVER(keeper_server, keeper, .call = keeper_call);
ES_SUPERVISOR(root, .intensity = 3, .period_s = 5,
              ES_CHILDREN({.id = "keeper", ES_START(keeper_server, .name = "keeper")}));
ES_APPLICATION(app, .version = VERSION, .supervisor = &root);
