/* config.c - reads and checks the specification and the settings of a service. */
#include "cluster/service/config.h"

#include <engset/application.h>
#include <engset/build.h>
#include <engset/link.h>
#include <stdio.h>
#include <string.h>
#include "behaviour/why.h"
#include "cluster/conn/handshake.h"
#include "cluster/service/lease.h"
#include "supervise/application.h"

ES_ATOMS(nodes, lease_ms, number_folder);

enum { LEASE_MIN_MS = 100, LEASE_DEFAULT_MS = 5000 };

#define PROCESS_NAME "service/%.200s"

es_atom esi_service_atom(const char *text)
{
    es_atom atom = es_am_undefined;
    if (text && es_atom_make(text, strlen(text), &atom) != ES_OK)
        es_exit(es_am_system_limit);
    return atom;
}

es_pid esi_service_process(const char *name)
{
    char text[ESI_SERVICE_NAME_BYTES];
    es_atom atom;
    snprintf(text, sizeof text, PROCESS_NAME, name);
    return es_atom_find(text, strlen(text), &atom) == ES_OK ? es_whereis(atom) : ES_NO_PID;
}

int esi_service_node_index(const struct esi_service_config *config, es_atom node)
{
    for (size_t i = 0; i < es_tuple_size(config->nodes); i++)
        if (es_is(es_tuple_get(config->nodes, i), node))
            return (int)i;
    return ESI_LEASE_NO_NODE;
}

es_err esi_service_spec_check(const es_service_spec *spec)
{
    es_term args = es_none();
    if (!spec->behaviour == !spec->application)
        return es_fail(ES_EINVAL, "it needs either ES_START() or .application");
    if (spec->application && (spec->name || spec->args))
        return es_fail(ES_EINVAL, ".name and .args are for ES_START(), not for .application");
    if (spec->application && !esi_application_find(spec->application))
        return es_fail(ES_EINVAL, ".application: the program has no application %s", spec->application);
    if (spec->shutdown_ms < 0 || spec->shutdown_ms > ESI_SERVICE_LEASE_MAX_MS || spec->hand_over_ms < 0 ||
        spec->hand_over_ms > ESI_SERVICE_LEASE_MAX_MS)
        return es_fail(ES_EINVAL, ".shutdown_ms and .hand_over_ms must be from 0 to %d",
                       ESI_SERVICE_LEASE_MAX_MS);
    if (spec->start_timeout_ms < ES_INFINITY || spec->start_timeout_ms > INT32_MAX ||
        spec->heartbeat_ms < ES_INFINITY || spec->heartbeat_ms > INT32_MAX)
        return es_fail(ES_EINVAL, ".start_timeout_ms and .heartbeat_ms must be from 0 to %d", INT32_MAX);
    if (spec->heartbeat_ms > 0 && spec->application && !spec->published)
        return es_fail(ES_EINVAL, ".heartbeat_ms with .application needs .published, the process to check");
    const es_err error = spec->args ? es_parse_term(spec->args, &args) : ES_OK;
    es_drop(args);
    return error == ES_OK || error == ES_ENOMEM ? error
                                                : es_fail(error, ".args is not a term: %s", spec->args);
}

/* Returns es_none() if it is not set. A failure must not pass for that: the service would run without votes. */
static es_term config_setting(const es_service_spec *spec, es_atom key)
{
    es_term value = es_none();
    const es_err error = esi_setting_find("services do", spec->settings, es_atom_text(key), &value);
    if (error != ES_OK && error != ES_ENOTFOUND)
        es_exit(es_am_system_limit);
    return value;
}

static enum esi_service_mode mode_of_word(es_bin word)
{
    static const char *const words[] = {
        [ESI_MODE_ELASTIC] = "elastic", [ESI_MODE_ELASTIC_CLIENT] = "elastic_client"};
    for (enum esi_service_mode mode = ESI_MODE_ELASTIC; mode <= ESI_MODE_ELASTIC_CLIENT; mode++)
        if (word.size == strlen(words[mode]) && memcmp(word.data, words[mode], word.size) == 0)
            return mode;
    return ESI_MODE_LIST;
}

enum esi_service_mode esi_service_mode_of(const char *const *list)
{
    if (!list || !list[0] || list[1])
        return ESI_MODE_LIST;
    return mode_of_word(es_bytes(list[0], strlen(list[0])));
}

/* The word may be an atom or a string. */
static enum esi_service_mode mode_of_setting(es_term setting)
{
    es_atom atom;
    if (es_get_atom(setting, &atom))
        return mode_of_word(es_bytes(es_atom_text(atom), es_atom_length(atom)));
    char *text = esi_setting_new_text(setting);
    const enum esi_service_mode mode = text ? mode_of_word(es_bytes(text, strlen(text))) : ESI_MODE_LIST;
    es_free(text);
    return mode;
}

/* A word in quotes is a list too, of its characters. */
static bool setting_is_list(es_term setting)
{
    es_term first, rest;
    int64_t character;
    if (es_get_cons(setting, &first, &rest) && es_get_int64(first, &character))
        return false;
    return es_list_length(setting) >= 0;
}

