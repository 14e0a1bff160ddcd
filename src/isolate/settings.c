/* settings.c - lets an isolated child read the node's settings. Each read is a request to the child's proxy. So the child
 * sees the current value, and a confined one never has a value that its isolation does not name.
 *
 *     the reader --call--> the relay --{Report, setting, Relay, Request}--> the proxy --> the application controller
 *
 * Request is {Name, Key, Rule, IsOnce}, and Rule is {Type, Min, Max} or `none`. The reply is {ok, Value, Variable} or
 * {error, Code, Detail}. The relay is needed because the child's own pid stands for the proxy in the node. */
#include "isolate/isolate.h"

#include <engset/call.h>
#include <engset/memory.h>
#include <engset/receive.h>
#include <engset/send.h>
#include <stdio.h>
#include <string.h>
#include "behaviour/gen.h"
#include "behaviour/retry.h"
#include "proc/node/hooks.h"
#include "proc/process/process.h"
#include "supervise/application.h"

ES_ATOMS(setting);

enum { NAME_BYTES = 256 }; /* an atom has at most 255 */

/* ---- in the child ---- */

static es_pid relay;

static void relay_forward(es_ref report, es_term from, es_term request)
{
    es_term reply;
    ESI_RETRY(es_send(report, ES_TUPLE(report, setting, es_self(), request)));
    es_receive
        es_case(ES_TUPLE(setting, &reply))
            ESI_RETRY(es_reply_to(from, reply));
}

static void relay_main(es_term args)
{
    es_ref report = {0};
    es_get_ref(args, &report);
    for (es_term from, request;;)
        es_receive
            es_case(ES_TUPLE(es_am_gen_call, &from, &request))
                relay_forward(report, from, request);
}

static es_err settings_ask(const char *name, es_atom key, const struct esi_setting_rule *rule,
                           struct esi_setting *out)
{
    const struct esi_gen *gen = esi_gen_self();
    const bool is_once = gen && gen->at == ESI_AT_INIT; /* the first .configure is part of that */
    const es_literal expected = rule ? ES_TUPLE((int)rule->type, rule->min, rule->max) : ES_T(es_am_none);
    es_term reply = es_none();
    es_bin detail;
    int code;
    *out = (struct esi_setting){es_none(), es_none(), es_none()};
    es_err error =
        es_try_call(relay, ES_TUPLE(name, es_atom_text(key), expected, is_once), ES_INFINITY, &reply);
    if (error == ES_OK && es_match(reply, ES_TUPLE(es_am_ok, &out->value, &out->variable))) {
        out->owner = reply;
        return ES_OK;
    }
    if (error == ES_OK && es_match(reply, ES_TUPLE(es_am_error, &code, &detail)))
        error = es_fail((es_err)code, "%.*s", (int)detail.size, (const char *)detail.data);
    es_drop(reply);
    return error;
}

bool esi_isolated_settings_open(es_ref report)
{
    relay = es_spawn(relay_main, ES_T(report));
    esi_setting_read_in_node = settings_ask;
    return !es_pid_is_none(relay);
}

/* ---- in the node ---- */

/* Is NAME.KEY a word of the list? */
static bool list_has(es_bin list, const char *name, const char *key)
{
    char wanted[2 * NAME_BYTES];
    const size_t length = (size_t)snprintf(wanted, sizeof wanted, "%s.%s", name, key);
    const char *all = (const char *)list.data;
    for (size_t start = 0, end = 0; end <= list.size; end++) {
        if (end < list.size && all[end] != ' ')
            continue;
        if (end - start == length && memcmp(all + start, wanted, length) == 0)
            return true;
        start = end + 1;
    }
    return false;
}

static bool name_copy(es_term text, char out[static NAME_BYTES])
{
    es_bin bytes;
    if (!es_get_bin(text, &bytes) || bytes.size >= NAME_BYTES)
        return false;
    memcpy(out, bytes.data, bytes.size);
    out[bytes.size] = '\0';
    return true;
}

/* The child may be hostile, so nothing is made of its request before the list has allowed it. The value is checked here,
 * since only the node knows whether an error may show it. */
static es_err settings_read(const struct esi_isolated_reader *reader, es_term request,
                            struct esi_setting *out)
{
    char name[NAME_BYTES], key[NAME_BYTES];
    struct esi_setting_rule rule = {.type = ESI_SETTING_ANY};
    es_atom atom;
    unsigned type;
    if (!name_copy(es_tuple_get(request, 0), name) || !name_copy(es_tuple_get(request, 1), key))
        return es_fail(ES_EINVAL, "the name of a setting is too long");
    if (reader->is_confined && !list_has(reader->allowed, name, key))
        return es_fail(ES_EAUTH, "a confined child may not read %s.%s: add it to .isolation.settings", name,
                       key);
    es_err error = es_atom_make(key, strlen(key), &atom);
    if (error != ES_OK)
        return error;
    const bool has_rule = es_match(es_tuple_get(request, 2), ES_TUPLE(&type, &rule.min, &rule.max)) &&
                          type <= ESI_SETTING_OF_LIBRARY;
    if (has_rule)
        rule.type = type;
    if (has_rule && esi_code_hooks.has_versions)
        esi_setting_hooks.read_isolated(name, atom, rule, reader->version, reader->behaviour,
                                        es_is(es_tuple_get(request, 3), es_am_true));
    error = esi_application_read(name, key, NULL, out);
    return error == ES_OK ? esi_setting_check(name, key, out, rule) : error;
}

void esi_isolated_settings_reply(const struct esi_isolated_reader *reader, es_pid to, es_term request)
{
    struct esi_setting found = {es_none(), es_none(), es_none()};
    const es_err error = settings_read(reader, request, &found);
    const char *detail = es_last_error() == error ? es_last_detail() : es_strerror(error);
    const es_literal reply = error == ES_OK ? ES_TUPLE(es_am_ok, found.value, found.variable)
                                            : ES_TUPLE(es_am_error, (int)error, detail);
    if (es_send(to, ES_TUPLE(setting, reply)) == ES_ENOMEM)
        es_exit(es_am_system_limit);
    es_drop(found.owner);
}
