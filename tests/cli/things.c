/* things.c - thirty things that C programmers do in a handler, written as they are for threads. test_things.py adds
 * this file to new projects, and also runs it with a thread for each request (-DWITH_THREADS).
 *
 * Most things keep something for later requests, or clean up only after their response. */
#ifndef _GNU_SOURCE
#define _GNU_SOURCE
#endif
#ifndef WITH_THREADS
#include <engset.h>
#endif
#include <dirent.h>
#include <dlfcn.h>
#include <fcntl.h>
#include <iconv.h>
#include <netdb.h>
#include <pthread.h>
#include <regex.h>
#include <search.h>
#include <semaphore.h>
#include <setjmp.h>
#include <signal.h>
#include <spawn.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>
#include "things.h"

struct request {
    int number;
    things_respond *respond;
    void *context;
};

static void respond(const struct request *request, bool is_right)
{
    request->respond(request->context, is_right ? "right" : "wrong");
}

static char *text_of(int number)
{
    char text[16];
    snprintf(text, sizeof text, "%d", number);
    return strdup(text);
}

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;

/* ---- data that outlive their request ---- */

static int text_compare(const void *left, const void *right)
{
    return strcmp(left, right);
}

static void interns_in_a_tree(const struct request *request)
{
    static void *root;
    char *text = text_of(request->number % 3);
    pthread_mutex_lock(&lock);
    const char *interned = *(char **)tsearch(text, &root, text_compare);
    respond(request, atoi(interned) == request->number % 3);
    pthread_mutex_unlock(&lock);
    if (interned != text)
        free(text);
}

static void grows_a_vector_under_a_rwlock(const struct request *request)
{
    static pthread_rwlock_t rwlock = PTHREAD_RWLOCK_INITIALIZER;
    static int *values, count;
    pthread_rwlock_wrlock(&rwlock);
    values = realloc(values, (size_t)(count + 1) * sizeof *values);
    values[count] = count;
    count++;
    pthread_rwlock_unlock(&rwlock);
    pthread_rwlock_rdlock(&rwlock);
    respond(request, values[count / 2] == count / 2);
    pthread_rwlock_unlock(&rwlock);
}

struct node {
    struct node *next;
    int value;
};

static void reuses_objects_of_a_pool(const struct request *request)
{
    static struct node *unused;
    pthread_mutex_lock(&lock);
    struct node *node = unused ? unused : calloc(1, sizeof *node);
    unused = node->next;
    pthread_mutex_unlock(&lock);
    respond(request, node->value == 0);
    pthread_mutex_lock(&lock);
    node->next = unused;
    unused = node;
    pthread_mutex_unlock(&lock);
}

struct settings {
    _Atomic int references;
    char *name;
};

static void settings_unref(struct settings *settings)
{
    if (settings && --settings->references == 0) {
        free(settings->name);
        free(settings);
    }
}

static void replaces_counted_settings(const struct request *request)
{
    static struct settings *current;
    struct settings *fresh = malloc(sizeof *fresh);
    fresh->references = 1;
    fresh->name = strdup("settings");
    pthread_mutex_lock(&lock);
    struct settings *old = current;
    current = fresh;
    pthread_mutex_unlock(&lock);
    respond(request, !old || strcmp(old->name, "settings") == 0);
    settings_unref(old);
}

static void frees_the_oldest_entry_of_a_ring(const struct request *request)
{
    static char *ring[4];
    static int count;
    pthread_mutex_lock(&lock);
    char **slot = &ring[count % 4];
    respond(request, !*slot || atoi(*slot) == count - 4);
    free(*slot);
    *slot = text_of(count++);
    pthread_mutex_unlock(&lock);
}

static void publishes_by_compare_and_swap(const struct request *request)
{
    static char *_Atomic published;
    char *text, *expected = NULL;
    if (asprintf(&text, "%s", "banner") < 0)
        abort();
    if (!atomic_compare_exchange_strong(&published, &expected, text))
        free(text);
    respond(request, strcmp(published, "banner") == 0);
}