static es_err config_read_nodes(const es_service_spec *spec, struct esi_service_config *config)
{
    const es_term setting = config_setting(spec, nodes);
    config->mode = es_is_none(setting) ? esi_service_mode_of(spec->nodes) : mode_of_setting(setting);
    if (config->mode != ESI_MODE_LIST) {
        es_drop(setting);
        config->nodes = es_keep(ES_TUPLE());
        return ES_OK;
    }
    if (!es_is_none(setting) && !setting_is_list(setting))
        return esi_fail_why(ES_EINVAL, setting,
                            "nodes must be a list such as ['a@host1', 'b@host2'], elastic or elastic_client");
    config->lacks_nodes = spec->settings && !spec->nodes && es_is_none(setting);
    es_builder *b = es_builder_new();
    es_build_tuple(b);
    for (es_term rest = setting, node; es_get_cons(rest, &node, &rest);)
        es_build(b, node);
    for (const char *const *node = spec->nodes; es_is_none(setting) && node && *node; node++)
        es_build(b, esi_service_atom(*node));
    es_build_end(b);
    config->nodes = es_builder_finish(b);
    es_drop(setting);
    if (es_tuple_size(config->nodes) > ESI_LEASE_NODES_MAX)
        return es_fail(ES_EINVAL, "it may have at most %d nodes: for more, set nodes = elastic",
                       ESI_LEASE_NODES_MAX);
    for (size_t i = 0; i < es_tuple_size(config->nodes); i++) {
        const es_term entry = es_tuple_get(config->nodes, i);
        es_atom node;
        if (!es_get_atom(entry, &node) || !esi_node_name_is_valid(es_atom_text(node), es_atom_length(node)))
            return esi_fail_why(ES_EINVAL, entry, "a node must be an atom of the form 'name@host'");
        if (esi_service_node_index(config, node) != (int)i)
            return es_fail(ES_EINVAL, "the node %s is listed twice", es_atom_text(node));
    }
    return ES_OK;
}

static es_err config_read_lease(const es_service_spec *spec, struct esi_service_config *config)
{
    const es_term setting = config_setting(spec, lease_ms);
    config->lease_ms = spec->lease_ms ? spec->lease_ms : LEASE_DEFAULT_MS;
    const bool is_integer = es_is_none(setting) || es_get_int64(setting, &config->lease_ms);
    es_drop(setting);
    if (!is_integer || config->lease_ms < LEASE_MIN_MS || config->lease_ms > ESI_SERVICE_LEASE_MAX_MS)
        return es_fail(ES_EINVAL, "lease_ms must be an integer from %d to %d", LEASE_MIN_MS,
                       ESI_SERVICE_LEASE_MAX_MS);
    return ES_OK;
}

static es_err config_read_folder(const es_service_spec *spec, struct esi_service_config *config)
{
    es_term setting = config_setting(spec, number_folder);
    es_bin folder;
    if (es_is_none(setting) && !spec->number_folder)
        return ES_OK;
    if (es_is_none(setting))
        setting = es_keep(spec->number_folder);
    if (!es_get_bin(setting, &folder) || !folder.size || memchr(folder.data, 0, folder.size))
        return esi_fail_why(ES_EINVAL, setting, "number_folder must be a path such as <<\"/var/lib/shop\">>");
    const size_t size = folder.size + es_atom_length(config->name) + sizeof "/.number";
    config->number_file = es_alloc(size);
    snprintf(config->number_file, size, "%.*s/%s.number", (int)folder.size, (const char *)folder.data,
             es_atom_text(config->name));
    es_drop(setting);
    return ES_OK;
}

es_err esi_service_read_database(const char *settings, const char *fallback, char **out)
{
    *out = NULL;
    const es_err error = esi_setting_find_database("services do", settings, "database", out);
    if (error != ES_ENOTFOUND)
        return error == ES_OK || error == ES_EINVAL ? error : ES_ENOMEM;
    if (fallback) {
        const size_t size = strlen(fallback) + 1;
        *out = memcpy(es_alloc(size), fallback, size);
    }
    return ES_OK;
}

es_err esi_service_config_read(const char *name, const es_service_spec *spec, struct esi_service_config *out)
{
    char text[ESI_SERVICE_NAME_BYTES];
    *out = (struct esi_service_config){.name = esi_service_atom(name)};
    snprintf(text, sizeof text, PROCESS_NAME, name);
    out->process = esi_service_atom(text);
    snprintf(text, sizeof text, PROCESS_NAME "/guard", name);
    out->guard = esi_service_atom(text);
    es_err error = spec->settings ? es_application_load(spec->settings) : ES_OK;
    if (error == ES_OK || error == ES_EEXIST)
        error = esi_service_spec_check(spec);
    if (error == ES_OK)
        error = config_read_nodes(spec, out);
    if (error == ES_OK)
        error = config_read_lease(spec, out);
    return error == ES_OK ? config_read_folder(spec, out) : error;
}
