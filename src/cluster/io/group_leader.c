/* group_leader.c - records the remote group leaders of local processes. */
#include "cluster/io/group_leader.h"

#include <engset/process.h>
#include <pthread.h>
#include <string.h>
#include "base/alloc.h"
#include "base/uninterrupted.h"
#include "proc/mailbox/signal.h"
#include "proc/process/own.h"
#include "proc/schedule/schedule.h"

struct entry {
    struct entry *next;
    es_pid process, leader;
};

/* Guards the list of the processes that have, or had, a leader on another node. */
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct entry *all;

static void entry_free(void *entry)
{
    struct entry **at = &all;
    uint32_t before = esi_uninterrupted_lock(&lock);
    while (*at && *at != entry)
        at = &(*at)->next;
    if (*at)
        *at = (*at)->next;
    esi_uninterrupted_unlock(&lock, before);
    esi_free(entry);
}

/* Changes the entry of `process`. False: it has none. */
static bool entry_change(es_pid process, es_pid leader)
{
    uint32_t before = esi_uninterrupted_lock(&lock);
    bool is_found = false;
    for (struct entry *entry = all; entry; entry = entry->next)
        if (es_pid_equal(entry->process, process)) {
            entry->leader = leader;
            is_found = true;
        }
    esi_uninterrupted_unlock(&lock, before);
    return is_found;
}

/* Adds an entry that `self` owns. If a signal has added one before the process ran, the older entry wins. */
static void entry_add(struct esi_process *self, es_pid leader)
{
    struct entry *entry = leader.node ? esi_alloc(sizeof *entry) : NULL;
    if (!entry)
        return;
    if (esi_own(self, entry, entry_free) != ES_OK) {
        esi_free(entry);
        return;
    }
    uint32_t before = esi_uninterrupted_lock(&lock);
    *entry = (struct entry){all, {.id = self->id}, leader};
    all = entry;
    esi_uninterrupted_unlock(&lock, before);
}

void esi_group_leader_set(es_pid leader)
{
    entry_add(esi_enter(), leader);
    esi_leave();
}

/* The signal holds the pid of the leader, or ES_NO_PID for a local leader. */
static void leader_arrives(struct esi_process *self, struct esi_message *signal)
{
    es_pid leader;
    memcpy(&leader, signal->words, sizeof leader);
    esi_message_free(signal);
    if (!entry_change((es_pid){.id = self->id}, leader))
        entry_add(self, leader);
}

static const struct esi_signal_kind leader_kind = {"remote_group_leader", leader_arrives, NULL, NULL};

es_err esi_group_leader_give(es_pid process, es_pid leader)
{
    if (!leader.node && es_set_group_leader(process, leader) == ES_ENOMEM)
        return ES_ENOMEM;
    esi_enter();
    struct esi_message *signal = esi_message_new(sizeof leader);
    if (signal) {
        const es_pid remote = leader.node ? leader : ES_NO_PID;
        signal->kind = &leader_kind;
        memcpy(signal->words, &remote, sizeof remote);
        esi_signal_send(process.id, signal);
    }
    esi_leave();
    return signal ? ES_OK : ES_ENOMEM;
}

es_pid esi_group_leader_of(es_pid process)
{
    es_pid leader = ES_NO_PID;
    uint32_t before = esi_uninterrupted_lock(&lock);
    for (const struct entry *entry = all; entry; entry = entry->next)
        if (es_pid_equal(entry->process, process))
            leader = entry->leader;
    esi_uninterrupted_unlock(&lock, before);
    return leader;
}
