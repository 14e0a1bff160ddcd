/* correct.c - calls of the checked functions that are correct, or that glibc accepts. It prints their results.
 * With -DES_NO_MARK there is no check and no node, and the output must be the same. */
#include <errno.h>
#include <printf.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <syslog.h>
#include <unistd.h>
#include <wchar.h>
#include <engset.h>

#pragma GCC diagnostic ignored "-Wformat"
#pragma GCC diagnostic ignored "-Wformat-extra-args"

static void *volatile null, *volatile wild = (void *)0x10000;
static void (*const free_in_data)(void *) = free;

/* Returns the last `bytes` before a page that faults, filled with `letter`. */
static char *before_a_guard(size_t bytes, int letter)
{
    const size_t page = (size_t)getpagesize();
    char *memory = mmap(NULL, 2 * page, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    if (memory == MAP_FAILED || mprotect(memory + page, page, PROT_NONE) != 0)
        abort();
    return memset(memory + page - bytes, letter, bytes);
}

static int print_twice(const char *format, ...)
{
    va_list arguments, copy;
    va_start(arguments, format);
    va_copy(copy, arguments);
    const int length = vprintf(format, copy) + vfprintf(stdout, format, arguments);
    va_end(copy);
    va_end(arguments);
    return length;
}

static void prints(void)
{
    const char *two = before_a_guard(2, 'x');
    const wchar_t *wide = wmemset((wchar_t *)(void *)before_a_guard(2 * sizeof *wide, 0), L'w', 2);
    int count = 0;
    printf("<%s> <%.3s> <%ls>\n", (char *)null, (char *)null, (wchar_t *)null);
    printf("<%.2s> <%.*s> <%-5.*s> <%.0s> <%.s> <%.2ls>\n", two, 2, two, 1, two, two + 2, two + 2, wide);
    printf("<%.*s> <%*s> %%s %c\n", -1, "all", -6, "left", 's');
    printf("<%2$s> <%1$s> <%3$.*4$s> <%2$s> <%5$Lf>\n", "one", "two", two, 2, 5.0L);
    printf("%hhd %hd %ld %lld %zu %jd %td %#x %'d %+ 5.1f %La %p %s%n\n", 1, 2, 3L, 4LL, (size_t)5,
           (intmax_t)6, (ptrdiff_t)7, 8, 9000, 10.0, 11.0L, wild, "end", &count);
    printf("%f %f %f %f %f %f %f %f %f %d %d %d %d %d %d %s\n", 1., 2., 3., 4., 5., 6., 7., 8., 9., count, 2,
           3, 4, 5, 6, "on the stack");
    errno = ENOENT;
    printf("%m %s\n", "after errno");
    printf("%y %S %s\n", L"unknown", "conversions");
    printf("%d\n", print_twice("%s %d\n", "va_list", 1));
    printf("%d\n", fprintf(stdout, null, 0));
    printf("%zu %zu\n", fwrite(null, 1, 0, stdout), fwrite(wild, 0, 1, null));
    printf("%d\n", fflush(null));
    setlogmask(LOG_UPTO(LOG_EMERG));
    syslog(LOG_DEBUG, "%s", (char *)wild);
}

static void reads(void)
{
    static char text[] = "ab\n12 x]y rest 34\nlast line\nxy";
    FILE *file = fmemopen(text, strlen(text), "r");
    char *short_buffer = before_a_guard(4, 0), word[8], *line = NULL, *allocated = NULL;
    size_t size = 100;
    int first, second;
    printf("%s", fgets(short_buffer, 1000, file));
    printf("%d\n", fscanf(file, "%d %7[]xy] %*s %d%% ", &first, word, &second));
    printf("%d\n", fscanf(file, "%1$ms", &allocated));
    printf("%d %s %d %s\n", first, word, second, allocated);
    printf("%zd\n", getline(&line, &size, file));
    printf("%zd\n", getline(null, &size, file));
    printf("%zu\n", fread(null, 1, 0, file));
    printf("%zu\n", fread(short_buffer, 1, 1000, file));
    printf("%d\n", fopen(null, "r") == NULL);
    free(line);
    free_in_data(allocated);
    free(null);
    printf("%d\n", fclose(file));
}

static int print_number(FILE *file, const struct printf_info *info, const void *const *arguments)
{
    (void)info;
    return fprintf(file, "[%d]", *(const int *)arguments[0]);
}

static int takes_a_number(const struct printf_info *info, size_t count, int *types, int *sizes)
{
    (void)info, (void)sizes;
    if (count > 0)
        types[0] = PA_INT;
    return 1;
}

static int compare(const void *left, const void *right)
{
    return *(const int *)left - *(const int *)right;
}

static __attribute__((noinline)) void sort_below(size_t depth)
{
    int *numbers = __builtin_alloca(depth + 3 * sizeof *numbers);
    memcpy(numbers, (int[]){3, 1, 2}, 3 * sizeof *numbers);
    qsort(numbers, 3, sizeof *numbers, compare);
    printf("%d %d %d\n", numbers[0], numbers[1], numbers[2]);
}

static void others(void)
{
    void (*const volatile in_code)(void *) = free;
    void (*const volatile *in_data)(void *) = &free_in_data;
    int status;
    printf("%d\n", in_code == *in_data);
    sort_below(0);
    sort_below(50 << 10); /* where the stack may run out, the comparison is called in another way */
    if (fflush(stdout) == 0 && fork() == 0)
        _exit(*(volatile int *)null);
    printf("%d\n", wait(&status) > 0 && WIFSIGNALED(status));
    register_printf_specifier('s', print_number, takes_a_number);
    printf("%s%c", 7, '\n');
}

static void all(void *unused)
{
    (void)unused;
    prints();
    reads();
    others();
}

int main(void)
{
#ifdef ES_NO_MARK
    all(NULL);
    return 0;
#else
    return es_run(all, NULL, NULL);
#endif
}
