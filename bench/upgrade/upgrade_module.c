/* upgrade_module.c - the versions 1, 2 and 3 of a module for upgrade.c. From 2 on a cell's state has another type, and
 * in 3 a cell crashes at `bump`. */
#include <engset.h>

ES_ATOMS(bump);

typedef struct {
#if NUMBER > 1
    int64_t more;
#endif
    int64_t count;
} cell;

static es_answer cell_call(cell *self, es_term request, es_from from)
{
    (void)from;
    if (NUMBER == 3 && es_is(request, bump))
        es_exit(bump);
    self->count++;
    return es_reply(NUMBER);
}
ES_SERVER(cell_server, cell, .call = cell_call);

#if NUMBER > 1
static es_err cell_up(cell *new, const int64_t *old, es_term extra)
{
    (void)extra;
    new->count = *old;
    return ES_OK;
}
ES_CONVERT(cell_server, "1", int64_t, cell_up);

static es_err cell_down(int64_t *old, const cell *now, es_term extra)
{
    (void)extra;
    *old = now->count;
    return ES_OK;
}
ES_CONVERT_BACK(cell_server, "1", int64_t, cell_down);
#endif

ES_SUPERVISOR(cells, .strategy = ES_SIMPLE_ONE_FOR_ONE, ES_CHILDREN({.id = "cell", ES_START(cell_server)}));
ES_SUPERVISOR(top, .intensity = 100,
              ES_CHILDREN({.id = "service", ES_START(cell_server, .name = "service")},
                          {.id = "direct", ES_START(cell_server, .name = "direct")},
                          {.id = "handed_on", ES_START(cell_server, .name = "handed_on")},
                          {.id = "cells", ES_START(cells, .name = "cells"), .type = ES_CHILD_SUPERVISOR}));
ES_APPLICATION(bench, .version = VERSION, .supervisor = &top);
