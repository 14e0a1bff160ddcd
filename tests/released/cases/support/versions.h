/* versions.h - an application whose version 2 has the children ADDED_BEFORE and ADDED_AFTER around `checker`. The case
 * defines these macros, and check(), which runs after the upgrade. */
#ifndef RELEASED_VERSIONS_H
#define RELEASED_VERSIONS_H

#if BUILD == 1
#undef ADDED_BEFORE
#undef ADDED_AFTER
#define ADDED_BEFORE
#define ADDED_AFTER
#endif

static es_answer checker_call(int *self, es_term request, es_from from)
{
    if (!es_is(request, es_am_undefined))
        check();
    return es_reply(es_am_ok);
}
ES_SERVER(checker_server, int, .call = checker_call);
ES_SUPERVISOR(root, .intensity = INTENSITY,
              ES_CHILDREN(ADDED_BEFORE{.id = "checker", ES_START(checker_server, .name = "checker")},
                          ADDED_AFTER));
ES_APPLICATION(app, .version = VERSION, .supervisor = &root);

#endif
