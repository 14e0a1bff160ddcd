/* dashboard/peers.c - checks that a name is a peer's, and keeps the routes to it. */
#include "cli/dashboard/peers.h"

#include <microhttpd.h>
#include <stdlib.h>
#include <string.h>

struct esi_peer_routes {
    struct esi_routes routes;
    char name[];
};

static bool field_is(const json_t *object, const char *key, const char *text)
{
    const char *value = json_string_value(json_object_get(object, key));
    return value && strcmp(value, text) == 0;
}

static bool peer_is_connected(struct esi_routes *watched, const char *name)
{
    struct esi_target_error error;
    json_t *arguments = json_object();
    json_t *reply = esi_cache_ask(&watched->pages, "nodes", arguments, &error);
    const json_t *nodes = json_object_get(reply, "nodes");
    bool is_connected = false;
    for (size_t i = 0; i < json_array_size(nodes); i++) {
        const json_t *node = json_array_get(nodes, i);
        if (field_is(node, "name", name) && field_is(node, "state", "connected"))
            is_connected = !json_is_true(json_object_get(node, "is_hidden"));
    }
    json_decref(reply);
    json_decref(arguments);
    return is_connected;
}

static bool node_has_name(struct esi_routes *node, const char *name)
{
    struct esi_target_error error;
    json_t *overview = esi_cache_ask(&node->pages, "overview", NULL, &error);
    const bool has_name = field_is(overview, "node", name);
    json_decref(overview);
    return has_name;
}

/* The caller holds the lock. */
static struct esi_routes *peers_find(const struct esi_peers *peers, const char *name)
{
    for (size_t i = 0; i < peers->count; i++)
        if (strcmp(peers->entries[i]->name, name) == 0)
            return &peers->entries[i]->routes;
    return NULL;
}

/* The caller holds the lock. Returns NULL at the limit, and if there is no memory. */
static struct esi_routes *peers_add(struct esi_peers *peers, const char *name)
{
    if (peers->count == ESI_PEERS_MAX)
        return NULL;
    const size_t name_size = strlen(name) + 1;
    struct esi_peer_routes *peer = malloc(sizeof *peer + name_size);
    if (!peer)
        return NULL;
    memcpy(peer->name, name, name_size);
    struct esi_target_options options = *peers->options;
    options.node = peer->name;
    esi_routes_init(&peer->routes, &options, NULL, false);
    peers->entries[peers->count++] = peer;
    return &peer->routes;
}

unsigned esi_peers_answer(struct esi_peers *peers, struct esi_routes *watched, const char *name,
                          struct esi_http_request *request)
{
    pthread_mutex_lock(&peers->lock);
    struct esi_routes *routes = peers_find(peers, name);
    pthread_mutex_unlock(&peers->lock);
    if (routes)
        return esi_routes_answer(routes, request);

    if (node_has_name(watched, name)) /* a peer links back to it */
        return esi_routes_answer(watched, request);
    if (!peer_is_connected(watched, name))
        return esi_http_refuse(request, MHD_HTTP_NOT_FOUND,
                               "The node is unreachable, or has no connected peer of this name.");
    pthread_mutex_lock(&peers->lock);
    routes = peers_find(peers, name); /* another thread may have added it */
    if (!routes)
        routes = peers_add(peers, name);
    pthread_mutex_unlock(&peers->lock);
    if (!routes)
        return esi_http_refuse(request, MHD_HTTP_SERVICE_UNAVAILABLE,
                               "The dashboard cannot keep more peers. Start `engset observe` for this one.");
    return esi_routes_answer(routes, request);
}

void esi_peers_fini(struct esi_peers *peers)
{
    for (size_t i = 0; i < peers->count; i++) {
        esi_routes_fini(&peers->entries[i]->routes);
        free(peers->entries[i]);
    }
    pthread_mutex_destroy(&peers->lock);
}
