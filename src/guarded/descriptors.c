/* guarded/descriptors.c - records who opens and closes each descriptor, to find a second close() and leaks.
 *
 * All accesses are relaxed. A close is noted before its system call, and an open after its own, so the kernel orders
 * them. A hand-over is noted before the message is sent. */
#include "guarded/descriptors.h"

#include <dirent.h>
#include <stdatomic.h>
#include <stdio.h>
#include <unistd.h>
#include "base/stdio_fd.h"
#include "guarded/shadow.h"

enum { NUMBERS = 1 << 16, CLOSERS = 3, PASS_COUNTS = 1024 };

#define LOAD(variable)         atomic_load_explicit(&(variable), memory_order_relaxed)
#define STORE(variable, value) atomic_store_explicit(&(variable), (value), memory_order_relaxed)

struct call {
    _Atomic(uint64_t) process; /* 0: none */
    _Atomic(uintptr_t) pc;
};

static struct record {
    struct call opener; /* only while another process is among the closers */
    _Atomic(unsigned) opener_passes;
    _Atomic(unsigned) close_count;
    struct call closers[CLOSERS];
} records[NUMBERS];

/* For the report of a leak: the process that has opened each number, until a close or a use by another process. */
static _Atomic(uint64_t) holders[NUMBERS];

static _Atomic(unsigned) pass_counts[PASS_COUNTS]; /* processes may share one */

/* For engset/match.h: no descriptor from this number on has had an opener. It only grows. An opener raises it itself, so
 * the only process whose integers matter sees the new value. */
static _Atomic(uint64_t) fd_limit;
ESI_EXPORTED extern _Atomic(uint64_t) *const esi_guarded_fd_limit;
_Atomic(uint64_t) *const esi_guarded_fd_limit = &fd_limit;

static void fd_limit_raise(uint64_t limit)
{
    uint64_t old = LOAD(fd_limit);
    while (old < limit && !atomic_compare_exchange_weak_explicit(&fd_limit, &old, limit, memory_order_relaxed,
                                                                 memory_order_relaxed))
        continue;
}

static struct record *record_of(int64_t fd)
{
    return fd >= 0 && fd < NUMBERS ? &records[fd] : NULL;
}

static struct call *record_find_closer(struct record *record, uint64_t process)
{
    if (!process)
        return NULL;
    for (struct call *closer = record->closers; closer < record->closers + CLOSERS; closer++)
        if (LOAD(closer->process) == process)
            return closer;
    return NULL;
}

/* Reads first, so that unused records take no memory. */
static void record_forget_opener(struct record *record)
{
    if (record && LOAD(record->opener.process))
        STORE(record->opener.process, 0);
}

void esi_descriptor_opened(int64_t fd, uintptr_t pc)
{
    struct record *record = record_of(fd);
    if (!record)
        return;
    const uint64_t self = esi_runtime.process();
    STORE(holders[fd], self);
    if (LOAD(record->close_count) == 0)
        return;
    fd_limit_raise((uint64_t)fd + 1);
    STORE(record->opener_passes, LOAD(pass_counts[self % PASS_COUNTS]));
    STORE(record->opener.pc, pc);
    STORE(record->opener.process, self);
}

void esi_descriptor_closing(int fd, uintptr_t pc)
{
    struct record *record = record_of(fd);
    const uint64_t self = esi_runtime.process();
    if (!record || !self)
        return;
    struct call *closer = record_find_closer(record, self);
    if (!closer)
        closer = &record->closers[atomic_fetch_add_explicit(&record->close_count, 1, memory_order_relaxed) %
                                  CLOSERS];
    STORE(closer->pc, pc);
    STORE(closer->process, self);
}

void esi_descriptor_used(int fd)
{
    struct record *record = record_of(fd);
    const uint64_t opener = record ? LOAD(record->opener.process) : 0;
    if (opener && opener != esi_runtime.process())
        record_forget_opener(record);
    const uint64_t holder = record ? LOAD(holders[fd]) : 0;
    if (holder && holder != esi_runtime.process())
        STORE(holders[fd], 0);
}

int esi_descriptor_next_opened(uint64_t process, int fd)
{
    for (; fd < NUMBERS; fd++) {
        if (LOAD(holders[fd]) == process)
            return fd;
    }
    return -1;
}

