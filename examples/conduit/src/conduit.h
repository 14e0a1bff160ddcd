/* conduit.h - what the files of Conduit share.
 *
 * Each request runs in its own process. Its rows, its body and what it has from es_alloc() end with that process,
 * so a route must keep none of them in a static variable. Functions that return bool fail as those of api.h do. */
#ifndef CONDUIT_H
#define CONDUIT_H

#include "api.h"

/* routes.c */
extern const es_behaviour web;

/* passwords.c */
extern const es_behaviour hasher_pool;
ES_CHECKED bool password_hash(es_http *request, const char *password, es_term *out); /* for a statement */
ES_CHECKED bool password_verify(es_http *request, const char *password, const char *hash, bool *matches);

/* tokens.c */
es_err tokens_setup(void);
const char *token_create(es_term user); /* from a row of the table users */

/* Find the row or the id of the user who sends the request, or respond with 401. */
ES_CHECKED bool auth_user(es_http *request, es_term *out);
ES_CHECKED bool auth_require(es_http *request, int64_t *out);

/* As auth_require(), but writes ANONYMOUS for a request without a token. */
ES_CHECKED bool auth_optional(es_http *request, int64_t *out);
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
ES_CHECKED bool article_find(es_http *request, int64_t *id); /* of the path's {slug} */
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
