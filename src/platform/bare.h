/* platform/bare.h - for code that runs where the C library and the sanitizers cannot be used: in a handler that
 * may have interrupted them, or in a copy of one thread after clone(2). It makes its calls by syscall(2). */
#ifndef PLATFORM_BARE_H
#define PLATFORM_BARE_H

#include <stdint.h>
#include <sys/syscall.h>
#include <unistd.h>

/* With no_sanitize alone clang still tells ThreadSanitizer of each call. */
#if __has_attribute(disable_sanitizer_instrumentation)
#define ESI_BARE \
    __attribute__((disable_sanitizer_instrumentation, no_sanitize("address", "thread", "undefined")))
#else
#define ESI_BARE __attribute__((no_sanitize("address", "thread", "undefined")))
#endif

/* The fourth argument of these calls tells the replacement of syscall(2) to do nothing else: proc/libc/closes.c. */
#define ESI_BARE_MARK                     0x62617265636c6f73L
#define ESI_BARE_CLOSE(fd)                syscall(SYS_close, (fd), 0, 0, ESI_BARE_MARK)
#define ESI_BARE_CLOSE_RANGE(first, last) syscall(SYS_close_range, (first), (last), 0, ESI_BARE_MARK)

/* The argument of rt_sigaction(2), which differs from glibc's struct sigaction. */
struct esi_kernel_action {
    void *handler;
    unsigned long flags;
    void *restorer;
    uint64_t mask;
};

#endif