void esi_descriptors_may_pass(void)
{
    atomic_fetch_add_explicit(&pass_counts[esi_runtime.process() % PASS_COUNTS], 1, memory_order_relaxed);
}

/* For the inline functions of engset/match.h: the calling process puts this integer into a term. An address may lead to
 * any descriptor. */
ESI_EXPORTED void esi_guarded_integer(uint64_t value);
ESI_CHECK_CODE void esi_guarded_integer(uint64_t value)
{
    const uint64_t opener = value < NUMBERS ? LOAD(records[value].opener.process) : 0;
    if (opener && opener == esi_runtime.process())
        STORE(records[value].opener.process, 0);
    else if (value - esi_high_memory.start < esi_high_memory.bytes)
        esi_descriptors_may_pass();
}

/* The same as a `pure` function. The result means nothing. */
ESI_EXPORTED int esi_guarded_integer_pure(uint64_t value);
ESI_CHECK_CODE int esi_guarded_integer_pure(uint64_t value)
{
    esi_guarded_integer(value);
    return 0;
}

ESI_CHECK_CODE void esi_descriptors_may_be_in(uintptr_t address, size_t bytes)
{
    enum { BYTES_MAX = 64 };
    if (bytes % sizeof(int) != 0 || bytes > BYTES_MAX ||
        address - esi_high_memory.start >= esi_high_memory.bytes)
        return;
    for (size_t at = 0; at < bytes; at += sizeof(int)) {
        unsigned number;
        memcpy(&number, (const void *)(address + at), sizeof number);
        if (number < NUMBERS)
            esi_guarded_integer(number);
    }
}

/* True: `*out` describes a second close. An opener that has ended may have left the descriptor to anyone. */
static __attribute__((noinline)) bool descriptor_is_stale(int fd, struct esi_violation *out)
{
    struct record *record = record_of(fd);
    const uint64_t self = esi_runtime.process(), opener = record ? LOAD(record->opener.process) : 0;
    const struct call *closer = opener && opener != self ? record_find_closer(record, self) : NULL;
    if (!closer || LOAD(record->opener_passes) != LOAD(pass_counts[opener % PASS_COUNTS]) ||
        !esi_runtime.is_alive(opener))
        return false;
    *out = (struct esi_violation){
        .error = "second close()",
        .object = "a descriptor of another process",
        .hint = "set the variable to -1 after close(); if the descriptor was handed over, call es_own_fd()",
        .events = {{"closed", {self, {LOAD(closer->pc)}}, 0},
                   {"opened", {opener, {LOAD(record->opener.pc)}}, 0}},
    };
    (void)snprintf(out->access, sizeof out->access, "close() of %d", fd); /* it fits */
    return true;
}

ESI_CHECK_CODE void esi_descriptor_check_close(int fd)
{
    struct esi_violation violation;
    if (descriptor_is_stale(fd, &violation))
        esi_runtime.fail(&violation);
}

/* ---- for the whole OS process ---- */

/* No close may go unnoticed: the next open might too, and the old opener would pass for its caller. */

static _Atomic(esi_function *) next_fclose, next_closedir;
#define NEXT(name) ((__typeof__(name) *)esi_next_function(&next_##name, #name))

int esi_libc_close(int fd) __asm__("__close"); /* dlsym() is not async-signal-safe */

static void descriptor_note_close(int fd)
{
    struct record *record = record_of(fd);
    record_forget_opener(record);
    if (record && LOAD(holders[fd]))
        STORE(holders[fd], 0);
    esi_runtime.closing(fd);
}

ESI_EXPORTED int close(int fd)
{
    descriptor_note_close(fd);
    return esi_libc_close(fd);
}

ESI_EXPORTED int fclose(FILE *file)
{
    descriptor_note_close(esi_stdio_fd(file));
    return NEXT(fclose)(file);
}

ESI_EXPORTED int closedir(DIR *directory)
{
    DIR *const volatile maybe_null = directory; /* glibc accepts NULL, against its own declaration */
    if (maybe_null)
        descriptor_note_close(dirfd(directory));
    return NEXT(closedir)(directory);
}

void esi_descriptors_start(void)
{
    esi_next_function(&next_fclose, "fclose");
    esi_next_function(&next_closedir, "closedir");
}
