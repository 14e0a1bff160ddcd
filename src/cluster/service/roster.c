/* roster.c - asks the services of this node for their nodes. */
#include "cluster/service/roster.h"

#include <engset/build.h>
#include <engset/link.h>
#include <engset/server.h>
#include <string.h>
#include <sys/param.h>
#include "behaviour/part.h"

ES_ATOMS(status, nodes, lease_ms, membership, evicted, is_client);

enum { ANSWER_MS = 2000, NAMES_SPARE = 256 };

#define PREFIX "service/"

struct roster {
    es_builder *nodes, *evicted;
    int64_t lease_ms; /* 0: no service is elastic */
    bool is_member;   /* this node is one, of any service */
};

bool esi_roster_is_service(es_atom name)
{
    const char *text = es_atom_text(name);
    return strncmp(text, PREFIX, strlen(PREFIX)) == 0 &&
           esi_part_exists(ESI_PART_SERVICE, text + strlen(PREFIX));
}

static es_err roster_add(struct roster *roster, es_atom process)
{
    es_term answer = es_none(), map = es_none(), list = es_nil(), head;
    int64_t period_ms;
    const es_err error = es_try_call(process, status, ANSWER_MS, &answer);
    if (error == ES_OK)
        es_match(answer, ES_TUPLE(es_am_ok, &map));
    es_match(map, ES_MAP(nodes, &list));
    while (es_get_cons(list, &head, &list))
        es_build(roster->nodes, head);
    if (es_match(map, ES_MAP(lease_ms, &period_ms, membership, ES_MAP(evicted, &list)))) {
        roster->lease_ms = MAX(roster->lease_ms, period_ms);
        roster->is_member |= es_match(map, ES_MAP(membership, ES_MAP(is_client, es_am_false)));
        while (es_get_cons(list, &head, &list))
            es_build(roster->evicted, es_tuple_get(head, 0));
    }
    es_drop(answer);
    return error == ES_OK ? ES_OK : es_fail(ES_EBUSY, "%s does not answer", es_atom_text(process));
}

static es_term roster_finish_list(es_builder *builder)
{
    es_build_end(builder);
    return es_builder_finish(builder);
}

es_err esi_services_roster(bool must_be_member, es_term *out)
{
    struct roster roster = {.nodes = es_builder_new(), .evicted = es_builder_new()};
    const int64_t capacity = es_registered(NULL, 0) + NAMES_SPARE;
    es_atom *names = es_alloc((size_t)capacity * sizeof *names);
    const int64_t count = es_registered(names, capacity);
    es_err error = ES_OK;
    es_build_list(roster.nodes);
    es_build_list(roster.evicted);
    for (int64_t i = 0; i < MIN(count, capacity); i++)
        if (esi_roster_is_service(names[i]) && roster_add(&roster, names[i]) != ES_OK)
            error = ES_EBUSY;
    es_free(names);
    const es_term all = roster_finish_list(roster.nodes), gone = roster_finish_list(roster.evicted);
    if (roster.lease_ms == 0 || (must_be_member && !roster.is_member))
        error = ES_ENOTFOUND;
    if (error == ES_OK)
        *out = es_keep(ES_TUPLE(roster.lease_ms, all, gone));
    es_drop(gone);
    es_drop(all);
    return error;
}
