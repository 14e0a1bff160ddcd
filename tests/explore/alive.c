/* alive.c - es_is_alive() of a process that computes (proc/call/alive.c): the process or the watchdog answers, once, and not if the asker has ended it. */
#include "explorer.h"
#include "stage.h"

#include <engset/link.h>
#include "proc/call/call.h"
#include "proc/node/node.h"
#include "proc/schedule/enter.h"

static struct esi_process *p, *asker;
static uint32_t seen_slice; /* by the watchdog */

/* Worker 0 runs `p`, worker 1 the asker. */
static void set_up(void)
{
    esi_link_is_wanted();
    stage_open(2, 2);
    p = stage_process();
    asker = stage_process();
    stage_become(0, p);
    seen_slice = stage_worker(0)->slice;
    stage_become(1, asker);
    stage_worker(0)->in_runtime = stage_worker(1)->in_runtime = 0;
    esi_worker_become(NULL);
}

/* The question goes off; nobody waits for the answer. */
es_err __wrap_esi_ask_until(struct esi_process *self, uint64_t to, struct esi_message *request,
                            uint64_t reference, uint64_t deadline_ns, esi_is_vain *is_vain, es_term *answer);
es_err __wrap_esi_ask_until(struct esi_process *self, uint64_t to, struct esi_message *request,
                            uint64_t reference, uint64_t deadline_ns, esi_is_vain *is_vain, es_term *answer)
{
    (void)deadline_ns, (void)answer;
    request->words[0] = self->id;
    request->words[1] = reference;
    esi_signal_send(to, request);
    explore_expect(!is_vain(self, to));
    explore_stop();
}

static void ask(void)
{
    esi_worker_become(stage_worker(1));
    es_is_alive(esi_process_pid(p));
}

static void end_and_ask(void)
{
    esi_worker_become(stage_worker(1));
    es_send_exit(esi_process_pid(p), es_am_kill);
    es_is_alive(esi_process_pid(p));
}

/* It comes by once. */
static void compute(void)
{
    esi_worker_become(stage_worker(0));
    esi_enter_here();
    esi_signals_take(p, ESI_BUDGET);
    if (!p->is_doomed)
        esi_leave_here();
}

static void watch(void)
{
    if (atomic_load_explicit(&p->flags, memory_order_relaxed) & ESI_FLAG_ASKED)
        esi_worker_answer_for(stage_worker(0), seen_slice);
}

static int answers(void)
{
    int count = 0;
    for (struct esi_message *it = esi_inbox_take(&asker->inbox); it; it = it->next)
        count++;
    return count;
}

static void is_answered_once_or_will_be(void)
{
    int count = answers();
    bool waits = esi_inbox_has_any(&p->inbox) || p->taken || p->turning;
    explore_expect(count + waits == 1);
    explore_expect(count || (p->flags & ESI_FLAG_ASKED));
}

static void is_answered_by_its_end(void)
{
    explore_expect(answers() == 0);
}

static const struct explore_script scripts[] = {
    {"who asks about a process that computes is answered once",
     set_up,
     {ask, compute, watch},
     is_answered_once_or_will_be,
     0},
    {"who has ended it before does not hear that it is alive",
     set_up,
     {end_and_ask, compute, watch},
     is_answered_by_its_end,
     0},
};

int main(int argc, char **argv)
{
    return explore_main(argc, argv, scripts, sizeof scripts / sizeof *scripts);
}
