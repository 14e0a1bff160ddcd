/* features.c - what a callback may add to its commit: an alarm, a posted message, or the deletion of its row. */
#include <endian.h>
#include <engset/external.h>
#include <string.h>
#include "entity/server/entity.h"
#include "entity/server/migration.h"
#include "entity/server/stamp.h"

static es_err feature_fail_outside(const char *feature)
{
    return es_fail(ES_ENOPROC,
                   "%s is for the callbacks of an entity with a .stored_version, other than terminate",
                   feature);
}

es_err es_entity_set_alarm(int64_t wall_ms)
{
    static const char feature[] = "es_entity_set_alarm()";
    struct esi_stored *stored = esi_entity_stored(NULL);
    if (!stored)
        return feature_fail_outside(feature);
    if (wall_ms < 0)
        return es_fail(ES_EINVAL, "%s needs a time of es_wall_ms(), or 0", feature);
    if (wall_ms && stored->deletion != ESI_ROW_STAYS)
        return es_fail(ES_EINVAL, "%s follows es_entity_delete(), which deletes the alarm too", feature);
    const es_err error = wall_ms ? esi_migration_ensure(stored, feature) : ES_OK;
    if (error != ES_OK)
        return error;
    struct esi_extra *extra = esi_stored_extra(stored);
    if (wall_ms && esi_entity_lacks_info())
        esi_extra_set_wake_up(extra, wall_ms);
    else
        esi_extra_set_alarm(extra, wall_ms);
    return ES_OK;
}

es_err es_entity_delete(void)
{
    static const char feature[] = "es_entity_delete()";
    bool has_served;
    struct esi_stored *stored = esi_entity_stored(&has_served);
    if (!stored)
        return feature_fail_outside(feature);
    if (!has_served) /* each start would end so, and no request would ever be taken */
        return es_fail(ES_EINVAL, "%s cannot be a part of the entity's start: set an alarm that calls it",
                       feature);
    const es_err error = esi_migration_ensure(stored, feature);
    if (error != ES_OK)
        return error;
    esi_extra_set_alarm(esi_stored_extra(stored), 0);
    stored->deletion = ESI_ROW_TO_DELETE;
    return ES_OK;
}

static es_err receiver_check(es_term to)
{
    uint8_t key[ESI_KEY_BYTES_MAX];
    es_bin name;
    if (!es_match(to, ES_TUPLE(es_am_via, &name, ES_ANY)))
        return es_fail(ES_EINVAL, "es_entity_post() needs an ES_ENTITY() as its receiver");
    const struct esi_entities *service = esi_entities_find(name);
    const es_entities_spec *spec = service ? service->spec : NULL;
    if (!spec || !esi_entities_stored_version(spec))
        return es_fail(ES_EINVAL, "es_entity_post(): \"%.*s\" %s", (int)name.size, (const char *)name.data,
                       spec ? "has no .stored_version, and so cannot recognize a duplicate"
                            : "is not a service of entities on this node: start its ES_ENTITIES() first");
    return esi_entity_key_encode(es_tuple_get(to, 2), key) < 0 ? ES_EINVAL : ES_OK;
}

es_err esi_entity_post(es_term to, es_term message)
{
    static const char feature[] = "es_entity_post()";
    struct esi_stored *stored = esi_entity_stored(NULL);
    if (!stored)
        return feature_fail_outside(feature);
    es_err error = receiver_check(to);
    if (error == ES_OK)
        error = esi_migration_ensure(stored, feature);
    if (error != ES_OK)
        return error;
    const es_term encoded = es_term_to_binary(message, 0);
    es_bin bytes = {0};
    es_get_bin(encoded, &bytes);
    const uint64_t stamp = htobe64(esi_entity_stamp());
    uint8_t *stamped = es_alloc(bytes.size + ESI_STAMP_BYTES);
    memcpy(stamped, bytes.data, bytes.size);
    memcpy(stamped + bytes.size, &stamp, ESI_STAMP_BYTES);
    const es_term receiver = es_lend(ES_TUPLE(es_tuple_get(to, 1), es_tuple_get(to, 2)));
    struct esi_outbox_post post = {
        .receiver = receiver,
        .message = es_bytes(stamped, bytes.size + ESI_STAMP_BYTES),
        .run = stored->run,
        .count = ++stored->service->number_count, /* a run does not outlast the service's record */
    };
    if (!es_is_none(stored->sender))
        post.reserve = es_equal(receiver, stored->sender) ? ESI_POST_REPLY : ESI_POST_IN_DELIVERY;
    error = esi_outbox_add(esi_stored_extra(stored), post, es_wall_ms());
    es_free(stamped);
    es_drop(encoded);
    return error;
}
