/* routes.c - the HTTP server: its middleware, and the table of routes. */
#include "conduit.h"

/* Pages of any origin may call the API. That is safe because a token is never sent implicitly, as a cookie is. */
static void cors_allow(es_http *request)
{
    es_http_add_header(request, "Access-Control-Allow-Origin", "*");
    if (strcmp(es_http_method(request), "OPTIONS") != 0)
        return;
    es_http_add_header(request, "Access-Control-Allow-Methods", "GET, POST, PUT, DELETE");
    es_http_add_header(request, "Access-Control-Allow-Headers", "Authorization, Content-Type");
    es_http_respond(request, 204, NULL, "");
}

/* For a load balancer. The query responds with 504 if the database is unavailable. */
static void health_get(es_http *request)
{
    es_http_configure(request, .is_probe = true);
    if (api_query(request, "SELECT 1"))
        es_http_respond(request, 204, NULL, "");
}

/* The first route that matches runs, so /feed precedes /{slug}. */
static const es_http_route routes[] = {
    {"GET /health", health_get},
    {"POST /api/users", user_register},
    {"POST /api/users/login", user_login},
    {"GET /api/user", user_get},
    {"PUT /api/user", user_update},
    {"GET /api/profiles/{username}", profile_get},
    {"POST /api/profiles/{username}/follow", profile_follow},
    {"DELETE /api/profiles/{username}/follow", profile_unfollow},
    {"GET /api/articles", articles_list},
    {"POST /api/articles", article_create},
    {"GET /api/articles/feed", articles_feed},
    {"GET /api/articles/{slug}", article_get},
    {"PUT /api/articles/{slug}", article_update},
    {"DELETE /api/articles/{slug}", article_delete},
    {"POST /api/articles/{slug}/favorite", article_favorite},
    {"DELETE /api/articles/{slug}/favorite", article_unfavorite},
    {"GET /api/articles/{slug}/comments", comments_list},
    {"POST /api/articles/{slug}/comments", comment_create},
    {"DELETE /api/articles/{slug}/comments/{id}", comment_delete},
    {"GET /api/tags", tags_list},
    {NULL, NULL},
};

ES_HTTP(web, .listener = {.address = "127.0.0.1:8080", .setting = "listen"}, .routes = routes,
        .before = cors_allow, .probe = api_probe, .has_json_errors = true);
