/* proc/fault/place.c - finds where a thread is blocked. /proc/self/task/TID/syscall contains "running", or
 * the number of the system call, its six arguments, sp and pc. */
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>
#include "backtrace/search.h"
#include "backtrace/symbol.h"
#include "platform/thread.h"
#include "proc/fault/module_kind.h"
#include "proc/libc/check.h"
#include "proc/fault/place.h"
#include "proc/fault/error_trace.h"

static const struct {
    long number;
    const char *name;
} calls[] = {
    {SYS_read, "read"},
    {SYS_write, "write"},
    {SYS_readv, "readv"},
    {SYS_writev, "writev"},
    {SYS_pread64, "pread"},
    {SYS_pwrite64, "pwrite"},
    {SYS_openat, "open"},
    {SYS_close, "close"},
    {SYS_fsync, "fsync"},
    {SYS_fdatasync, "fdatasync"},
    {SYS_ftruncate, "ftruncate"},
    {SYS_flock, "flock"},
    {SYS_fcntl, "fcntl"},
    {SYS_ioctl, "ioctl"},
    {SYS_futex, "futex"},
    {SYS_nanosleep, "nanosleep"},
    {SYS_clock_nanosleep, "clock_nanosleep"},
    {SYS_ppoll, "poll"},
    {SYS_pselect6, "select"},
    {SYS_epoll_pwait, "epoll_wait"},
    {SYS_accept, "accept"},
    {SYS_accept4, "accept"},
    {SYS_connect, "connect"},
    {SYS_recvfrom, "recv"},
    {SYS_recvmsg, "recvmsg"},
    {SYS_sendto, "send"},
    {SYS_sendmsg, "sendmsg"},
    {SYS_wait4, "wait"},
    {SYS_waitid, "waitid"},
    {SYS_rt_sigtimedwait, "sigwait"},
    {SYS_rt_sigsuspend, "sigsuspend"},
    {SYS_msync, "msync"},
    {SYS_mmap, "mmap"},
    {SYS_munmap, "munmap"},
    {SYS_madvise, "madvise"},
    {SYS_getdents64, "readdir"},
    {SYS_unlinkat, "unlink"},
    {SYS_sendfile, "sendfile"},
#ifdef SYS_open
    {SYS_open, "open"},
    {SYS_poll, "poll"},
    {SYS_select, "select"},
    {SYS_epoll_wait, "epoll_wait"},
    {SYS_pause, "pause"},
    {SYS_unlink, "unlink"},
#endif
};

const char *esi_system_call_name(long number)
{
    for (size_t i = 0; i < sizeof calls / sizeof *calls; i++) {
        if (calls[i].number == number)
            return calls[i].name;
    }
    return NULL;
}

/* With the static library, the checks of libc's arguments are in a marked module too. */
static bool place_is_marked(uintptr_t pc)
{
    return esi_module_kind_of(pc) == ESI_MODULE_MARKED && !esi_checks_hold(pc);
}

/* Finds the innermost call in marked code whose return address is on the stack. A word that only looks like a
 * return address may be stale, so the result is a hint for the reader of the report. The thread is blocked
 * while its stack is read. If it wakes in the meantime, the hint is out of date. */
static __attribute__((no_sanitize("address", "thread"))) uintptr_t
place_find_caller(struct esi_stack_span stack, uintptr_t sp)
{
    uintptr_t word;
    for (uintptr_t at = sp & ~(uintptr_t)7; at < sp + 4096 && esi_stack_read(stack, at, &word);
         at += sizeof word) {
        if (place_is_marked(word) || esi_place_is_below_all(word - 1))
            return word - 1;
    }
    return 0;
}

/* Unwinds to the innermost place in marked code, or to the function below all processes. Where the tables end
 * before that, it searches the stack. 0: there is no such place. */
static uintptr_t place_unwind(struct esi_frame frame, struct esi_stack_span stack, bool is_blocked)
{
    enum { FRAMES_MAX = 256 };
    for (int i = 0; i < FRAMES_MAX; i++) {
        const uintptr_t pc = frame.pc - frame.is_call;
        if (place_is_marked(pc) || esi_place_is_below_all(pc))
            return pc;
        if (!esi_unwind_step(&frame, stack) && !(is_blocked && esi_frame_search_caller(&frame, stack)))
            break;
    }
    return place_find_caller(stack, frame.sp);
}

