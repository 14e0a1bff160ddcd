/* arbiter.c - decides which of several connections to one peer this node uses, by the rules of arbiter.h. */
#include "cluster/conn/arbiter.h"

#include <engset/process.h>
#include <string.h>
#include "base/assert.h"
#include "base/uninterrupted.h"
#include "cluster/conn/pending.h"
#include "cluster/node/identity.h"

/* Guards `last_serial`, and makes each decision and its record one step. The locks of connection_table.c and
 * pending.c are taken while it is held. */
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static uint64_t last_serial;

/* ---- the caller holds the lock ---- */

static enum esi_handshake_status arbiter_status(const char *name)
{
    es_atom node;
    /* The name becomes an atom only after the peer has proved the cookie. */
    if (es_atom_find(name, strlen(name), &node) != ES_OK)
        return ESI_HANDSHAKE_OK;
    const enum esi_conn_phase phase = esi_conn_table_attempt(node).phase;
    if (phase < ESI_CONN_GREETING) /* R3 */
        return ESI_HANDSHAKE_OK;
    if (phase != ESI_CONN_GREETING)
        return ESI_HANDSHAKE_IS_ALIVE;
    return strcmp(name, esi_self()->name) > 0 ? ESI_HANDSHAKE_OK_SIMULTANEOUS : ESI_HANDSHAKE_NOK;
}

static enum esi_verdict arbiter_claim(es_atom node, uint64_t serial, es_pid *conn)
{
    struct esi_conn_attempt current;
    do { /* a process leaves the table without this lock */
        *conn = esi_conn_table_claim(node, es_self());
        if (es_pid_is_none(*conn))
            return ESI_VERDICT_REJECT;
        current = esi_conn_table_attempt(node);
    } while (!es_pid_equal(current.conn, *conn));
    if (current.serial > serial) /* R1 */
        return ESI_VERDICT_REJECT;
    if (current.phase == ESI_CONN_AUTHENTICATED) {
        esi_conn_table_lose(*conn);
        return ESI_VERDICT_REPLACE;
    }
    esi_conn_table_set_attempt((struct esi_conn_attempt){*conn, ESI_CONN_AUTHENTICATED, serial});
    esi_pending_name_remove();
    return ESI_VERDICT_USE;
}

static bool attempt_is_superseded(struct esi_conn_attempt attempt)
{
    return !es_pid_equal(attempt.conn, es_self()) || attempt.phase == ESI_CONN_AUTHENTICATED;
}

static bool arbiter_advance(es_atom node, enum esi_conn_phase phase, bool may_wait, es_pid *rival)
{
    struct esi_conn_attempt attempt = esi_conn_table_attempt(node);
    *rival = ES_NO_PID;
    if (attempt_is_superseded(attempt))
        return false;
    if (may_wait) /* R4 */
        *rival = esi_pending_name_find(es_atom_text(node));
    if (!es_pid_is_none(*rival))
        return false;
    esi_assert(phase > attempt.phase);
    attempt.phase = phase;
    if (phase == ESI_CONN_PROVING)
        attempt.serial = ++last_serial;
    esi_conn_table_set_attempt(attempt);
    if (phase == ESI_CONN_FAILED)
        esi_conn_table_lose(attempt.conn);
    return true;
}

/* ---- these take the lock ---- */

enum esi_handshake_status esi_arbiter_admit(const char *name, uint64_t *serial)
{
    const uint32_t before = esi_uninterrupted_lock(&lock);
    const enum esi_handshake_status status = arbiter_status(name);
    if (status != ESI_HANDSHAKE_NOK)
        esi_pending_name_add(name);
    *serial = ++last_serial;
    esi_uninterrupted_unlock(&lock, before);
    return status;
}

enum esi_verdict esi_arbiter_claim(es_atom node, uint64_t serial, es_pid *conn)
{
    const uint32_t before = esi_uninterrupted_lock(&lock);
    const enum esi_verdict verdict = arbiter_claim(node, serial, conn);
    esi_uninterrupted_unlock(&lock, before);
    return verdict;
}

bool esi_arbiter_advance(es_atom node, enum esi_conn_phase phase, bool may_wait, es_pid *rival)
{
    const uint32_t before = esi_uninterrupted_lock(&lock);
    const bool has_advanced = arbiter_advance(node, phase, may_wait, rival);
    esi_uninterrupted_unlock(&lock, before);
    return has_advanced;
}

void esi_arbiter_restart(es_atom node)
{
    const uint32_t before = esi_uninterrupted_lock(&lock);
    const struct esi_conn_attempt attempt = esi_conn_table_attempt(node);
    if (!attempt_is_superseded(attempt)) {
        esi_assert(attempt.phase == ESI_CONN_PROVING);
        esi_conn_table_set_attempt((struct esi_conn_attempt){attempt.conn, ESI_CONN_WAITING, 0});
    }
    esi_uninterrupted_unlock(&lock, before);
}

bool esi_arbiter_has_incoming(es_atom node)
{
    const uint32_t before = esi_uninterrupted_lock(&lock);
    const bool is_superseded = attempt_is_superseded(esi_conn_table_attempt(node));
    const es_pid rival = esi_pending_name_find(es_atom_text(node));
    esi_uninterrupted_unlock(&lock, before);
    return is_superseded || !es_pid_is_none(rival);
}
