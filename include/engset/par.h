/* engset/par.h - branches that run at the same time and are joined at the end of a block, and barriers.
 *
 *     int left = 0, right = 0;
 *     es_par {
 *         es_branch(sum_left, &left);            // void sum_left(int *result)
 *         es_branch(sum_right, &right);
 *     }
 *     printf("%d\n", left + right);              // both have exited
 *
 * Each branch is a process. It may use variables of the process that started it, which waits at the end of
 * the block and outlives its branches, even if it is killed. C only. Source: occam's PAR. */
#ifndef ENGSET_PAR_H
#define ENGSET_PAR_H
#ifndef __cplusplus

#include <engset/spawn.h>

/* ------------------------ barriers */

/* The processes that are enrolled in a barrier wait for each other. */
typedef struct esi_barrier_of *es_barrier;

/* Creates a barrier in which the caller is enrolled. It is destroyed when no process is enrolled any more. If
 * memory runs out, the caller exits. Process only (elsewhere it terminates the OS process with a message). */
ES_API es_barrier es_barrier_new(void);

/* Enrols the caller; a second call has no effect. ES_ECLOSED: the barrier no longer exists. ES_ENOMEM.
 * Process only. */
ES_API ES_CHECKED es_err es_barrier_enrol(es_barrier barrier);

/* Waits until all enrolled processes have called this. A caller that is not enrolled exits with
 * {badarg, barrier_sync}. Process only. */
ES_API void es_barrier_sync(es_barrier barrier);

/* Removes the caller from the barrier, so that the others no longer wait for it. A process also resigns when
 * it exits. ES_ENOTFOUND: it is not enrolled. Process only. */
ES_API es_err es_barrier_resign(es_barrier barrier);

/* ------------------------ branches */

struct esi_par;

/* The state of an es_par. It is in the caller's frame; its fields are private to the library. */
struct esi_par_block {
    struct esi_par *par;
    es_barrier barrier;
    es_term *reason; /* where to put the reason, or NULL: the caller exits with it */
    bool is_begun;
    ESI_RESERVED(23);
};

ES_API bool esi_par_next(struct esi_par_block *block);
ES_API void esi_par_end(struct esi_par_block *block);
ES_API void esi_par_branch(struct esi_par_block *block, void (*function)(void), esi_argument argument);

#if ESI_HIDES_MACROS
#pragma GCC system_header
#endif

/* Runs the block that follows, which starts branches, and waits until all of them have exited.
 *
 * If a branch exits with a reason other than `normal`, the others are killed, and then the caller exits with
 * that reason. es_try_par() puts the reason into `*reason`, an es_term, instead; after success that is
 * `normal`. The caller owns it until es_drop(). A process that leaves the block by break, return, goto or
 * longjmp() kills the branches. Process only (elsewhere it terminates the OS process with a message). */
#define es_par             ESI_PAR(NULL, NULL)
#define es_try_par(reason) ESI_PAR(NULL, (reason))

/* As es_par, and enrols each branch in `barrier`. The caller must be enrolled; it takes no part while it
 * waits for the branches, and no barrier opens before all of them are started. */
#define es_par_barrier(barrier) ESI_PAR((barrier), NULL)

/* Starts a branch, with arguments as for es_spawn(). If memory runs out, or too many processes exist, the
 * block fails as if the branch had exited with system_limit. */
#define es_branch(...) ESI_SPAWN_PICK(__VA_ARGS__, ESI_BRANCH2, ESI_BRANCH1, ~)(__VA_ARGS__)

#define ESI_PAR_NAME es_branch_outside_es_par
#define ESI_PAR(the_barrier, the_reason)                                                             \
    for (struct esi_par_block ESI_PAR_NAME                                                           \
         __attribute__((cleanup(esi_par_end))) = {.barrier = (the_barrier), .reason = (the_reason)}; \
         esi_par_next(&ESI_PAR_NAME);)

#define ESI_BRANCH1(f) \
    ESI_IF_VALID((f)(), esi_par_branch(&ESI_PAR_NAME, (void (*)(void))(f), (esi_argument){0, 0}))
#define ESI_BRANCH2(f, x) \
    ESI_IF_VALID(ESI_CALL_WITH(f, x), esi_par_branch(&ESI_PAR_NAME, (void (*)(void))(f), ESI_ARGUMENT(x)))

#endif
#endif
