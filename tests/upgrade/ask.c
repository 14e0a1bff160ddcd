/* ask.c - ask NODE SERVER REQUEST TIMEOUT_MS: calls a server of another node, and prints the answer. */
#include <engset.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

static es_atom atom_of(const char *text)
{
    es_atom atom = es_am_undefined;
    (void)!es_atom_make(text, strlen(text), &atom);
    return atom;
}

ES_MAIN(args)
{
    char text[4096];
    es_term request = es_none(), answer = es_none();
    es_bin bytes;
    snprintf(text, sizeof text, "ask_%d@127.0.0.1", (int)getpid());
    es_err error = es_parse_term(args.values[3], &request);
    if (error == ES_OK)
        error = es_node_join(text, &(es_join_options){.hidden = true, .never_mapper = true});
    if (error == ES_OK)
        error = es_try_call(ES_AT(atom_of(args.values[2]), atom_of(args.values[1])), request,
                            strtol(args.values[4], NULL, 10), &answer);
    if (es_is_none(answer))
        snprintf(text, sizeof text, "%s", es_last_detail());
    else if (es_get_bin(answer, &bytes))
        snprintf(text, sizeof text, "%.*s", (int)bytes.size, (const char *)bytes.data);
    else
        es_print(text, sizeof text, answer);
    printf("%s%s\n", error == ES_OK ? "" : "failed: ", text);
    es_node_leave(1000);
}
