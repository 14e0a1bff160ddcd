/* timing.h - measures the rows of a program that is called as PROGRAM SIZE MILLISECONDS ROW...
 *
 * For each row that is named, the program prints "ROW NANOSECONDS": the CPU time of one operation. It counts all
 * threads, and also those of the OS process $BENCH_OTHER_PID, if that is set. */
#ifndef BENCH_MATRIX_TIMING_H
#define BENCH_MATRIX_TIMING_H

#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

enum { TIMEOUT_MS = 600000 }; /* only ends a hang */

#define CHECK(condition) ((condition) ? (void)0 : timing_fail(__FILE__, __LINE__, #condition))

static long size;

static struct {
    char **rows;
    double row_ns; /* how long a row is repeated */
    double begin_ns;
    long rounds; /* that the current row has begun, including its warm-up */
    long next_check;
} timing;

static inline void timing_fail(const char *file, int line, const char *condition)
{
    fprintf(stderr, "%s:%d: not true: %s\n", file, line, condition);
    _Exit(1);
}

static inline void timing_init(int count, char **arguments)
{
    CHECK(count > 3);
    size = atol(arguments[1]);
    timing.row_ns = atof(arguments[2]) * 1e6;
    timing.rows = arguments + 3;
    setvbuf(stdout, NULL, _IOLBF, 0);
}

static inline const char *setting(const char *name)
{
    const char *value = getenv(name);
    CHECK(value);
    return value;
}

/* Returns whether a named row begins with `prefix`. */
static inline bool wants(const char *prefix)
{
    for (char **row = timing.rows; *row; row++)
        if (strncmp(*row, prefix, strlen(prefix)) == 0)
            return true;
    return false;
}

static inline double timing_clock_ns(pid_t pid)
{
    clockid_t clock;
    struct timespec now;
    const int error = clock_getcpuclockid(pid, &clock);
    CHECK(!error);
    clock_gettime(clock, &now);
    return (double)now.tv_sec * 1e9 + (double)now.tv_nsec;
}

static inline double timing_now_ns(void)
{
    const char *other = getenv("BENCH_OTHER_PID");
    return timing_clock_ns(0) + (other ? timing_clock_ns(atoi(other)) : 0);
}

/* This pair measures work that cannot be repeated. */
static inline void timing_begin(void)
{
    timing.begin_ns = timing_now_ns();
}

static inline void timing_end(const char *row, long operations)
{
    printf("%s %.2f\n", row, (timing_now_ns() - timing.begin_ns) / (double)operations);
}

/* The condition of a loop whose body does `operations` operations. The first round is not counted. The clock is
 * read only when the number of rounds has doubled. Such loops cannot be nested. */
static inline bool repeats(const char *row, long operations)
{
    const long counted = timing.rounds++ - 1;
    if (counted > 0 && counted < timing.next_check)
        return true;
    if (counted < 0) {
        timing.rounds = wants(row) ? 1 : 0;
        return timing.rounds > 0;
    }
    if (counted == 0) {
        timing.next_check = 1;
        timing_begin();
        return true;
    }
    if (timing_now_ns() - timing.begin_ns < timing.row_ns) {
        timing.next_check *= 2;
        return true;
    }
    timing_end(row, counted * operations);
    timing.rounds = 0;
    return false;
}

/* Returns `count` for each millisecond that a row is repeated, and at least 1. */
static inline long per_row_ms(long count)
{
    return count * (long)(timing.row_ns / 1e6) + 1;
}

/* Shuffles the numbers below `size`. The factor is a prime. */
static inline long shuffled(long i)
{
    return i * 7919 % size;
}

#endif
