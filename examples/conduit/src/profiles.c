/* profiles.c - what users see of each other, and who follows whom. */
#include "conduit.h"

json_t *profile_to_json(es_term row)
{
    json_t *profile = json_object();
    json_object_set_new(profile, "username", api_text_column(row, "username"));
    json_object_set_new(profile, "bio", api_text_column(row, "bio"));
    json_object_set_new(profile, "image", api_text_column(row, "image"));
    json_object_set_new(profile, "following", json_boolean(es_sql_int(row, "following", 0)));
    return profile;
}

/* Returns the row for the path's {username}. */
static es_term profile_find(es_http *request, int64_t viewer)
{
    const char *sql =
        "SELECT id, username, bio, image,"
        " EXISTS (SELECT 1 FROM follows WHERE follower_id = $1 AND followed_id = id) AS following"
        " FROM users WHERE username = $2";
    const es_term rows = api_query(request, sql, viewer, es_http_param(request, "username"));
    return api_row(request, rows, "profile");
}

static ES_NORETURN void profile_reply(es_http *request, int64_t viewer)
{
    json_t *profile = profile_to_json(profile_find(request, viewer));
    api_reply(request, 200, json_pack("{s:o}", "profile", profile));
}

void profile_get(es_http *request)
{
    profile_reply(request, auth_optional(request));
}

void profile_follow(es_http *request)
{
    const int64_t user = auth_require(request);
    const int64_t followed = es_sql_int(profile_find(request, user), "id", 0);
    const char *sql = "INSERT INTO follows (follower_id, followed_id) VALUES ($1, $2) ON CONFLICT DO NOTHING";
    api_query(request, sql, user, followed);
    profile_reply(request, user);
}

void profile_unfollow(es_http *request)
{
    const int64_t user = auth_require(request);
    const int64_t followed = es_sql_int(profile_find(request, user), "id", 0);
    api_query(request, "DELETE FROM follows WHERE follower_id = $1 AND followed_id = $2", user, followed);
    profile_reply(request, user);
}
