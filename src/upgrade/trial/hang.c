/* hang.c - finds callbacks that do not return, at no cost for a message.
 *
 * A behaviour has a stack only while it works, and it clears ESI_FLAG_SAFE_POINT between two messages. So a
 * scan sets that flag in each one with a stack. One that has both at a later scan is in the same callback. */
#include "upgrade/trial/hang.h"
#include "base/assert.h"
#include "platform/clock.h"

#include <stdio.h>
#include "listener/connection.h"
#include "proc/schedule/active_time.h"
#include "upgrade/switch/process_name.h"
#include "upgrade/switch/member_safe_point.h"
#include "upgrade/trial/trial.h"
#include "upgrade/release/record.h"
#include "upgrade/trial/scores.h"
#include "proc/call/call.h"
#include "proc/process/kin.h"
#include "proc/process/own.h"
#include "proc/schedule/library_wait.h"
#include "proc/schedule/schedule.h"

enum { BUSY_MAX = 256, MESSAGES_MAX = 1000, YIELD_EVERY = 4096 };

/* The oldest comes first. Further processes get their entries when these have returned. */
static struct {
    int count;
    struct {
        es_pid pid;
        int64_t since_ns;
        int64_t retry_ns; /* when its last known wait began, as between two attempts to reach a database */
    } all[BUSY_MAX];
} busy;

/* One client may have asked for a long wait, so one connection that hangs raises no alarm. */
enum { CONNECTIONS_MIN = 5 };

/* What the probes of the last check have found. */
static struct {
    int64_t limit_ns;
    _Atomic(int) connection_count;
    _Atomic(uint64_t) hanging; /* the pid id of the process that has raised the alarm */
    _Atomic(bool) is_for_input;
} found;

void esi_hang_reset(void)
{
    busy.count = 0;
}

static bool hang_is_in_callback(es_pid pid)
{
    es_info info;
    return es_process_info(pid, &info) && info.has_stack && esi_behaviour_name_of(info.function) &&
           esi_release_version_of(info.function) == esi_version_current;
}

static void hang_add(es_pid pid)
{
    for (int i = 0; i < busy.count; i++)
        if (es_pid_equal(busy.all[i].pid, pid))
            return;
    esi_assert(busy.count < BUSY_MAX);
    esi_member_flag(pid.id);
    busy.all[busy.count].pid = pid;
    busy.all[busy.count].retry_ns = 0;
    busy.all[busy.count++].since_ns = esi_active_now_ns();
}

void esi_hang_scan(void)
{
    struct esi_kin process;
    int kept = 0;
    for (int i = 0; i < busy.count; i++)
        if (hang_is_in_callback(busy.all[i].pid) &&
            (esi_process_slot(busy.all[i].pid.id)->flags & ESI_FLAG_SAFE_POINT))
            busy.all[kept++] = busy.all[i];
    busy.count = kept;
    for (uint64_t index = 0, seen = 1; busy.count < BUSY_MAX && esi_kin_next(&index, &process); seen++) {
        if (hang_is_in_callback(process.pid))
            hang_add(process.pid);
        if (seen % YIELD_EVERY == 0)
            es_yield();
    }
}

es_pid esi_hang_since(int64_t time_ns)
{
    return busy.count > 0 && busy.all[0].since_ns <= time_ns ? busy.all[0].pid : ES_NO_PID;
}

/* In the runtime. A probe may arrive when the callback has returned, or the trial is over. */
static void hang_alarm(es_pid pid, bool has_input)
{
    const struct esi_trial_state state = esi_trial_state();
    if (!esi_trial_applies(state, ESI_TRIAL_RULE_HANG) || !hang_is_in_callback(pid))
        return;
    found.hanging = pid.id;
    found.is_for_input = has_input;
    esi_trial_raise_alarm(state, ESI_TRIAL_RULE_HANG);
}

