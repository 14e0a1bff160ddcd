/* crash_libc.c - calls that libc refuses, or in which it faults, in code that is compiled with _FORTIFY_SOURCE.
 * Those that leave no lock held end their process; the others end the node. */
#include <malloc.h>
#include <sys/select.h>
#include <wchar.h>
#include "crash.h"
#include "last_run.h"

static char *volatile null;
static const char *volatile long_text = "a text that has more than sixteen bytes";
static const wchar_t *volatile long_wide_text = L"a text that has more than sixteen characters";
static volatile size_t too_many = 24, few = 8;
static volatile int large_descriptor = FD_SETSIZE, create_flags = O_CREAT | O_WRONLY;

/* Defines a function that makes the call, with arrays of 16 elements whose size the compiler knows. */
#define CALL(name, ...)                                                       \
    static __attribute__((noinline)) void name(void)                          \
    {                                                                         \
        char bytes[16] = "";                                                  \
        wchar_t wide[16] = L"";                                               \
        __asm__ volatile("" ::"r"(bytes), "r"(wide) : "memory");              \
        uintptr_t result = (uintptr_t)(__VA_ARGS__);                          \
        __asm__ volatile("" ::"r"(bytes), "r"(wide), "r"(result) : "memory"); \
    }

static void need_checks(void)
{
    if (ESI_ASAN || ESI_TSAN)
        skip_since("the sanitizers put functions of their own in front of libc's");
}

/* ---- a bad pointer ---- */

CALL(memcpy_null, memcpy(bytes, null, few))
CALL(strcpy_null, strcpy(bytes, null))
CALL(strncpy_null, strncpy(bytes, null, few))
CALL(stpncpy_null, stpncpy(bytes, null, few))
CALL(strcat_null, strcat(bytes, null))
CALL(strncat_null, strncat(bytes, null, few))
CALL(wcscpy_null, wcscpy(wide, (wchar_t *)(uintptr_t)null))
CALL(bzero_null, (explicit_bzero(null, few), 0))
CALL(atoi_null, atoi(null))
CALL(strtoul_null, strtoul(null, NULL, 16))
CALL(strtod_null, strtod(null, NULL))
#if __GLIBC_PREREQ(2, 38)
CALL(strlcpy_null, strlcpy(bytes, null, sizeof bytes))
CALL(strlcpy_checked_null, strlcpy(bytes, null, few))
CALL(strlcpy_to_null, strlcpy(null, long_text, few))
CALL(strlcat_null, strlcat(bytes, null, few))
#endif

#define FAULTS(name) (assert_ends_as(name, "{signal,sigsegv,<<\"", ""), assert_reported(#name "+0x"))

TEST(test_a_bad_pointer_in_a_function_without_locks_ends_the_process)
{
    need_checks();
    FAULTS(memcpy_null);
    FAULTS(strcpy_null);
    FAULTS(strncpy_null);
    FAULTS(stpncpy_null);
    FAULTS(strcat_null);
    FAULTS(strncat_null);
    FAULTS(wcscpy_null);
    FAULTS(bzero_null);
    FAULTS(atoi_null);
    FAULTS(strtoul_null);
    FAULTS(strtod_null);
#if __GLIBC_PREREQ(2, 38)
    FAULTS(strlcpy_null);
    FAULTS(strlcpy_checked_null);
    FAULTS(strlcpy_to_null);
    FAULTS(strlcat_null);
#endif
}

/* ---- a check that fails ---- */

/* The checked functions are called by name where a compiler may leave the check out: clang 14 does so with
 * the headers of glibc 2.36. */
void *checked_read(int, void *, size_t, size_t) __asm__("__read_chk");
void *checked_fread(void *, size_t, size_t, size_t, FILE *) __asm__("__fread_chk");
void *checked_fgets(char *, size_t, int, FILE *) __asm__("__fgets_chk");
void *checked_wcscpy(wchar_t *, const wchar_t *, size_t) __asm__("__wcscpy_chk");
void *checked_open(const char *, int) __asm__("__open_2");
void *checked_printf(int, const char *, ...) __asm__("__printf_chk");

static FILE *zeros;

static __attribute__((noinline, format(printf, 1, 2))) int vsprintf_overrun_in(const char *format, ...)
{
    char bytes[16];
    va_list arguments;
    va_start(arguments, format);
    int length = vsprintf(bytes, format, arguments);
    va_end(arguments);
    return length + bytes[0];
}

static fd_set descriptors;