static void pushes_aligned_blocks_without_a_lock(const struct request *request)
{
    static struct node *_Atomic top;
    struct node *node = aligned_alloc(64, 64);
    node->value = 7;
    node->next = top;
    while (!atomic_compare_exchange_weak(&top, &node->next, node))
        continue;
    bool is_right = true;
    for (; node; node = node->next)
        is_right &= node->value == 7;
    respond(request, is_right);
}

static void hides_a_pointer_by_xor(const struct request *request)
{
    static uintptr_t hidden;
    const uintptr_t key = 0x5a5a5a5a5a5a;
    pthread_mutex_lock(&lock);
    if (!hidden)
        hidden = (uintptr_t)strdup("hidden") ^ key;
    pthread_mutex_unlock(&lock);
    respond(request, strcmp((char *)(hidden ^ key), "hidden") == 0);
}

static void keeps_a_pointer_as_text(const struct request *request)
{
    static char handle[32];
    void *pointer = NULL;
    pthread_mutex_lock(&lock);
    if (!*handle)
        snprintf(handle, sizeof handle, "%p", (void *)strdup("handle"));
    pthread_mutex_unlock(&lock);
    respond(request, sscanf(handle, "%p", &pointer) == 1 && strcmp(pointer, "handle") == 0);
}

static void keeps_a_pointer_in_shared_memory(const struct request *request)
{
    static char **page;
    pthread_mutex_lock(&lock);
    if (!page) {
        page = mmap(NULL, 4096, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
        *page = strdup("mapped");
    }
    pthread_mutex_unlock(&lock);
    respond(request, strcmp(*page, "mapped") == 0);
}

static void keeps_the_tokens_of_a_string(const struct request *request)
{
    static char *words[2];
    char *rest;
    pthread_mutex_lock(&lock);
    if (!words[0]) {
        words[0] = strtok_r(strdup("one two"), " ", &rest);
        words[1] = strtok_r(NULL, " ", &rest);
    }
    pthread_mutex_unlock(&lock);
    respond(request, strcmp(words[1], "two") == 0);
}

static int pointer_compare(const void *left, const void *right)
{
    return strcmp(*(char *const *)left, *(char *const *)right);
}

static void searches_an_index_that_the_first_request_sorts(const struct request *request)
{
    static char **index;
    pthread_mutex_lock(&lock);
    if (!index) {
        index = calloc(100, sizeof *index);
        for (int i = 0; i < 100; i++)
            index[i] = text_of(i);
        qsort(index, 100, sizeof *index, pointer_compare);
    }
    pthread_mutex_unlock(&lock);
    char *key = text_of(request->number % 100);
    respond(request, bsearch(&key, index, 100, sizeof *index, pointer_compare) != NULL);
    free(key);
}

/* ---- objects of libc ---- */

static regex_t *pattern;

static void pattern_compile(void)
{
    pattern = malloc(sizeof *pattern);
    if (regcomp(pattern, "^[0-9]+$", REG_EXTENDED | REG_NOSUB) != 0)
        abort();
}

static void matches_a_pattern_that_is_compiled_once(const struct request *request)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, pattern_compile);
    char *text = text_of(request->number);
    respond(request, regexec(pattern, text, 0, NULL, 0) == 0);
    free(text);
}

static void writes_to_a_stream_in_memory(const struct request *request)
{
    char *text;
    size_t size;
    FILE *stream = open_memstream(&text, &size);
    fprintf(stream, "%d", request->number);
    fflush(stream);
    respond(request, atoi(text) == request->number);
    fclose(stream);
    free(text);
}

static void appends_to_a_file_under_flockfile(const struct request *request)
{
    static FILE *journal;
    pthread_mutex_lock(&lock);
    if (!journal)
        journal = tmpfile();
    pthread_mutex_unlock(&lock);
    flockfile(journal);
    const long start = ftell(journal);
    fputs("line\n", journal);
    respond(request, ftell(journal) == start + 5);
    funlockfile(journal);
}

static void rereads_an_open_directory(const struct request *request)
{
    static DIR *directory;
    pthread_mutex_lock(&lock);
    if (!directory)
        directory = opendir("/");
    rewinddir(directory);
    respond(request, readdir(directory) != NULL);
    pthread_mutex_unlock(&lock);
}

