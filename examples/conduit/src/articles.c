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
static void articles_reply(es_http *request, int64_t viewer, bool is_feed)
{
    const char *author = es_http_query(request, "author") ?: "";
    const char *tag = es_http_query(request, "tag") ?: "";
    const char *favorited = es_http_query(request, "favorited") ?: "";
    int64_t limit, offset;
    if (!api_integer(request, "limit", es_http_query(request, "limit") ?: "20", PAGE_MAX, &limit) ||
        !api_integer(request, "offset", es_http_query(request, "offset") ?: "0", INT32_MAX, &offset))
        return;

    const char *page_sql = ARTICLES_SELECT ARTICLES_WHERE " ORDER BY id DESC LIMIT $6 OFFSET $7";
    const char *count_sql = "SELECT count(*) AS total FROM article_details" ARTICLES_WHERE;
    es_term page, count;
    if (!api_fetch(request, &page, page_sql, viewer, is_feed, author, tag, favorited, limit, offset) ||
        !api_fetch_row(request, &count, "count", count_sql, viewer, is_feed, author, tag, favorited))
        return;

    json_t *body = json_object();
    json_object_set_new(body, "articles", api_array(page, summary_to_json));
    json_object_set_new(body, "articlesCount", json_integer(es_sql_int(count, "total", 0)));
    api_reply(request, 200, body);
}

void articles_list(es_http *request)
{
    int64_t viewer;
    if (auth_optional(request, &viewer))
        articles_reply(request, viewer, false);
}

void articles_feed(es_http *request)
{
    int64_t user;
    if (auth_require(request, &user))
        articles_reply(request, user, true);
}

/* Finds the row for the path's {slug}. */
static ES_CHECKED bool article_find_row(es_http *request, es_term *row)
{
    const char *sql = "SELECT id, author_id, title FROM articles WHERE slug = $1";
    return api_fetch_row(request, row, "article", sql, es_http_param(request, "slug"));
}

bool article_find(es_http *request, int64_t *id)
{
    es_term row;
    if (!article_find_row(request, &row))
        return false;
    *id = es_sql_int(row, "id", 0);
    return true;
}

static void article_reply(es_http *request, int status, int64_t viewer, int64_t id)
{
    es_term row;
    if (!api_fetch_row(request, &row, "article", ARTICLES_SELECT " WHERE id = $2", viewer, id))
        return;
    json_t *article = summary_to_json(row);
    json_object_set_new(article, "body", api_text_column(row, "body"));
    api_reply(request, status, json_pack("{s:o}", "article", article));
}

void article_get(es_http *request)
{
    int64_t viewer, id;
    if (auth_optional(request, &viewer) && article_find(request, &id))
        article_reply(request, 200, viewer, id);
}

/* ---- writing ---- */

/* "Hello, world!" becomes "hello-world-" and a random number, so that two articles can have the same title. */
static const char *slug_create(const char *title)
{
    enum { NUMBER_BYTES = sizeof "-123456789abc" };
    char *slug = es_alloc(strlen(title) + NUMBER_BYTES);
    size_t length = 0;
    for (const unsigned char *at = (const unsigned char *)title; *at; at++) {
        if (!isalnum(*at))
            continue;
        slug[length++] = (char)tolower(*at);
        if (!isalnum(at[1]))
            slug[length++] = '-';
    }
    const unsigned long long number = es_random() >> 16;
    snprintf(slug + length, NUMBER_BYTES - 1, "%012llx", number);
    return slug;
}

static ES_CHECKED bool tags_insert(es_http *request, int64_t article, const json_t *tags)
{
    if (json_array_size(tags) > TAGS_MAX)
        return api_reject(request, 422, "article.tagList has more than %d tags", TAGS_MAX);
    for (size_t i = 0; i < json_array_size(tags); i++) {
        const char *name = json_string_value(json_array_get(tags, i));
        if (!name || !*name || strlen(name) > TAG_MAX)
            return api_reject(request, 422, "each tag must be a string of 1 to %d bytes", TAG_MAX);
        const char *sql = "INSERT INTO tags (article_id, name) VALUES ($1, $2) ON CONFLICT DO NOTHING";
        if (!api_query(request, sql, article, name))
            return false;
    }
    return true;
}

