/* application.c - follows the start of a member's application, and compares its name with the rows of the
 * other members. */
#include "cluster/elastic/application.h"

#include <engset/application.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>
#include "cluster/service/common.h"
#include "platform/clock.h"

ES_ATOMS(application_controller);

enum { START_LEASES = 2, POLL_MS = 50 };

/* ---- the start ---- */

/* es_application_of() would start a controller in a program without applications. */
void esi_elastic_application_init(struct esi_elastic *e)
{
    struct esi_member *m = &e->rules.member;
    if (e->config->mode != ESI_MODE_ELASTIC || es_pid_is_none(es_whereis(application_controller)))
        return;
    e->application.name = es_application_of(es_self());
    e->application.starting_until_ns = es_now_ns() + START_LEASES * m->lease_ns;
    m->intent.is_starting = e->application.name.w != 0;
}

int64_t esi_elastic_application_poll(struct esi_elastic *e, int64_t now_ns)
{
    struct esi_member *m = &e->rules.member;
    if (m->has_been_eligible || now_ns >= e->application.starting_until_ns)
        m->intent.is_starting = false;
    if (m->intent.is_starting && now_ns >= e->application.poll_ns) {
        e->application.poll_ns = MIN(now_ns + POLL_MS * ESI_NS_PER_MS, e->application.starting_until_ns);
        m->intent.is_starting = !es_application_runs(es_atom_text(e->application.name));
    }
    return m->intent.is_starting ? e->application.poll_ns : INT64_MAX;
}

/* ---- the rows ---- */

static const char *application_name(const struct esi_elastic *e)
{
    return e->application.name.w ? es_atom_text(e->application.name) : "";
}

static bool application_is_known(const struct esi_elastic *e, int seat)
{
    return e->application.seats[seat].id == e->rules.member.peers[seat].seat.id;
}

/* A member checks its own row whenever it loads its seat, since a new server may have lost that row. */
void esi_elastic_application_plan(const struct esi_elastic *e, struct esi_application_request *out)
{
    const struct esi_member *m = &e->rules.member;
    *out = (struct esi_application_request){.own_seat = ESI_NO_SEAT};
    if (m->phase != ESI_MEMBER_SEATED)
        return;
    for (int seat = 0; seat < ESI_SEATS; seat++)
        if (m->peers[seat].seat.state == ESI_SEAT_TAKEN && !application_is_known(e, seat))
            esi_set_add(out->seats, seat);
    if (application_is_known(e, m->self) && !esi_set_has(e->rules.request.seats, m->self))
        return;
    struct esi_seat_application own = {.fence = m->peers[m->self].seat.fence, .id = m->id};
    snprintf(own.name, sizeof own.name, "%s", application_name(e));
    out->own_seat = m->self;
    out->size = esi_seat_application_encode(&own, out->bytes);
}

/* The row only serves a warning, so one that cannot be read is no error. */
void esi_elastic_application_on_row(struct esi_elastic *e, int seat, es_bin bytes)
{
    struct esi_seat_application row;
    if (!esi_seat_application_decode(bytes, &row))
        return;
    const bool is_other = *row.name && e->application.name.w && strcmp(row.name, application_name(e)) != 0;
    e->application.seats[seat].id = row.id;
    e->application.seats[seat].other = is_other ? esi_service_atom(row.name) : (es_atom){0};
}

int esi_elastic_application_find_other(const struct esi_elastic *e)
{
    for (int seat = 0; seat < ESI_SEATS; seat++) {
        const bool is_taken = e->rules.member.peers[seat].seat.state == ESI_SEAT_TAKEN;
        if (is_taken && application_is_known(e, seat) && e->application.seats[seat].other.w)
            return seat;
    }
    return ESI_NO_SEAT;
}
