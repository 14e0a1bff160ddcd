/* comments.c - the comments on an article. Anybody may read a comment; only its author may delete it. */
#include "conduit.h"

enum { BODY_MAX = 10000 };

/* The comments on the article $2, as the user $1 sees them. */
#define COMMENTS_SELECT                                                                          \
    "SELECT c.*, u.username, u.bio, u.image,"                                                    \
    " EXISTS (SELECT 1 FROM follows WHERE follower_id = $1 AND followed_id = u.id) AS following" \
    " FROM comments c JOIN users u ON u.id = c.author_id WHERE c.article_id = $2"

/* The API cannot edit a comment, so both times are the same. */
static json_t *comment_to_json(es_term row)
{
    json_t *comment = json_object();
    json_object_set_new(comment, "id", json_integer(es_sql_int(row, "id", 0)));
    json_object_set_new(comment, "body", api_text_column(row, "body"));
    json_object_set_new(comment, "createdAt", api_time_column(row, "created_at"));
    json_object_set_new(comment, "updatedAt", api_time_column(row, "created_at"));
    json_object_set_new(comment, "author", profile_to_json(row));
    return comment;
}

static ES_CHECKED bool comment_find(es_http *request, int64_t viewer, int64_t article, int64_t id,
                                    es_term *row)
{
    return api_fetch_row(request, row, "comment", COMMENTS_SELECT " AND c.id = $3", viewer, article, id);
}

void comments_list(es_http *request)
{
    int64_t viewer, article;
    if (!auth_optional(request, &viewer) || !article_find(request, &article))
        return;
    es_term rows;
    if (api_fetch(request, &rows, COMMENTS_SELECT " ORDER BY c.id", viewer, article))
        api_reply(request, 200, json_pack("{s:o}", "comments", api_array(rows, comment_to_json)));
}

void comment_create(es_http *request)
{
    int64_t user, article;
    if (!auth_require(request, &user) || !article_find(request, &article))
        return;
    const char *body;
    if (!api_string(request, "comment.body", 1, BODY_MAX, &body))
        return;
    const char *sql = "INSERT INTO comments (article_id, author_id, body, created_at)"
                      " VALUES ($1, $2, $3, $4) RETURNING id";
    es_term row;
    if (!api_fetch_row(request, &row, "comment", sql, article, user, body, api_now()))
        return;
    if (comment_find(request, user, article, es_sql_int(row, "id", 0), &row))
        api_reply(request, 200, json_pack("{s:o}", "comment", comment_to_json(row)));
}

void comment_delete(es_http *request)
{
    int64_t user, article, id;
    if (!auth_require(request, &user) || !article_find(request, &article))
        return;
    if (!api_integer(request, "the id", es_http_param(request, "id"), INT64_MAX, &id))
        return;
    es_term row;
    if (!comment_find(request, user, article, id, &row))
        return;
    if (es_sql_int(row, "author_id", 0) != user) {
        api_error(request, 403, "only the author may delete a comment");
        return;
    }
    if (api_query(request, "DELETE FROM comments WHERE id = $1", id))
        es_http_respond(request, 204, NULL, "");
}