CALL(memcpy_overrun, memcpy(bytes, long_text, too_many))
CALL(memset_overrun, memset(bytes, 1, too_many))
CALL(strcpy_overrun, strcpy(bytes, long_text))
CALL(strncpy_overrun, strncpy(bytes, long_text, too_many))
CALL(strcat_overrun, strcat(bytes, long_text))
CALL(wcscpy_overrun, checked_wcscpy(wide, long_wide_text, 16))
CALL(sprintf_overrun, sprintf(bytes, "%d %s", 1, long_text))
CALL(vsprintf_overrun, vsprintf_overrun_in("%d %s", 1, long_text))
CALL(snprintf_overrun, snprintf(bytes, too_many, "%d %s", 1, long_text))
CALL(read_overrun, checked_read(fileno(zeros), bytes, too_many, sizeof bytes))
CALL(fread_overrun, checked_fread(bytes, sizeof bytes, 1, too_many, zeros))
CALL(fd_set_overrun, FD_ISSET(large_descriptor, &descriptors))
CALL(open_without_mode, checked_open("/dev/null", create_flags))
#if __GLIBC_PREREQ(2, 38)
CALL(strlcpy_overrun, strlcpy(bytes, long_text, too_many))
#endif
#if __USE_FORTIFY_LEVEL > 2
static __attribute__((noinline)) void heap_overrun(void)
{
    char *bytes = malloc(few);
    memcpy(bytes, long_text, too_many);
    __asm__ volatile("" ::"r"(bytes) : "memory");
}
#endif

/* With clang the innermost place may be a function of glibc's headers. */
#define REFUSED(name)                                                          \
    (assert_ends_as(name, "{signal,sigabrt,<<\"", ""), assert_reported(#name), \
     assert_reported("_FORTIFY_SOURCE rejected"))

TEST(test_a_check_that_fails_with_no_lock_held_ends_the_process)
{
    need_checks();
    REFUSED(memcpy_overrun);
    REFUSED(memset_overrun);
    REFUSED(strcpy_overrun);
    REFUSED(strncpy_overrun);
    REFUSED(strcat_overrun);
    REFUSED(wcscpy_overrun);
    REFUSED(sprintf_overrun);
    REFUSED(vsprintf_overrun);
    REFUSED(snprintf_overrun);
    REFUSED(read_overrun);
    REFUSED(fread_overrun);
    assert_int_equal(ftrylockfile(zeros), 0);
    funlockfile(zeros);
    REFUSED(fd_set_overrun);
    REFUSED(open_without_mode);
#if __GLIBC_PREREQ(2, 38)
    REFUSED(strlcpy_overrun);
#endif
#if __USE_FORTIFY_LEVEL > 2
    REFUSED(heap_overrun);
#endif
}

CALL(fgets_overrun, checked_fgets(bytes, sizeof bytes, (int)too_many, zeros))
CALL(printf_with_a_writable_count, checked_printf(1, strcpy(bytes, "%n"), wide))

static void grow_owned_memory_with_a_stream_locked(void)
{
    size_t size = 16;
    char *line = es_alloc(size);
    if (getline(&line, &size, zeros) < 0)
        es_exit(es_am_error);
}

TEST(test_an_abort_with_a_lock_held_ends_the_node)
{
    static void (*const misdeeds[])(void) = {fgets_overrun, printf_with_a_writable_count,
                                             grow_owned_memory_with_a_stream_locked};
    need_checks();
    for (size_t i = 0; i < sizeof misdeeds / sizeof *misdeeds; i++) {
        end_by(misdeeds[i]);
        assert_node_ended_by(SIGABRT, "rule: rule 3");
    }
}

/* ---- free() in place of es_free() ---- */

static void (*volatile free_of_libc)(void *) = free; /* gcc would refuse the call */
static size_t free_size;

CALL(free_owned_memory, (free_of_libc(es_alloc(free_size)), 0))

/* mallinfo2() takes the lock of each arena, so it would hang. */
TEST(test_free_of_memory_of_a_process_leaves_no_arena_locked)
{
    need_checks();
    for (free_size = 1; free_size < (1 << 22); free_size = 2 * free_size + 3) {
        assert_ends_as(free_owned_memory, "{signal,sigabrt,<<\"", "free_owned_memory+0x");
        assert_reported("use es_free()");
        assert_true(mallinfo2().arena > 0);
    }
}

/* ---- pthread_once() ---- */

void _pthread_cleanup_push(struct _pthread_cleanup_buffer *record, void (*routine)(void *), void *argument);

static bool is_record_followed;

static void follow_record(void *unused)
{
    (void)unused;
    is_record_followed = true;
}

/* Leaves a record in the thread's list, as a process does that waits or ends in a once routine. longjmp()
 * follows one on the stack of a process only in some layouts of memory, and one on the thread's stack
 * always. */
static void fault_with_a_stale_record(void)
{
    pthread_attr_t attributes;
    void *low;
    size_t size;
    if (pthread_getattr_np(pthread_self(), &attributes) != 0 ||
        pthread_attr_getstack(&attributes, &low, &size) != 0 || pthread_attr_destroy(&attributes) != 0)
        es_exit(es_am_error);
    _pthread_cleanup_push((void *)((char *)low + size / 32 * 16), follow_record, NULL);
    read_null();
}

TEST(test_a_fault_is_contained_after_a_process_has_left_pthread_once)
{
    need_checks();
    assert_ends_as(fault_with_a_stale_record, "{signal,sigsegv,<<\"", "");
    assert_false(is_record_followed);
}

int main(void)
{
    zeros = fopen("/dev/zero", "r");
    return zeros ? run_all_tests(make_folder, remove_folder) : 1;
}
