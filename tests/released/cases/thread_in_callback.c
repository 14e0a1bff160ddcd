/* thread_in_callback.c - a process that waits in a library's callback continues in the same thread. */
#include <sys/syscall.h>
#include "support/check.h"

static int keeps_thread(void)
{
    const long thread = syscall(SYS_gettid);
    for (int i = 0; i < 50; i++) {
        es_sleep(1);
        if (syscall(SYS_gettid) != thread)
            return false;
        ES_BLOCKING { /* other processes move the schedulers between threads */
        }
    }
    return true;
}

static void script(void)
{
    es_pin();
    CHECK(foreign_call(keeps_thread));
}

ES_MAIN(args, .schedulers = 2)
{
    es_par {
        for (int i = 0; i < 8; i++)
            es_branch(script);
    }
    pass();
}
