/* filter.c - the system calls that a confined child can make. Any other call fails, so that code which can do
 * without it goes on. Which files the allowed calls can open is decided by sandbox.c. */
#include "isolate/isolate.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/audit.h>
#include <linux/filter.h>
#include <linux/sched.h>
#include <linux/seccomp.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>
#include "base/assert.h"

/* ---- what is allowed ---- */

/* With any arguments. */
static const unsigned plain[] = {
    /* threads */
    SYS_futex, SYS_set_robust_list, SYS_set_tid_address, SYS_rseq, SYS_membarrier, SYS_sched_yield, SYS_exit,
    SYS_exit_group, SYS_restart_syscall,
    /* descriptors that it has */
    SYS_read, SYS_readv, SYS_pread64, SYS_preadv, SYS_preadv2, SYS_write, SYS_writev, SYS_pwrite64,
    SYS_pwritev, SYS_pwritev2, SYS_sendfile, SYS_lseek, SYS_getdents64, SYS_fadvise64, SYS_flock, SYS_fsync,
    SYS_fdatasync, SYS_close, SYS_close_range, SYS_dup, SYS_dup3, SYS_pipe2, SYS_recvfrom, SYS_recvmsg,
    SYS_sendto, SYS_sendmsg, SYS_shutdown, SYS_getsockopt, SYS_getsockname, SYS_getpeername,
    /* facts about files, and its working directory */
    SYS_fstat, SYS_newfstatat, SYS_statx, SYS_statfs, SYS_fstatfs, SYS_faccessat, SYS_faccessat2,
    SYS_readlinkat, SYS_getcwd, SYS_chdir, SYS_fchdir, SYS_umask,
    /* waiting, and time */
    SYS_epoll_create1, SYS_epoll_ctl, SYS_epoll_pwait, SYS_epoll_pwait2, SYS_ppoll, SYS_pselect6,
    SYS_eventfd2, SYS_timerfd_create, SYS_timerfd_settime, SYS_timerfd_gettime, SYS_nanosleep,
    SYS_clock_nanosleep, SYS_clock_gettime, SYS_clock_getres, SYS_gettimeofday, SYS_getitimer, SYS_setitimer,
    SYS_timer_create, SYS_timer_settime, SYS_timer_gettime, SYS_timer_getoverrun, SYS_timer_delete,
    /* memory */
    SYS_brk, SYS_munmap, SYS_mremap, SYS_mprotect, SYS_msync, SYS_mincore, SYS_mlock, SYS_munlock,
    SYS_get_mempolicy,
    /* signals that it gets */
    SYS_rt_sigaction, SYS_rt_sigprocmask, SYS_rt_sigreturn, SYS_rt_sigpending, SYS_rt_sigsuspend,
    SYS_rt_sigtimedwait, SYS_sigaltstack, SYS_signalfd4,
    /* facts about itself and the machine */
    SYS_getpid, SYS_getppid, SYS_gettid, SYS_getuid, SYS_geteuid, SYS_getresuid, SYS_getgid, SYS_getegid,
    SYS_getresgid, SYS_getgroups, SYS_getpgid, SYS_getsid, SYS_capget, SYS_getrlimit, SYS_getrusage,
    SYS_times, SYS_getpriority, SYS_sched_getaffinity, SYS_sched_getscheduler, SYS_sched_getparam,
    SYS_sched_get_priority_min, SYS_sched_get_priority_max, SYS_getcpu, SYS_uname, SYS_sysinfo, SYS_getrandom,
#ifdef __x86_64__
    /* older forms of these */
    SYS_dup2, SYS_pipe, SYS_stat, SYS_lstat, SYS_access, SYS_readlink, SYS_getdents, SYS_epoll_create,
    SYS_epoll_wait, SYS_poll, SYS_select, SYS_eventfd, SYS_pause, SYS_alarm, SYS_time, SYS_getpgrp,
    SYS_arch_prctl
#endif
};

/* A call is allowed if each test of one of its rules holds: (argument & mask) == value. */
struct test {
    unsigned argument;
    uint64_t mask, value;
};

struct rule {
    unsigned call;
    struct test tests[2];
};

/* The kernel ignores the upper half of an int. */
#define IS(argument, value)             \
    {                                   \
        (argument), UINT32_MAX, (value) \
    }
#define IS_NULL(argument)         \
    {                             \
        (argument), UINT64_MAX, 0 \
    }
#define BITS(argument, mask, value)           \
    {                                         \
        (argument), (uint32_t)(mask), (value) \
    }

/* Before its version 3 landlock lets O_TRUNC empty a file that is opened for reading. It does not check the
 * fourth access mode. */
