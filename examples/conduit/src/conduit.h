/* conduit.h - what the files of Conduit share.
 *
 * Each request runs in its own process, which exits with the response. The exit frees the request's rows, strings
 * and JSON values, so a route frees nothing, and must keep none of them in a static variable. */
#ifndef CONDUIT_H
#define CONDUIT_H

#include "api.h"

/* routes.c */
extern const es_behaviour web;

/* passwords.c */
extern const es_behaviour hasher_pool;
es_term password_hash(es_http *request, const char *password); /* a parameter for api_query() */
bool password_matches(es_http *request, const char *password, const char *hash);

/* tokens.c */
es_err tokens_setup(void);
const char *token_create(es_term user); /* from a row of the table users */

/* Return the row or the id of the user who sends the request, or respond with 401. */
es_term auth_user(es_http *request);
int64_t auth_require(es_http *request);

/* As auth_require(), but returns ANONYMOUS for a request without a token. */
int64_t auth_optional(es_http *request);
enum { ANONYMOUS = 0 };

/* users.c */
void user_register(es_http *request);
void user_login(es_http *request);
void user_get(es_http *request);
void user_update(es_http *request);

/* profiles.c */
json_t *profile_to_json(es_term row); /* from the columns username, bio, image and following */
void profile_get(es_http *request);
void profile_follow(es_http *request);
void profile_unfollow(es_http *request);

/* articles.c */
es_term article_find(es_http *request, int64_t viewer); /* the row for the path's {slug} */
void articles_list(es_http *request);
void articles_feed(es_http *request);
void article_get(es_http *request);
void article_create(es_http *request);
void article_update(es_http *request);
void article_delete(es_http *request);
void article_favorite(es_http *request);
void article_unfavorite(es_http *request);
void tags_list(es_http *request);

/* comments.c */
void comments_list(es_http *request);
void comment_create(es_http *request);
void comment_delete(es_http *request);

#endif
