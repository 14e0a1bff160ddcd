/* bugs.c - the bugs. The report of each must name the line of its BUG(), or the one whose comment has its name
 * behind "here:". test_table.py says which row of the manual's table each one stands for. */
#include "bugs.h"

#include <arpa/inet.h>
#include <assert.h>
#include <dirent.h>
#include <err.h>
#include <fcntl.h>
#include <link.h>
#include <search.h>
#include <string.h>
#include <syslog.h>
#include <time.h>
#include <unistd.h>
#include <wchar.h>

#pragma GCC diagnostic ignored "-Wunused-result"
#ifdef __clang__
#define APART __attribute__((noinline))
#else
#define APART __attribute__((noipa))
#pragma GCC diagnostic ignored "-Wmismatched-dealloc"
#endif

/* The store keeps the compiler from a tail call, after which no frame of the function is left. */
#define BUG(name, flags, ...)            \
    static APART void name(void)         \
    {                                    \
        sink = (uintptr_t)(__VA_ARGS__); \
    }                                    \
    static const struct bug bug_##name   \
        __attribute__((section("bugs"), used, aligned(sizeof(void *)))) = {#name, name, flags};
#define REPEATS BUG_REPEATS

void unmarked_assert(int condition);
void unmarked_abort(void);
void unmarked_print(const char *text);

ES_ATOMS(ping);

static void *volatile null, *volatile wild = (void *)0x10000, *volatile constant = "constant";
static volatile int zero, hundred = 100;
static volatile uintptr_t sink;
static _Thread_local char text[64];
static _Thread_local int number;

static APART void *hide(void *pointer)
{
    void *volatile hidden = pointer;
    return hidden;
}

static APART int fill(char *to, int count)
{
    for (int i = 0; i < count; i++)
        ((volatile char *)to)[i] = 'A'; /* here: overrun_to_the_guard overrun_to_the_guard_in_par */
    return count;
}

/* clang-format off */

/* ---- in the program's own code ---- */

BUG(read_null, REPEATS, *(volatile int *)null)
BUG(write_wild, REPEATS, *(volatile int *)wild = 1)
BUG(write_constant, REPEATS, *(volatile char *)constant = 1)
BUG(call_null, REPEATS, ((int (*)(void))null)())
#ifdef __x86_64__
BUG(divide_by_zero, REPEATS, hundred / zero)
#endif
BUG(assert_fails, REPEATS, (assert(zero), 0))
BUG(aborts, REPEATS, zero ? 0 : (abort(), 0))
BUG(assert_in_unmarked_file, REPEATS, (unmarked_assert(zero), 0))
BUG(abort_in_unmarked_file, REPEATS, (unmarked_abort(), 0))

/* ---- in functions of libc that hold no lock ---- */

BUG(strlen_null, REPEATS, strlen(null))
BUG(memcpy_null, REPEATS, memcpy(text, null, (size_t)hundred / 2))
BUG(atoi_null, REPEATS, atoi(null))
BUG(snprintf_wild, REPEATS, snprintf(text, sizeof text, "<%s>", (char *)wild))
BUG(snprintf_to_null, REPEATS, snprintf(null, 10, "<%d>", hundred))
BUG(sprintf_to_constant, REPEATS, sprintf(constant, "<%d>", hundred))
BUG(sscanf_null, REPEATS, sscanf(null, "%d", &number))
BUG(sscanf_without_ampersand, REPEATS, sscanf("12", "%d", (int *)wild))
BUG(strdup_null, REPEATS, strdup(null))
BUG(strndup_wild, REPEATS, strndup(wild, 10))
BUG(strftime_null, REPEATS, strftime(text, sizeof text, "%Y", null))
BUG(mktime_null, REPEATS, mktime(null))
BUG(inet_pton_null, REPEATS, inet_pton(AF_INET, null, text))
BUG(getenv_null, REPEATS, getenv(null))
BUG(readdir_null, REPEATS, readdir(null))
BUG(mutex_null, REPEATS, pthread_mutex_lock(null))

/* ---- in stdio ---- */

BUG(puts_null, REPEATS, puts(null))
BUG(puts_in_unmarked_file, REPEATS, (unmarked_print(null), 0))
BUG(printf_wild, REPEATS, printf("%d %f %Lf %s\n", 1, 2.0, 3.0L, (char *)wild))
BUG(printf_wild_format, REPEATS, printf(wild, 1))
BUG(fprintf_wild_by_position, REPEATS, fprintf(output, "%3$.*2$s %1$f", 1.0, 4, (char *)wild))
BUG(fprintf_wild_wide, REPEATS, fprintf(output, "%zu %-8ls", sizeof text, (wchar_t *)wild))
BUG(fwprintf_wild, REPEATS, fwprintf(output, L"%d %s", 1, (char *)wild))
BUG(dprintf_wild, REPEATS, dprintf(STDERR_FILENO, "<%s>", (char *)wild))
BUG(asprintf_wild, REPEATS, asprintf((char **)hide(text), "<%s>", (char *)wild))
BUG(warnx_wild, REPEATS, (warnx("<%s>", (char *)wild), 0))
BUG(syslog_wild, REPEATS, (syslog(LOG_DEBUG, "<%s>", (char *)wild), 0))
BUG(fputs_wild, REPEATS, fputs(wild, output))
BUG(fwrite_wild, REPEATS, fwrite(wild, 1, (size_t)hundred, output))
BUG(fgets_null, REPEATS, fgets(null, hundred, input))
BUG(fread_to_constant, REPEATS, fread(constant, 1, (size_t)hundred, input))
BUG(fscanf_without_ampersand, REPEATS, fscanf(input, "%*s %3[^]%] %d", text, (int *)wild))
BUG(getline_wild, REPEATS, getline(&(char *){wild}, &(size_t){100}, input))
BUG(fopen_null_mode, REPEATS, fopen("/dev/null", null))
BUG(fclose_null, REPEATS, fclose(null))
BUG(fprintf_null_stream, REPEATS, fprintf(null, "%d", hundred))
BUG(fgetc_null_stream, REPEATS, fgetc(null))
BUG(fseek_wild_stream, REPEATS, fseek(wild, 0, SEEK_SET))
BUG(fputc_to_no_stream, REPEATS, fputc('a', hide(text)))

static APART FILE *closed_stream(void)
{
    FILE *file = fopen("/dev/null", "w");
    FILE *copy = hide(file);
    fclose(file);
    return copy;
}

/* glibc's cache takes seven blocks. The others merge, and keep their first word. */
static APART FILE *tenth_closed_stream(void)
{
    FILE *files[12], *copy = NULL;
    for (int i = 0; i < 12; i++)
        files[i] = fopen("/dev/null", "w");
    copy = hide(files[9]);
    for (int i = 0; i < 12; i++)
        fclose(files[i]);
    return copy;
}

static APART void print_last(void)
{
    printf("<%s>\n", (char *)wild); /* here: printf_in_a_tail_call */
}

static APART void fill_last(void)
{
    memset(null, 1, (size_t)hundred); /* here: memset_in_a_tail_call */
}

BUG(fclose_twice, 0, fclose(closed_stream()))
BUG(fputs_after_fclose, 0, fputs("text", tenth_closed_stream()))
BUG(printf_in_a_tail_call, REPEATS, (print_last(), 0))
BUG(memset_in_a_tail_call, REPEATS, (fill_last(), 0))

/* ---- local arrays ---- */

void *checked_strcpy(char *, const char *, size_t) __asm__("__strcpy_chk");

static APART int overrun(int count)
{
    char array[16];
    return fill(array, count) + array[0];
}

static APART int overrun_by_sprintf_in(void)
{
    char array[16];
    return sprintf(hide(array), "%40d", hundred) + array[0];
}

static APART int overrun_by_fgets_in(void)
{
    static char line[100000];
    char array[16];
    FILE *file = fmemopen(memset(line, 'A', sizeof line), sizeof line, "r");
    return !fgets(hide(array), hundred * 1000, file) + array[0];
}

static void branch_waits(void)
{
    es_sleep(60000);
}

static APART int overrun_beside_a_branch(int count)
{
    es_par {
        es_branch(branch_waits);
        sink = (uintptr_t)overrun(count);
    }
    return 0;
}

BUG(fortify_refuses, 0, checked_strcpy(text, "a text that is too long", 8))
BUG(overrun_by_a_loop, REPEATS, overrun(16 + hundred / 2))
BUG(overrun_by_sprintf, REPEATS, overrun_by_sprintf_in())
BUG(overrun_by_fgets, 0, overrun_by_fgets_in())
BUG(overrun_to_the_guard, REPEATS, overrun(hundred * 100000))
BUG(overrun_in_par, 0, overrun_beside_a_branch(16 + hundred / 2))
BUG(overrun_to_the_guard_in_par, 0, overrun_beside_a_branch(hundred * 100000))

/* ---- free() ---- */

BUG(free_local, REPEATS, (free(hide((char[64]){""} + 32)), 0))
/* glibc accepts this one: the word before it looks like the size of a small block. */
BUG(free_local_like_a_block, REPEATS, (free(hide((__int128[4]){(__int128)0x21 << 64} + 1)), 0))
BUG(realloc_local, REPEATS, realloc(hide((char[64]){""}), 100))
#ifdef __x86_64__
BUG(free_owned, 0, (free(hide(es_alloc(100))), 0))
#endif

static APART void *freed_block(void)
{
    void *block = malloc(56), *copy = hide(block);
    free(block);
    return copy;
}

BUG(free_twice, 0, (free(freed_block()), 0))

/* ---- endless recursion ---- */

#define RECURSION(name, flags, ...) BUG(name, flags, zero ? 0 : ((void)(__VA_ARGS__), name(), 0))

static APART int compare_by_sorting(const void *a, const void *b)
{
    int small[2] = {1, 2};
    qsort(small, 2, sizeof *small, compare_by_sorting);
    return small[0] + (a == b);
}

/* From 1 KiB on, qsort() allocates. */
static APART int compare_by_sorting_many(const void *a, const void *b)
{
    static int many[1000];
    qsort(many, sizeof many / sizeof *many, sizeof *many, compare_by_sorting_many);
    return many[0] + (a == b);
}

static APART int send_to_self(void)
{
    es_send(es_self(), ES_TUPLE(ping, 1.5, "text")); /* here: recursion_with_receive */
    es_receive es_case(ES_TUPLE(ping, ES_ANY, ES_ANY)) {} /* here: recursion_with_receive */
    return 0;
}

RECURSION(recursion, REPEATS, sink)
RECURSION(recursion_with_fprintf, REPEATS, fprintf(output, "%d %f %s\n", hundred, 1.0 * hundred, "text"))
RECURSION(recursion_with_snprintf, REPEATS, snprintf(text, sizeof text, "%d %m", hundred))
RECURSION(recursion_with_malloc, 0, hide(malloc(2000)))
RECURSION(recursion_with_localtime, REPEATS, localtime_r(&(time_t){hundred}, &(struct tm){0}))
RECURSION(recursion_with_library, REPEATS, library_recurse(8))
RECURSION(recursion_with_send, 0, (es_send(neighbour, ES_TUPLE(ping, "text")), 0))
RECURSION(recursion_with_yield, REPEATS, (es_yield(), 0))
RECURSION(recursion_with_call, 0, neighbour_is_whole())
RECURSION(recursion_with_receive, REPEATS, send_to_self())
BUG(recursion_by_qsort, REPEATS, compare_by_sorting(NULL, NULL))
BUG(recursion_by_large_qsort, 0, compare_by_sorting_many(NULL, NULL))
BUG(recursion_in_library, 0, library_recurse(hundred * 100000))

/* The loader binds the function with some hundred bytes of stack left. */
static APART int bind_near_the_end(void)
{
    char *volatile low = __builtin_frame_address(0);
    for (int pipe_ends[2] = {0, 0}; pipe_ends[0] || pipe(pipe_ends) == 0; low -= 64) {
        if (write(pipe_ends[1], low, 1) < 0 || read(pipe_ends[0], text, 1) < 0)
            break;
    }
    hide(__builtin_alloca((size_t)((char *)__builtin_frame_address(0) - low) - 600));
    return (int)a64l("a") + zero + fprintf(output, "%Lf", 1.0L); /* here: overflow_at_first_call */
}

BUG(overflow_at_first_call, 0, bind_near_the_end())

/* ---- libraries and locks ---- */

static APART int contain(void)
{
    return es_contain("libfaults.so") == ES_OK;
}

static APART void callback_faults(void)
{
    sink = (uintptr_t)*(volatile int *)null; /* here: fault_in_callback fault_in_thread fault_below_the_loader */
}

static int loader_calls_back(struct dl_phdr_info *info, size_t size, void *unused)
{
    (void)info, (void)size, (void)unused;
    callback_faults();
    return 1;
}

static APART void callback_overruns(void)
{
    char space[200]; /* the overrun ends here, before the return address that leads into the caller */
    hide(space);
    sink = (uintptr_t)overrun(hundred - 36); /* whole words: a part of an address would pass for another one */
}

static int loader_calls_back_to_overrun(struct dl_phdr_info *info, size_t size, void *unused)
{
    (void)info, (void)size, (void)unused;
    callback_overruns();
    return 1;
}

static void *thread_exits(void *unused)
{
    es_exit(es_am_normal); /* here: misuse_in_thread */
    return unused;
}

static void *thread_faults(void *unused)
{
    callback_faults();
    sink = 1;
    return unused;
}

static APART int run_in_thread(void *(*function)(void *))
{
    pthread_t thread;
    return pthread_create(&thread, NULL, function, NULL) || pthread_join(thread, NULL);
}

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;

BUG(contained_library_faults, 0, contain() && library_read(null))
BUG(contained_library_asserts, 0, contain() && (library_assert(zero), 0))
BUG(contained_library_aborts, 0, contain() && (library_abort(), 0))
BUG(audited_library_null, 0, stand_in_read(null))
BUG(audited_library_wild, 0, stand_in_read(wild))
BUG(library_faults, 0, library_read(null))
BUG(library_asserts, 0, (library_assert(zero), 0))
BUG(setenv_wild, 0, setenv("NAME", wild, 1))
BUG(fault_in_callback, 0, (library_call_locked(callback_faults), 0))
BUG(overrun_in_callback, 0, (library_call_locked(callback_overruns), 0))
BUG(overrun_below_the_loader, 0, dl_iterate_phdr(loader_calls_back_to_overrun, NULL))
BUG(strptime_null, 0, strptime("12345", "%s", null))
BUG(fault_with_mutex, 0, pthread_mutex_lock(&mutex) + *(volatile int *)null)
BUG(fault_below_the_loader, 0, dl_iterate_phdr(loader_calls_back, NULL))
BUG(fault_in_thread, 0, run_in_thread(thread_faults))
BUG(misuse_in_thread, 0, run_in_thread(thread_exits))
BUG(exits, 0, zero ? 0 : (exit(3), 0))
BUG(library_exits, 0, (library_exit(3), 0))

/* ---- what raises no signal ---- */

/* The neighbour gets the block only on the thread that has freed it, and a stall of the machine can move the
 * scheduler to another thread. */
static APART int write_after_free(void)
{
    char *block;
    do {
        block = freed_block();
        neighbour_works();
    } while (block != neighbours_late_block);
    return fill(block, 8);
}

static APART int close_again(void)
{
    const int fd = fcntl(STDERR_FILENO, F_DUPFD, 0);
    close(fd);
    neighbour_works();
    return close(fd);
}

static APART int keep_static_results(void)
{
    char words[] = "a,b";
    const char *first = strtok(words, ",");
    const struct tm *time = localtime(&(time_t){1000000});
    neighbour_works();
    const char *second = strtok(NULL, ",");
    assert(first && second && *second == 'b' && time->tm_year == 70);
    return 0;
}

BUG(heap_overflow, 0, fill(neighbours_block, 24 + hundred))
BUG(use_after_free, 0, write_after_free())
BUG(close_twice, 0, close_again())
BUG(static_results, 0, keep_static_results())

/* clang-format on */