static void reuses_the_buffer_of_getline(const struct request *request)
{
    static char *line;
    static size_t capacity;
    char text[] = "first\nsecond\n";
    FILE *stream = fmemopen(text, strlen(text), "r");
    pthread_mutex_lock(&lock);
    respond(request, getline(&line, &capacity, stream) == 6 && strcmp(line, "first\n") == 0);
    pthread_mutex_unlock(&lock);
    fclose(stream);
}

static void converts_with_a_kept_iconv(const struct request *request)
{
    static iconv_t converter;
    char input[] = "\xe9", output[4] = "", *from = input, *to = output;
    size_t input_bytes = 1, output_bytes = sizeof output - 1;
    pthread_mutex_lock(&lock);
    if (!converter)
        converter = iconv_open("UTF-8", "ISO-8859-1");
    iconv(converter, &from, &input_bytes, &to, &output_bytes);
    respond(request, strcmp(output, "\xc3\xa9") == 0);
    pthread_mutex_unlock(&lock);
}

static void keeps_the_result_of_getaddrinfo(const struct request *request)
{
    static struct addrinfo *address;
    const struct addrinfo hints = {.ai_flags = AI_NUMERICHOST | AI_NUMERICSERV};
    pthread_mutex_lock(&lock);
    if (!address && getaddrinfo("127.0.0.1", "80", &hints, &address) != 0)
        abort();
    respond(request, address->ai_addr->sa_family == AF_INET);
    pthread_mutex_unlock(&lock);
}

static void calls_a_plugin(const struct request *request)
{
    void *library = dlopen("libm.so.6", RTLD_NOW);
    double (*root)(double) = (double (*)(double))dlsym(library, "sqrt");
    respond(request, root(9) > 2.9);
    dlclose(library);
}

/* ---- cleanup after the response ---- */

static void unwinds_by_goto(const struct request *request)
{
    char *buffer = malloc(1000);
    FILE *file = fopen("/dev/null", "re");
    pthread_mutex_lock(&lock);
    if (!fgets(buffer, 1000, file)) {
        respond(request, true);
        goto unlock;
    }
    respond(request, false);
unlock:
    pthread_mutex_unlock(&lock);
    fclose(file);
    free(buffer);
}

static __attribute__((noinline)) void parse_and_fail(const struct request *request, jmp_buf failure)
{
    respond(request, true);
    longjmp(failure, 1);
}

static void unwinds_by_longjmp(const struct request *request)
{
    jmp_buf failure;
    pthread_mutex_lock(&lock);
    if (setjmp(failure) == 0)
        parse_and_fail(request, failure);
    pthread_mutex_unlock(&lock);
}

static void mutex_unlock(pthread_mutex_t **mutex)
{
    pthread_mutex_unlock(*mutex);
}

static void unlocks_by_a_cleanup_attribute(const struct request *request)
{
    __attribute__((cleanup(mutex_unlock))) pthread_mutex_t *held = &lock;
    respond(request, pthread_mutex_lock(held) == 0);
}

static sem_t permits;

__attribute__((constructor)) static void permits_init(void)
{
    sem_init(&permits, 0, 2);
}

static void takes_one_of_two_permits(const struct request *request)
{
    while (sem_wait(&permits) != 0)
        continue;
    respond(request, true);
    sem_post(&permits);
}

