/* queries.c - finds a query by its name, and refuses actions of a read-only watcher. */
#include "observe/queries.h"

#include <string.h>

#define ROW(name, is_action) {#name, is_action, esi_answer_##name},
static const struct {
    const char *name;
    bool is_action;
    void (*answer)(struct esi_query *q);
} queries[] = {ESI_QUERIES(ROW)};

void esi_queries_dispatch(struct esi_query *q)
{
    const char *name = esi_query_text(q, "query", "");
    for (size_t i = 0; i < sizeof queries / sizeof *queries; i++) {
        if (strcmp(name, queries[i].name) != 0)
            continue;
        if (queries[i].is_action && esi_query_restriction(q))
            esi_query_fail(q, "%s is refused: %s", name, esi_query_restriction(q));
        else
            queries[i].answer(q);
        return;
    }
    esi_query_fail(q, "this node has no query '%.64s': its Engset may be older than the command", name);
}
