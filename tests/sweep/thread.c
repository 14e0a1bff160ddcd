/* thread.c - the sweep over engset/thread.h. */
#include "sweep.h"
#include <pthread.h>

SWEEP(es_pthread_exit, TAKES_NOTHING)
{
    TRY_VOID(es_pthread_exit(NULL));
}

SWEEP(es_thrd_exit, TAKES_NOTHING)
{
    TRY_VOID(es_thrd_exit(0));
}

SWEEP(esi_cleanup_push, MAY_END)
{
    __pthread_unwind_buf_t buffer;
    TRY_VOID(esi_cleanup_push(&buffer));
    esi_cleanup_pop(&buffer);
}

SWEEP(esi_cleanup_begin, MAY_END)
{
    struct esi_cleanup block = {0};
    TRY_VOID(esi_cleanup_begin(&block));
    esi_cleanup_end(&block);
}

SWEEP(esi_cleanup_end, TAKES_NOTHING)
{
    struct esi_cleanup block = {0};
    esi_cleanup_begin(&block);
    TRY_VOID(esi_cleanup_end(&block));
}

SWEEP(esi_cleanup_pop, TAKES_NOTHING)
{
    __pthread_unwind_buf_t buffer;
    esi_cleanup_push(&buffer);
    TRY_VOID(esi_cleanup_pop(&buffer));
}

SWEEP(esi_cleanup_next, TAKES_NOTHING)
{
    __pthread_unwind_buf_t buffer;
    TRY_VOID(esi_cleanup_next(&buffer));
}

int main(int argc, char **argv)
{
    return sweep_all(argc, argv);
}