uintptr_t esi_place_of_running(struct esi_frame frame, struct esi_stack_span stack, void (*function)(void))
{
    const uintptr_t pc = place_unwind(esi_frame_first(frame, stack), stack, false);
    if (!pc || (esi_place_is_below_all(pc) && esi_module_kind_of((uintptr_t)function) != ESI_MODULE_MARKED &&
                esi_module_kind_of(frame.pc) != ESI_MODULE_LIBC))
        return frame.pc;
    return esi_place_for_people(pc, function);
}

uintptr_t esi_place_of_blocked(struct esi_frame frame, struct esi_stack_span stack, void (*function)(void))
{
    const uintptr_t pc = place_unwind(frame, stack, true);
    return pc ? esi_place_for_people(pc, function) : frame.pc;
}

static bool read_state(pid_t tid, char *bytes, size_t size)
{
    char path_bytes[64];
    struct esi_text path;
    esi_text_init(&path, path_bytes, sizeof path_bytes);
    esi_text_str(&path, "/proc/self/task/");
    esi_text_i64(&path, tid);
    esi_text_str(&path, "/syscall");
    int fd = open(path.bytes, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return false;
    ssize_t got = read(fd, bytes, size - 1);
    close(fd);
    bytes[got > 0 ? got : 0] = '\0';
    return got > 0;
}

long esi_system_call_read(pid_t tid, struct esi_frame *frame,
                          uintptr_t arguments[static ESI_SYSTEM_CALL_ARGUMENTS])
{
    char bytes[256], *rest;
    if (!read_state(tid, bytes, sizeof bytes))
        return ESI_SYSTEM_CALL_HIDDEN;
    /* "-1": blocked, but not in a system call: for example in a page fault */
    if (bytes[0] < '0' || bytes[0] > '9')
        return -1;
    long number = strtol(bytes, &rest, 10);
    for (int i = 0; i < ESI_SYSTEM_CALL_ARGUMENTS; i++)
        arguments[i] = (uintptr_t)strtoull(rest, &rest, 16);
    *frame = (struct esi_frame){.sp = (uintptr_t)strtoull(rest, &rest, 16)};
    frame->pc = (uintptr_t)strtoull(rest, &rest, 16);
    return number;
}

long esi_system_call_of(pid_t tid, struct esi_frame *frame)
{
    uintptr_t arguments[ESI_SYSTEM_CALL_ARGUMENTS];
    return esi_system_call_read(tid, frame, arguments);
}

/* The function of the process stands for the place. */
static bool place_of_hidden(pid_t tid, void (*function)(void), struct esi_text *out)
{
    if (esi_thread_state_of(tid) != ESI_THREAD_BLOCKED)
        return false;
    esi_text_str(out, "in the kernel");
    if (function) {
        struct esi_symbol symbol;
        esi_text_str(out, ", below ");
        esi_symbol_find_outer((uintptr_t)function, &symbol);
        esi_symbol_text_and_line(&symbol, (uintptr_t)function, out);
    }
    return true;
}

bool esi_place_of(pid_t tid, struct esi_stack_span stack, void (*function)(void), struct esi_text *out)
{
    struct esi_frame frame = {0};
    long number = esi_system_call_of(tid, &frame);
    if (number == ESI_SYSTEM_CALL_HIDDEN)
        return place_of_hidden(tid, function, out);
    if (number < 0)
        return false;
    const char *name = esi_system_call_name(number);
    esi_text_str(out, "in ");
    if (name) {
        esi_text_str(out, name);
        esi_text_str(out, "(2)");
    } else {
        esi_text_str(out, "system call ");
        esi_text_i64(out, number);
    }
    uintptr_t caller = place_unwind(frame, stack, true);
    if (caller) {
        struct esi_symbol symbol;
        esi_text_str(out, ", called at ");
        caller = esi_place_for_people(caller, function);
        esi_symbol_find_outer(caller, &symbol);
        esi_symbol_text_and_line(&symbol, caller, out);
    }
    return true;
}