static bool process_has_attachment(const struct esi_process *p, uint64_t kind)
{
    const struct esi_map_node *next =
        esi_map_next_after(&p->attachments, (struct esi_key){kind - 1, UINT64_MAX});
    return next && next->key.a == kind;
}

/* A server of this version that does not reply to its call is found by itself. */
static bool hang_waits_for_others(struct esi_process *p)
{
    if (p->call || esi_waits_in_library(p) || process_has_attachment(p, ESI_ATTACHMENT_DESCRIPTOR) ||
        process_has_attachment(p, ESI_ATTACHMENT_JOB))
        return true;
    if (!p->extra)
        return false;
    ESI_LIST_EACH(node, &p->extra->owned)
    {
        const struct esi_descriptor *descriptor =
            esi_descriptor_find(esi_owned_fd(ESI_CONTAINER_OF(node, struct esi_owned, in_owned)));
        if (descriptor && (descriptor->waiter[ESI_IN] == p || descriptor->waiter[ESI_OUT] == p))
            return true;
    }
    return false;
}

/* words[0]: the input of a connection counts, too. */
static void hang_probe_arrive(struct esi_process *self, struct esi_message *signal)
{
    int left = MESSAGES_MAX;
    if (signal->words[0] && esi_connection_neglects_input(self) && !hang_waits_for_others(self)) {
        const int count = ++found.connection_count;
        if (count >= CONNECTIONS_MIN)
            hang_alarm(esi_process_pid(self), true);
    }
    esi_message_free(signal);
    ESI_LIST_EACH(node, &self->mailbox.messages)
    {
        const struct esi_message *message = ESI_CONTAINER_OF(node, struct esi_message, in_list);
        const bool is_call = message != self->hand && message->tag == esi_tuple_tag(3, es_am_gen_call);
        if (is_call)
            hang_alarm(esi_process_pid(self), false);
        left--;
        if (is_call || left == 0)
            return;
    }
}

static const struct esi_signal_kind hang_probe_kind = {"find_calls", hang_probe_arrive, NULL, NULL};

/* In the runtime. A process that never yields takes no signal: all that is sent to it stays in its inbox. */
static void hang_probe(const es_info *info, int64_t limit_ns, bool counts_input)
{
    if (info->state == ES_STATE_RUNNING && info->since_ns <= es_now_ns() - limit_ns) {
        if (esi_inbox_has_any(&esi_process_slot(info->pid.id)->inbox) &&
            !esi_pause_ended_within(limit_ns / ESI_NS_PER_MS))
            hang_alarm(info->pid, false);
        return;
    }
    struct esi_message *signal = esi_request_new(&hang_probe_kind);
    if (!signal) /* without memory the next check tries again */
        return;
    signal->words[0] = counts_input;
    (void)esi_signal_send(info->pid.id, signal);
}

void esi_hang_check(int64_t limit_ns)
{
    const int64_t time_ns = esi_active_now_ns() - limit_ns;
    es_info info;
    found.limit_ns = limit_ns;
    found.connection_count = 0;
    esi_enter();
    for (int i = 0; i < busy.count; i++) {
        if (!es_process_info(busy.all[i].pid, &info))
            continue;
        const bool is_awake = info.state == ES_STATE_RUNNING || info.state == ES_STATE_RUNNABLE;
        if (!is_awake)
            busy.all[i].retry_ns = esi_active_now_ns() - (es_now_ns() - info.since_ns);
        if (busy.all[i].since_ns <= time_ns)
            hang_probe(&info, limit_ns, busy.all[i].retry_ns <= time_ns);
    }
    esi_leave();
}

void esi_hang_explain(char *out, size_t size)
{
    esi_assert(size >= ESI_REFUSAL_BYTES);
    const int length =
        snprintf(out, size, "it hangs: %s waits behind a callback that has run for %.0f s, in ",
                 found.is_for_input ? "input" : "a call", (double)found.limit_ns / ESI_NS_PER_S);
    esi_process_describe((es_pid){.id = found.hanging}, out + length, size - (size_t)length);
}