#define OPEN_RULES(call, flags)                                                                           \
    {(call), {BITS(flags, O_ACCMODE | O_TRUNC, O_RDONLY)}}, {(call), {BITS(flags, O_ACCMODE, O_WRONLY)}}, \
    {                                                                                                     \
        (call),                                                                                           \
        {                                                                                                 \
            BITS(flags, O_ACCMODE, O_RDWR)                                                                \
        }                                                                                                 \
    }

enum {
    NAMESPACES = CLONE_NEWNS | CLONE_NEWCGROUP | CLONE_NEWUTS | CLONE_NEWIPC | CLONE_NEWUSER | CLONE_NEWPID |
                 CLONE_NEWNET,
    /* Older headers lack these. */
    ADVICE_GUARD_INSTALL = 102,
    ADVICE_GUARD_REMOVE = 103,
    OPTION_GET_SHADOW_STACK_STATUS = 74,
    OPTION_SET_VMA = 0x53564d41
};
#define REQUEST_TCGETS2 0x802c542a /* TCGETS2 needs a header that conflicts with glibc's */

static const struct rule rules[] = {
    OPEN_RULES(SYS_openat, 2),
#ifdef __x86_64__
    OPEN_RULES(SYS_open, 1),
#endif
    {SYS_clone, {BITS(0, CLONE_THREAD | NAMESPACES, CLONE_THREAD)}},
    {SYS_sched_setaffinity, {IS(0, 0)}},
    {SYS_prlimit64, {IS(0, 0), IS_NULL(2)}},
    /* Not the advice from 100 on with which root takes memory out of service. */
    {SYS_madvise, {BITS(2, ~31u, 0)}},
    {SYS_madvise, {IS(2, ADVICE_GUARD_INSTALL)}},
    {SYS_madvise, {IS(2, ADVICE_GUARD_REMOVE)}},
    /* A stream sends only to its other end. A datagram socket could send to any address. */
    {SYS_socketpair, {IS(0, AF_UNIX), BITS(1, ~(SOCK_CLOEXEC | SOCK_NONBLOCK), SOCK_STREAM)}},
};

/* Calls that one argument selects among many operations. Those are missing that name another OS process
 * (F_SETOWN, FIOSETOWN), or change a file, or let the child outlive the node (PR_SET_PDEATHSIG). */
static const unsigned fcntl_commands[] = {F_DUPFD,     F_DUPFD_CLOEXEC, F_GETFD,     F_SETFD,  F_GETFL,
                                          F_SETFL,     F_GETLK,         F_SETLK,     F_SETLKW, F_OFD_GETLK,
                                          F_OFD_SETLK, F_OFD_SETLKW,    F_GETPIPE_SZ};
static const unsigned ioctl_requests[] = {FIONREAD, FIONBIO,         FIOCLEX,   FIONCLEX,
                                          TCGETS,   REQUEST_TCGETS2, TIOCGWINSZ};
static const unsigned prctl_options[] = {PR_SET_NAME,       PR_GET_NAME,
                                         PR_GET_DUMPABLE,   PR_GET_SECCOMP,
                                         PR_CAPBSET_READ,   PR_GET_NO_NEW_PRIVS,
                                         PR_GET_TIMERSLACK, PR_SET_TIMERSLACK,
                                         OPTION_SET_VMA,    OPTION_GET_SHADOW_STACK_STATUS};
static const unsigned socket_options[] = {SO_SNDBUF, SO_RCVBUF, SO_SNDTIMEO, SO_RCVTIMEO};

/* Their first argument must be the child's own OS process. */
static const unsigned signalling[] = {SYS_kill, SYS_tgkill, SYS_rt_sigqueueinfo, SYS_rt_tgsigqueueinfo};

/* RLIMIT_DATA counts neither shared memory nor stacks. */
static const struct rule limited_mmap[] = {{SYS_mmap, {BITS(3, MAP_SHARED | MAP_GROWSDOWN, 0)}},
                                           {SYS_mmap, {BITS(3, MAP_ANONYMOUS | MAP_GROWSDOWN, 0)}}};

/* These, and the calls that are newer than this list, fail with ENOSYS: programs then take an older call.
 * All others fail with EPERM. */
static const unsigned missing[] = {SYS_clone3, SYS_openat2, SYS_io_uring_setup};
enum { NEWER_CALLS = 449 };

/* ---- the program for the kernel ---- */

#ifdef __x86_64__
#define ARCHITECTURE AUDIT_ARCH_X86_64
#else
#define ARCHITECTURE AUDIT_ARCH_AARCH64
#endif

#define COUNT(array) (sizeof(array) / sizeof(array)[0])

enum { FILTER_MAX = 1024 };

struct filter {
    struct sock_filter code[FILTER_MAX];
    unsigned short length;
};

