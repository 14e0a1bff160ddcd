/* support/guard/recorder.c - appends each report of a guarded build to the file ES_TEST_REPORTS.
 *
 * LD_PRELOAD puts it between libengset-guarded and libengset. A log would not do: tests discard or filter it,
 * and it drops events under load. */
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>
#define ES_NO_MARK /* this file must not mark its module */
#include <engset/mark.h>
#include "proc/fault/guarded.h"

/* Without `noreturn`, since the compiler makes no tail call to such a function. */
typedef void fail_function(const struct esi_violation *violation);

static fail_function *real_fail;

/* Ends the program if it cannot: no report may be lost. */
static __attribute__((noinline)) void recorder_append(const struct esi_violation *violation)
{
    const char *path = getenv("ES_TEST_REPORTS");
    const int fd = path ? open(path, O_WRONLY | O_APPEND | O_CLOEXEC) : -1;
    if (fd < 0)
        _exit(EXIT_FAILURE);
    const int length = dprintf(fd, "%s: %s: %s, %s\n", program_invocation_short_name, violation->error,
                               violation->access, violation->object);
    if (length < 0)
        _exit(EXIT_FAILURE);
    close(fd);
}

/* The tail call leaves no frame, so the runtime finds the program's line behind the checks. */
static void recorder_fail(const struct esi_violation *violation)
{
    recorder_append(violation);
    real_fail(violation);
}

const struct esi_guarded_runtime *esi_guarded_attach(const struct esi_shadow *shadow, int version)
{
    static struct esi_guarded_runtime recording;
    __typeof__(esi_guarded_attach) *attach = dlsym(RTLD_NEXT, "esi_guarded_attach");
    const struct esi_guarded_runtime *runtime = attach(shadow, version);
    if (!runtime)
        return NULL;
    recording = *runtime;
    real_fail = runtime->fail;
    recording.fail = (__typeof__(recording.fail))recorder_fail;
    return &recording;
}
