/* tests/surroundings/apart.h - a node in an OS process of its own, which may change its rights and limits. */
#ifndef TESTS_SURROUNDINGS_APART_H
#define TESTS_SURROUNDINGS_APART_H

#include <grp.h>
#include <sched.h>
#include <sys/mount.h>
#include <unistd.h>
#include "story.h"
#include "os_process.h"

enum { NOBODY = 65534, SKIPPED = 77 };

/* Runs `body` in that node. `prepare` (may be NULL) runs before, and returns false if this machine does
 * not allow the test. */
static inline void play_apart(bool (*prepare)(void), void (*body)(void *))
{
    const pid_t node = os_process_fork();
    if (node == 0) {
        if (prepare && !prepare())
            _exit(SKIPPED);
        story_begin(NULL);
        const int status = es_run(body, NULL, &(es_options){.schedulers = 1});
        if (story_notes.failures)
            fprintf(stderr, "%s\n", story_notes.first);
        _exit(status != 0 || story_notes.failures > 0);
    }
    const int status = os_process_wait(node);
    if (WIFEXITED(status) && WEXITSTATUS(status) == SKIPPED)
        skip_since("this system does not allow what the test needs");
    assert_int_equal(status, 0);
}

/* Makes this OS process an ordinary user's, with the supplementary group 7. */
static inline bool become_nobody(void)
{
    return setgroups(1, (gid_t[]){7}) == 0 && setresgid(NOBODY, NOBODY, NOBODY) == 0 &&
           setresuid(NOBODY, NOBODY, NOBODY) == 0;
}

static inline bool hide_proc(void)
{
    return unshare(CLONE_NEWNS) == 0 && mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL) == 0 &&
           mount("none", "/proc", "tmpfs", 0, NULL) == 0;
}

#endif