/* A jump skips `if_false` instructions if its test fails. */
static void filter_put(struct filter *f, unsigned short code, uint32_t value, uint8_t if_false)
{
    esi_assert(f->length < FILTER_MAX);
    f->code[f->length++] = (struct sock_filter){code, 0, if_false, value};
}

static void filter_load(struct filter *f, size_t offset)
{
    filter_put(f, BPF_LD | BPF_W | BPF_ABS, (uint32_t)offset, 0);
}

/* The number of the call is loaded before, and stays so. */
static void filter_answer(struct filter *f, unsigned short comparison, unsigned call, uint32_t answer)
{
    filter_put(f, BPF_JMP | comparison | BPF_K, call, 1);
    filter_put(f, BPF_RET | BPF_K, answer, 0);
}

/* The number of the call is loaded before, and again afterwards. Both machines are little-endian. */
static void filter_allow(struct filter *f, struct rule rule)
{
    const unsigned short start = f->length;
    filter_put(f, BPF_JMP | BPF_JEQ | BPF_K, rule.call, 0);
    for (size_t i = 0; i < COUNT(rule.tests); i++)
        for (size_t half = 0; half < 2; half++) {
            const struct test *test = &rule.tests[i];
            const uint32_t mask = (uint32_t)(test->mask >> 32 * half);
            if (!mask)
                continue;
            filter_load(f,
                        offsetof(struct seccomp_data, args) + sizeof(uint64_t) * test->argument + 4 * half);
            filter_put(f, BPF_ALU | BPF_AND | BPF_K, mask, 0);
            filter_put(f, BPF_JMP | BPF_JEQ | BPF_K, (uint32_t)(test->value >> 32 * half), 0);
        }
    filter_put(f, BPF_RET | BPF_K, SECCOMP_RET_ALLOW, 0);
    for (unsigned short at = start; at < f->length; at++)
        if (BPF_CLASS(f->code[at].code) == BPF_JMP)
            f->code[at].jf = (uint8_t)(f->length - at - 1);
    filter_load(f, offsetof(struct seccomp_data, nr));
}

static void filter_allow_values(struct filter *f, unsigned call, unsigned argument, const unsigned *values,
                                size_t count)
{
    for (size_t i = 0; i < count; i++)
        filter_allow(f, (struct rule){call, {IS(argument, values[i])}});
}

static void filter_write(struct filter *f, bool has_memory_limit)
{
    filter_load(f, offsetof(struct seccomp_data, arch));
    filter_put(f, BPF_JMP | BPF_JEQ | BPF_K, ARCHITECTURE, 0);
    f->code[f->length - 1].jt = 1;
    filter_put(f, BPF_RET | BPF_K, SECCOMP_RET_ERRNO | ENOSYS, 0);
    filter_load(f, offsetof(struct seccomp_data, nr));
    for (size_t i = 0; i < COUNT(plain); i++)
        filter_answer(f, BPF_JEQ, plain[i], SECCOMP_RET_ALLOW);
    if (!has_memory_limit)
        filter_answer(f, BPF_JEQ, SYS_mmap, SECCOMP_RET_ALLOW);
    for (size_t i = 0; i < COUNT(limited_mmap); i++)
        filter_allow(f, limited_mmap[i]);
    for (size_t i = 0; i < COUNT(rules); i++)
        filter_allow(f, rules[i]);
    filter_allow_values(f, SYS_fcntl, 1, fcntl_commands, COUNT(fcntl_commands));
    filter_allow_values(f, SYS_ioctl, 1, ioctl_requests, COUNT(ioctl_requests));
    filter_allow_values(f, SYS_prctl, 0, prctl_options, COUNT(prctl_options));
    for (size_t i = 0; i < COUNT(socket_options); i++)
        filter_allow(f, (struct rule){SYS_setsockopt, {IS(1, SOL_SOCKET), IS(2, socket_options[i])}});
    for (size_t i = 0; i < COUNT(signalling); i++)
        filter_allow(f, (struct rule){signalling[i], {IS(0, (uint32_t)getpid())}});
    for (size_t i = 0; i < COUNT(missing); i++)
        filter_answer(f, BPF_JEQ, missing[i], SECCOMP_RET_ERRNO | ENOSYS);
    filter_answer(f, BPF_JGE, NEWER_CALLS, SECCOMP_RET_ERRNO | ENOSYS);
    filter_put(f, BPF_RET | BPF_K, SECCOMP_RET_ERRNO | EPERM, 0);
}

bool esi_isolated_filter(void)
{
    struct filter f = {.length = 0};
    struct rlimit memory;
    filter_write(&f, getrlimit(RLIMIT_DATA, &memory) != 0 || memory.rlim_cur != RLIM_INFINITY);
    const struct sock_fprog program = {f.length, f.code};
    return syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER, SECCOMP_FILTER_FLAG_TSYNC, &program) == 0;
}
