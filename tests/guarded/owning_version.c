/* owning_version.c - a module whose server owns one of its two blocks. A conversion makes both larger. */
#include <engset.h>

typedef struct {
    void *owned, *unowned;
} blocks;

static es_answer blocks_init(blocks *self, es_term arguments)
{
    (void)arguments;
    self->owned = malloc(1);
    ES_UNOWNED
        self->unowned = malloc(1);
    return es_ok();
}

static es_answer blocks_call(blocks *self, es_term request, es_from from)
{
    (void)request, (void)from;
    return es_reply(ES_TUPLE(es_self(), (int64_t)(intptr_t)self->owned, (int64_t)(intptr_t)self->unowned));
}
ES_SERVER(blocks_server, blocks, .init = blocks_init, .call = blocks_call);

#if VERSION == 2
static es_err blocks_convert(blocks *new, const blocks *old, es_term extra)
{
    (void)extra;
    new->owned = realloc(old->owned, 100);
    new->unowned = realloc(old->unowned, 100);
    return ES_OK;
}
ES_CONVERT(blocks_server, "1", blocks, blocks_convert);
ES_CONVERT_BACK(blocks_server, "1", blocks, blocks_convert);
#endif

ES_SUPERVISOR(
    root, .intensity = 3, .period_s = 5,
    ES_CHILDREN({.id = "blocks", ES_START(blocks_server, .name = "blocks"), .owns_allocations = true}));

ES_APPLICATION(owning, .version = VERSION == 1 ? "1" : "2", .supervisor = &root);