/* If a tag is rejected, the error response rolls the article back. */
void article_create(es_http *request)
{
    int64_t user;
    if (!auth_require(request, &user))
        return;
    const char *title, *description, *body;
    json_t *tags;
    if (!api_string(request, "article.title", 1, TITLE_MAX, &title) ||
        !api_string(request, "article.description", 1, DESCRIPTION_MAX, &description) ||
        !api_string(request, "article.body", 1, BODY_MAX, &body) ||
        !api_optional(request, "article.tagList", JSON_ARRAY, &tags))
        return;

    const char *sql =
        "INSERT INTO articles (author_id, slug, title, description, body, created_at, updated_at)"
        " VALUES ($1, $2, $3, $4, $5, $6, $6) RETURNING id";
    const char *slug = slug_create(title);
    es_term row;
    if (!api_query(request, "BEGIN"))
        return;
    if (!api_fetch_row(request, &row, "article", sql, user, slug, title, description, body, api_now()))
        return;
    const int64_t id = es_sql_int(row, "id", 0);
    if (tags_insert(request, id, tags) && api_query(request, "COMMIT"))
        article_reply(request, 201, user, id);
}

/* Finds the user and the row for the path's {slug}, and responds with 403 unless that user is the author. */
static ES_CHECKED bool article_find_own(es_http *request, int64_t *user, es_term *row)
{
    if (!auth_require(request, user) || !article_find_row(request, row))
        return false;
    if (es_sql_int(*row, "author_id", 0) != *user)
        return api_reject(request, 403, "only the author may change an article");
    return true;
}

/* A missing field keeps its value. A new title gives a new slug. */
void article_update(es_http *request)
{
    int64_t user;
    es_term row;
    if (!article_find_own(request, &user, &row))
        return;
    const char *title, *description, *body;
    if (!api_optional_string(request, "article.title", 1, TITLE_MAX, &title) ||
        !api_optional_string(request, "article.description", 1, DESCRIPTION_MAX, &description) ||
        !api_optional_string(request, "article.body", 1, BODY_MAX, &body))
        return;
    if (!title && !description && !body) {
        api_error(request, 422, "article has no field to change");
        return;
    }

    const bool has_new_title = title && strcmp(title, es_sql_string(row, "title")) != 0;
    const char *slug = has_new_title ? slug_create(title) : NULL;
    const int64_t id = es_sql_int(row, "id", 0);
    const char *sql = "UPDATE articles SET slug = COALESCE($2, slug), title = COALESCE($3, title),"
                      " description = COALESCE($4, description), body = COALESCE($5, body), updated_at = $6"
                      " WHERE id = $1";
    if (api_query(request, sql, id, api_nullable(slug), api_nullable(title), api_nullable(description),
                  api_nullable(body), api_now()))
        article_reply(request, 200, user, id);
}

/* The database also deletes its tags, favorites and comments. */
void article_delete(es_http *request)
{
    int64_t user;
    es_term row;
    if (!article_find_own(request, &user, &row))
        return;
    if (api_query(request, "DELETE FROM articles WHERE id = $1", es_sql_int(row, "id", 0)))
        es_http_respond(request, 204, NULL, "");
}

/* ---- favorites and tags ---- */

/* Runs `sql` with the ids of the path's article and of the user. */
static void favorite_change(es_http *request, const char *sql)
{
    int64_t user, id;
    if (!auth_require(request, &user) || !article_find(request, &id))
        return;
    if (api_query(request, sql, id, user))
        article_reply(request, 200, user, id);
}

void article_favorite(es_http *request)
{
    favorite_change(request,
                    "INSERT INTO favorites (article_id, user_id) VALUES ($1, $2) ON CONFLICT DO NOTHING");
}

void article_unfavorite(es_http *request)
{
    favorite_change(request, "DELETE FROM favorites WHERE article_id = $1 AND user_id = $2");
}

static json_t *tag_to_json(es_term row)
{
    return api_text_column(row, "name");
}

/* The most used tags come first. */
void tags_list(es_http *request)
{
    const char *sql = "SELECT name FROM tags GROUP BY name ORDER BY count(*) DESC, name LIMIT $1";
    es_term rows;
    if (api_fetch(request, &rows, sql, PAGE_MAX))
        api_reply(request, 200, json_pack("{s:o}", "tags", api_array(rows, tag_to_json)));
}
