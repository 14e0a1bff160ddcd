/* articles.c - articles, their tags and their favorites. Anybody may read an article; only its author may change it. */
#include <ctype.h>
#include "conduit.h"

enum {
    TITLE_MAX = 200,
    DESCRIPTION_MAX = 1000,
    BODY_MAX = 100000,
    TAG_MAX = 40,
    TAGS_MAX = 10,
    PAGE_MAX = 100
};

/* The articles as the user $1 sees them. */
#define ARTICLES_SELECT                                                                               \
    "SELECT *, EXISTS (SELECT 1 FROM favorites WHERE user_id = $1 AND article_id = id) AS favorited," \
    " EXISTS (SELECT 1 FROM follows WHERE follower_id = $1 AND followed_id = author_id) AS following" \
    " FROM article_details"

/* $2: only the feed of the user $1. $3 is an author, $4 a tag and $5 a user with favorites; '' matches all. */
#define ARTICLES_WHERE                                                                                      \
    " WHERE (NOT $2 OR author_id IN (SELECT followed_id FROM follows WHERE follower_id = $1))"              \
    " AND ($3 = '' OR username = $3)"                                                                       \
    " AND ($4 = '' OR id IN (SELECT article_id FROM tags WHERE name = $4))"                                 \
    " AND ($5 = '' OR id IN (SELECT article_id FROM favorites JOIN users ON id = user_id WHERE username = " \
    "$5))"

/* ---- reading ---- */

/* A list shows its articles without their bodies. */
static json_t *summary_to_json(es_term row)
{
    json_t *article = json_object();
    json_object_set_new(article, "slug", api_text_column(row, "slug"));
    json_object_set_new(article, "title", api_text_column(row, "title"));
    json_object_set_new(article, "description", api_text_column(row, "description"));
    json_object_set_new(article, "tagList", json_loads(es_sql_string(row, "tags"), 0, NULL));
    json_object_set_new(article, "createdAt", api_time_column(row, "created_at"));
    json_object_set_new(article, "updatedAt", api_time_column(row, "updated_at"));
    json_object_set_new(article, "favorited", json_boolean(es_sql_int(row, "favorited", 0)));
    json_object_set_new(article, "favoritesCount", json_integer(es_sql_int(row, "favorites_count", 0)));
    json_object_set_new(article, "author", profile_to_json(row));
    return article;
}

/* The newest come first. articlesCount counts the matches on all pages. */
static ES_NORETURN void articles_reply(es_http *request, int64_t viewer, bool is_feed)
{
    const char *author = es_http_query(request, "author") ?: "";
    const char *tag = es_http_query(request, "tag") ?: "";
    const char *favorited = es_http_query(request, "favorited") ?: "";
    const int64_t limit = api_integer(request, "limit", es_http_query(request, "limit") ?: "20", PAGE_MAX);
    const int64_t offset = api_integer(request, "offset", es_http_query(request, "offset") ?: "0", INT32_MAX);

    const char *page_sql = ARTICLES_SELECT ARTICLES_WHERE " ORDER BY id DESC LIMIT $6 OFFSET $7";
    const char *count_sql = "SELECT count(*) AS total FROM article_details" ARTICLES_WHERE;
    const es_term page = api_query(request, page_sql, viewer, is_feed, author, tag, favorited, limit, offset);
    const es_term counts = api_query(request, count_sql, viewer, is_feed, author, tag, favorited);
    const int64_t total = es_sql_int(api_row(request, counts, "count"), "total", 0);

    json_t *body = json_object();
    json_object_set_new(body, "articles", api_array(page, summary_to_json));
    json_object_set_new(body, "articlesCount", json_integer(total));
    api_reply(request, 200, body);
}

void articles_list(es_http *request)
{
    articles_reply(request, auth_optional(request), false);
}

void articles_feed(es_http *request)
{
    articles_reply(request, auth_require(request), true);
}

es_term article_find(es_http *request, int64_t viewer)
{
    const char *slug = es_http_param(request, "slug");
    const es_term rows = api_query(request, ARTICLES_SELECT " WHERE slug = $2", viewer, slug);
    return api_row(request, rows, "article");
}

static ES_NORETURN void article_reply(es_http *request, int status, int64_t viewer, int64_t id)
{
    const es_term rows = api_query(request, ARTICLES_SELECT " WHERE id = $2", viewer, id);
    const es_term row = api_row(request, rows, "article");
    json_t *article = summary_to_json(row);
    json_object_set_new(article, "body", api_text_column(row, "body"));
    api_reply(request, status, json_pack("{s:o}", "article", article));
}

void article_get(es_http *request)
{
    const int64_t viewer = auth_optional(request);
    const int64_t id = es_sql_int(article_find(request, viewer), "id", 0);
    article_reply(request, 200, viewer, id);
}

/* ---- writing ---- */

