/* partition.c - divides the children of one supervisor among several, which start and stop at the same time:
 * .partitions.
 *
 *   calls (one_for_one) --- calls/0 (simple_one_for_one) --- a part of the children
 *                       +-- calls/1 ...
 *
 * The top supervisor has the partitions as its children. Each partition gets the address of the behaviour
 * that describes it, and reads the rest there. Source: Elixir's PartitionSupervisor. */
#include "supervise/supervisor.h"

#include <engset/link.h>
#include <stdio.h>
#include <string.h>
#include "base/fail.h"
#include "base/fnv.h"
#include "supervise/spec.h"
#include "behaviour/retry.h"
#include "proc/process/memory.h"
#include "term/binary.h"

es_err esi_partition_name(const es_behaviour *supervisor, int64_t number, es_atom *out)
{
    char text[256];
    int length = snprintf(text, sizeof text, "%s/%lld", supervisor->name, (long long)number);
    return es_atom_make(text, (size_t)length < sizeof text ? (size_t)length : sizeof text - 1, out);
}

bool esi_sup_is_on_top(const es_supervisor_spec *spec, int64_t number)
{
    return spec->partitions > 0 && number == ESI_NO_PARTITION;
}

bool esi_partitions_admit(struct esi_supervisor *s, const es_behaviour *behaviour, const es_child_spec *spec)
{
    for (int64_t i = 0; i < s->spec.partitions; i++) {
        es_term args = es_keep(ES_TUPLE((int64_t)(uintptr_t)behaviour, i, s->args));
        es_atom id;
        if (esi_partition_name(behaviour, i, &id) != ES_OK ||
            !esi_child_list_add(&s->children, spec, es_from_atom(id), args)) {
            es_drop(args);
            return false;
        }
    }
    return true;
}

void esi_partitions_renew(struct esi_supervisor *s, const es_behaviour *behaviour)
{
    ESI_LIST_EACH(node, &s->children.order)
    {
        struct esi_child *child = ESI_CHILD_OF(node);
        es_term before = child->args;
        es_literal args = ES_TUPLE((int64_t)(uintptr_t)behaviour, es_tuple_get(before, 1), s->args);
        ESI_RETRY(esi_keep_try(es_lend(args), &child->args));
        es_drop(before);
    }
}

/* ------------------------------------------------------------ from a key to a partition */

static uint64_t hash_binary(es_term binary)
{
    uint8_t bytes[64];
    uint64_t hash = ESI_FNV_OF_NOTHING;
    for (size_t i = 0, size = esi_binary_size(binary.w); i < size; i += sizeof bytes) {
        const size_t count = size - i < sizeof bytes ? size - i : sizeof bytes;
        esi_binary_read(binary.w, i, bytes, count);
        hash = esi_fnv_add(hash, bytes, count);
    }
    return hash ^ hash >> 32;
}

static bool hash(es_term key, uint64_t *out)
{
    int64_t number;
    es_bin bytes;
    es_atom atom;
    es_pid pid;
    if (es_get_int64(key, &number))
        *out = (uint64_t)number;
    else if (es_get_bin(key, &bytes) || esi_is_box(key.w, ESI_BIN_SEGMENTS))
        *out = hash_binary(key);
    else if (es_get_atom(key, &atom))
        *out = hash_binary(es_lend(es_atom_text(atom)));
    else if (es_get_pid(key, &pid))
        *out = hash_binary(es_lend(es_bytes(&pid.id, sizeof pid.id)));
    else
        return false;
    return true;
}

es_pid esi_partition(const es_behaviour *supervisor, es_term key)
{
    const es_supervisor_spec *spec = supervisor->calls;
    uint64_t number;
    es_atom name;
    if (spec->partitions <= 0) {
        (void)!es_fail(ES_EINVAL, "es_partition: supervisor %s has no .partitions", supervisor->name);
        return ES_NO_PID;
    }
    if (!hash(key, &number)) {
        (void)!es_fail(ES_EINVAL, "es_partition: a key is an integer of 64 bits, an atom, a binary or a pid");
        return ES_NO_PID;
    }
    es_err error = esi_partition_name(supervisor, (int64_t)(number % (uint64_t)spec->partitions), &name);
    if (error != ES_OK) {
        (void)!es_fail(error, "es_partition: no atom for the name of a partition of %s", supervisor->name);
        return ES_NO_PID;
    }
    es_pid pid = es_whereis(name);
    if (es_pid_is_none(pid))
        (void)!es_fail(ES_ECLOSED, "es_partition: %s is not there", es_atom_text(name));
    return pid;
}
