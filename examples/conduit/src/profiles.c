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

/* Finds the row for the path's {username}. */
static ES_CHECKED bool profile_find(es_http *request, int64_t viewer, es_term *row)
{
    const char *sql =
        "SELECT id, username, bio, image,"
        " EXISTS (SELECT 1 FROM follows WHERE follower_id = $1 AND followed_id = id) AS following"
        " FROM users WHERE username = $2";
    return api_fetch_row(request, row, "profile", sql, viewer, es_http_param(request, "username"));
}

static void profile_reply(es_http *request, int64_t viewer)
{
    es_term row;
    if (profile_find(request, viewer, &row))
        api_reply(request, 200, json_pack("{s:o}", "profile", profile_to_json(row)));
}

void profile_get(es_http *request)
{
    int64_t viewer;
    if (auth_optional(request, &viewer))
        profile_reply(request, viewer);
}

/* Runs `sql` with the ids of the user and of the path's profile. */
static void following_change(es_http *request, const char *sql)
{
    int64_t user;
    es_term followed;
    if (!auth_require(request, &user) || !profile_find(request, user, &followed))
        return;
    if (api_query(request, sql, user, es_sql_int(followed, "id", 0)))
        profile_reply(request, user);
}

void profile_follow(es_http *request)
{
    following_change(request,
                     "INSERT INTO follows (follower_id, followed_id) VALUES ($1, $2) ON CONFLICT DO NOTHING");
}

void profile_unfollow(es_http *request)
{
    following_change(request, "DELETE FROM follows WHERE follower_id = $1 AND followed_id = $2");
}
