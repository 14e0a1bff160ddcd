/* leader.c - which processes have a group leader on another node. */
#include "cluster/io/leader.h"

#include <engset/process.h>
#include <pthread.h>
#include <string.h>
#include "base/alloc.h"
#include "base/uninterrupted.h"
#include "proc/mailbox/signal.h"
#include "proc/process/own.h"
#include "proc/schedule/schedule.h"

struct led {
    struct led *next;
    es_pid process, leader;
};

/* Guards the list of the processes that have, or had, a leader on another node. */
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct led *all;

static void led_forget(void *entry)
{
    struct led **at = &all;
    uint32_t before = esi_uninterrupted_lock(&lock);
    while (*at && *at != entry)
        at = &(*at)->next;
    if (*at)
        *at = (*at)->next;
    esi_uninterrupted_unlock(&lock, before);
    esi_free(entry);
}

/* Changes the entry of `process`. False: it has none. */
static bool led_change(es_pid process, es_pid leader)
{
    uint32_t before = esi_uninterrupted_lock(&lock);
    bool is_found = false;
    for (struct led *led = all; led; led = led->next)
        if (es_pid_equal(led->process, process)) {
            led->leader = leader;
            is_found = true;
        }
    esi_uninterrupted_unlock(&lock, before);
    return is_found;
}

/* On behalf of `self`. If a signal has made an entry before the process ran, that one counts. */
static void led_add(struct esi_process *self, es_pid leader)
{
    struct led *led = leader.node ? esi_alloc(sizeof *led) : NULL;
    if (!led)
        return;
    if (esi_own(self, led, led_forget) != ES_OK) {
        esi_free(led);
        return;
    }
    uint32_t before = esi_uninterrupted_lock(&lock);
    *led = (struct led){all, {.id = self->id}, leader};
    all = led;
    esi_uninterrupted_unlock(&lock, before);
}

void esi_leader_set(es_pid leader)
{
    led_add(esi_enter(), leader);
    esi_leave();
}

/* words: the leader's pid; ES_NO_PID: it is on this node. */
static void led_arrive(struct esi_process *self, struct esi_message *signal)
{
    es_pid leader;
    memcpy(&leader, signal->words, sizeof leader);
    esi_message_free(signal);
    if (!led_change((es_pid){.id = self->id}, leader))
        led_add(self, leader);
}

static const struct esi_signal_kind led_kind = {"far_group_leader", led_arrive, NULL, NULL};

es_err esi_leader_give(es_pid process, es_pid leader)
{
    if (!leader.node && es_set_group_leader(process, leader) == ES_ENOMEM)
        return ES_ENOMEM;
    esi_enter();
    struct esi_message *signal = esi_message_new(sizeof leader);
    if (signal) {
        const es_pid far = leader.node ? leader : ES_NO_PID;
        signal->kind = &led_kind;
        memcpy(signal->words, &far, sizeof far);
        esi_signal_send(process.id, signal);
    }
    esi_leave();
    return signal ? ES_OK : ES_ENOMEM;
}

es_pid esi_leader_of(es_pid process)
{
    es_pid leader = ES_NO_PID;
    uint32_t before = esi_uninterrupted_lock(&lock);
    for (const struct led *led = all; led; led = led->next)
        if (es_pid_equal(led->process, process))
            leader = led->leader;
    esi_uninterrupted_unlock(&lock, before);
    return leader;
}
