/* jansson.c - the audit of libjansson.so.4. Threads share an object, which they read and refer to. */
#include <jansson.h>
#include <stdlib.h>
#include "audit.h"

#define TEXT "{\"name\":\"audit\",\"list\":[1,2.5]}"

static json_t *shared;

void audit_start(void)
{
    shared = json_loads(TEXT, 0, NULL);
}

const char *audit_check(void)
{
    json_t *copy = json_loads(TEXT, 0, NULL);
    CHECK(json_equal(copy, shared));
    char *text = json_dumps(shared, JSON_COMPACT);
    CHECK(text && strcmp(text, TEXT) == 0);
    free(text);
    json_decref(copy);
    return NULL;
}

void audit_call(struct bad_call *call)
{
    BAD(json_loads(FIELD, 0, NULL));
    BAD(json_loadb(FIELD, 9, 0, NULL));
    BAD(json_loads("{", 0, FIELD));
    BAD(json_string(FIELD));
    BAD(json_stringn(FIELD, 9));
    BAD(json_sprintf("%s", (char *)FIELD));
    BAD(json_object_get(shared, FIELD));
    BAD(json_object_get(FIELD, "name"));
    BAD(json_object_set(json_object(), FIELD, shared));
    BAD(json_array_append_new(FIELD, json_incref(shared)));
    BAD(json_pack("{sOss}", "shared", shared, "name", FIELD));
    BAD(json_unpack(shared, "{ss}", "name", FIELD));
    BAD(json_unpack(shared, "{s[iF]}", "list", NIL, NIL));
    BAD(json_dumpb(shared, NIL, 99, 0));
    BAD(json_dumps(FIELD, 0));
    BAD(json_equal(shared, FIELD));
    BAD(json_deep_copy(FIELD));
}