/* "Hello, world!" becomes "hello-world-" and a random number, so that two articles can have the same title. */
static const char *slug_create(const char *title)
{
    char words[TITLE_MAX + 2] = "";
    size_t length = 0;
    for (const unsigned char *at = (const unsigned char *)title; *at; at++) {
        if (!isalnum(*at))
            continue;
        words[length++] = (char)tolower(*at);
        if (!isalnum(at[1]))
            words[length++] = '-';
    }
    const unsigned long long number = es_random() >> 16;
    return json_string_value(json_sprintf("%s%012llx", words, number));
}

static void tags_insert(es_http *request, int64_t article, const json_t *tags)
{
    if (json_array_size(tags) > TAGS_MAX)
        api_reject(request, 422, "article.tagList has more than %d tags", TAGS_MAX);
    for (size_t i = 0; i < json_array_size(tags); i++) {
        const char *name = json_string_value(json_array_get(tags, i));
        if (!name || !*name || strlen(name) > TAG_MAX)
            api_reject(request, 422, "each tag must be a string of 1 to %d bytes", TAG_MAX);
        const char *sql = "INSERT INTO tags (article_id, name) VALUES ($1, $2) ON CONFLICT DO NOTHING";
        api_query(request, sql, article, name);
    }
}

/* If a tag is rejected, api_after() rolls the article back. */
void article_create(es_http *request)
{
    const int64_t user = auth_require(request);
    const char *title = api_string(request, "article.title", 1, TITLE_MAX);
    const char *description = api_string(request, "article.description", 1, DESCRIPTION_MAX);
    const char *body = api_string(request, "article.body", 1, BODY_MAX);
    const json_t *tags = api_optional(request, "article.tagList", JSON_ARRAY);

    const char *sql =
        "INSERT INTO articles (author_id, slug, title, description, body, created_at, updated_at)"
        " VALUES ($1, $2, $3, $4, $5, $6, $6) RETURNING id";
    api_query(request, "BEGIN");
    const es_term rows =
        api_query(request, sql, user, slug_create(title), title, description, body, api_now());
    const int64_t id = es_sql_int(api_row(request, rows, "article"), "id", 0);
    tags_insert(request, id, tags);
    api_query(request, "COMMIT");
    article_reply(request, 201, user, id);
}

/* As article_find(), but responds with 403 unless `user` is the author. */
static es_term article_find_own(es_http *request, int64_t user)
{
    const es_term row = article_find(request, user);
    if (es_sql_int(row, "author_id", 0) != user)
        api_reject(request, 403, "only the author may change an article");
    return row;
}

/* A missing field keeps its value. A new title gives a new slug. */
void article_update(es_http *request)
{
    const int64_t user = auth_require(request);
    const es_term row = article_find_own(request, user);
    const char *title = api_optional_string(request, "article.title", 1, TITLE_MAX);
    const char *description = api_optional_string(request, "article.description", 1, DESCRIPTION_MAX);
    const char *body = api_optional_string(request, "article.body", 1, BODY_MAX);
    if (!title && !description && !body)
        api_reject(request, 422, "article has no field to change");

    const bool has_new_title = title && strcmp(title, es_sql_string(row, "title")) != 0;
    const char *slug = has_new_title ? slug_create(title) : NULL;
    const int64_t id = es_sql_int(row, "id", 0);
    const char *sql = "UPDATE articles SET slug = COALESCE($2, slug), title = COALESCE($3, title),"
                      " description = COALESCE($4, description), body = COALESCE($5, body), updated_at = $6"
                      " WHERE id = $1";
    api_query(request, sql, id, api_nullable(slug), api_nullable(title), api_nullable(description),
              api_nullable(body), api_now());
    article_reply(request, 200, user, id);
}

/* The database also deletes its tags, favorites and comments. */
void article_delete(es_http *request)
{
    const int64_t user = auth_require(request);
    const int64_t id = es_sql_int(article_find_own(request, user), "id", 0);
    api_query(request, "DELETE FROM articles WHERE id = $1", id);
    es_http_reply(request, 204, NULL, "");
}

/* ---- favorites and tags ---- */

void article_favorite(es_http *request)
{
    const int64_t user = auth_require(request);
    const int64_t id = es_sql_int(article_find(request, user), "id", 0);
    const char *sql = "INSERT INTO favorites (article_id, user_id) VALUES ($1, $2) ON CONFLICT DO NOTHING";
    api_query(request, sql, id, user);
    article_reply(request, 200, user, id);
}

void article_unfavorite(es_http *request)
{
    const int64_t user = auth_require(request);
    const int64_t id = es_sql_int(article_find(request, user), "id", 0);
    api_query(request, "DELETE FROM favorites WHERE article_id = $1 AND user_id = $2", id, user);
    article_reply(request, 200, user, id);
}

static json_t *tag_to_json(es_term row)
{
    return api_text_column(row, "name");
}

/* The most used tags come first. */
void tags_list(es_http *request)
{
    const char *sql = "SELECT name FROM tags GROUP BY name ORDER BY count(*) DESC, name LIMIT $1";
    const es_term rows = api_query(request, sql, PAGE_MAX);
    api_reply(request, 200, json_pack("{s:o}", "tags", api_array(rows, tag_to_json)));
}