static void locks_a_file(const struct request *request)
{
    const int fd = open("things.lock", O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    respond(request, flock(fd, LOCK_EX) == 0);
    flock(fd, LOCK_UN);
    close(fd);
}

/* ---- threads and programs ---- */

static void *doubles(void *text)
{
    char *result = text_of(2 * atoi(text));
    free(text);
    return result;
}

static void exchanges_blocks_with_a_joined_thread(const struct request *request)
{
    pthread_t thread;
    void *result;
    pthread_create(&thread, NULL, doubles, text_of(request->number));
    pthread_join(thread, &result);
    respond(request, atoi(result) == 2 * request->number);
    free(result);
}

struct job {
    pthread_mutex_t mutex;
    pthread_cond_t changed;
    char *result;
};

static void job_run(union sigval value)
{
    struct job *job = value.sival_ptr;
    pthread_mutex_lock(&job->mutex);
    job->result = strdup("done");
    pthread_cond_signal(&job->changed);
    pthread_mutex_unlock(&job->mutex);
}

static void waits_for_the_thread_of_a_timer(const struct request *request)
{
    struct job *job = calloc(1, sizeof *job);
    pthread_mutex_init(&job->mutex, NULL);
    pthread_cond_init(&job->changed, NULL);
    struct sigevent event = {
        .sigev_notify = SIGEV_THREAD, .sigev_notify_function = job_run, .sigev_value.sival_ptr = job};
    timer_t timer;
    timer_create(CLOCK_MONOTONIC, &event, &timer);
    timer_settime(timer, 0, &(struct itimerspec){.it_value.tv_nsec = 1000000}, NULL);
    pthread_mutex_lock(&job->mutex);
    while (!job->result)
        pthread_cond_wait(&job->changed, &job->mutex);
    respond(request, strcmp(job->result, "done") == 0);
    pthread_mutex_unlock(&job->mutex);
    timer_delete(timer);
    free(job->result);
    free(job);
}

static void reads_from_popen(const struct request *request)
{
    char line[16] = "";
    FILE *output = popen("echo 42", "re");
    respond(request, fgets(line, sizeof line, output) && atoi(line) == 42);
    pclose(output);
}

static void waits_for_a_spawned_program(const struct request *request)
{
    char *arguments[] = {strdup("true"), NULL};
    pid_t pid;
    const bool has_started = posix_spawnp(&pid, "true", NULL, NULL, arguments, environ) == 0;
    int status = -1;
    respond(request, has_started && waitpid(pid, &status, 0) == pid && status == 0);
    free(arguments[0]);
}

static void computes_in_a_forked_child(const struct request *request)
{
    char *text = text_of(request->number % 100);
    const pid_t pid = fork();
    if (pid == 0)
        _exit(atoi(text));
    int status = -1;
    respond(request, waitpid(pid, &status, 0) == pid && WEXITSTATUS(status) == request->number % 100);
    free(text);
}

/* ---- the table ---- */

static void (*const things[THINGS])(const struct request *request) = {
    interns_in_a_tree,
    grows_a_vector_under_a_rwlock,
    reuses_objects_of_a_pool,
    replaces_counted_settings,
    frees_the_oldest_entry_of_a_ring,
    publishes_by_compare_and_swap,
    pushes_aligned_blocks_without_a_lock,
    hides_a_pointer_by_xor,
    keeps_a_pointer_as_text,
    keeps_a_pointer_in_shared_memory,
    keeps_the_tokens_of_a_string,
    searches_an_index_that_the_first_request_sorts,
    matches_a_pattern_that_is_compiled_once,
    writes_to_a_stream_in_memory,
    appends_to_a_file_under_flockfile,
    rereads_an_open_directory,
    reuses_the_buffer_of_getline,
    converts_with_a_kept_iconv,
    keeps_the_result_of_getaddrinfo,
    calls_a_plugin,
    unwinds_by_goto,
    unwinds_by_longjmp,
    unlocks_by_a_cleanup_attribute,
    takes_one_of_two_permits,
    locks_a_file,
    exchanges_blocks_with_a_joined_thread,
    waits_for_the_thread_of_a_timer,
    reads_from_popen,
    waits_for_a_spawned_program,
    computes_in_a_forked_child,
};

void things_run(int thing, int number, things_respond *function, void *context)
{
    static _Atomic int running;
    const struct request request = {number, function, context};
    if (thing == THINGS) {
        respond(&request, running == 0);
        return;
    }
    running++;
    things[thing](&request);
    running--;
}

#ifdef WITH_THREADS
static void print(void *unused, const char *text)
{
    (void)unused;
    puts(text);
}

static void *request_main(void *index)
{
    things_run((int)(intptr_t)index % THINGS, (int)(intptr_t)index, print, NULL);
    return NULL;
}

int main(void)
{
    pthread_t threads[8 * THINGS];
    for (intptr_t i = 0; i < 8 * THINGS; i++)
        pthread_create(&threads[i], NULL, request_main, (void *)i);
    for (int i = 0; i < 8 * THINGS; i++)
        pthread_join(threads[i], NULL);
    things_run(THINGS, 0, print, NULL);
}
#endif
