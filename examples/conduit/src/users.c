/* users.c - registration, login, and the account of the current user. Emails are stored in lower case. */
#include "conduit.h"

enum {
    EMAIL_MAX = 254,
    USERNAME_MAX = 40,
    PASSWORD_MIN = 8,
    PASSWORD_MAX = 200,
    BIO_MAX = 2000,
    IMAGE_MAX = 2000
};

static ES_NORETURN void user_reply(es_http *request, int status, es_term row)
{
    json_t *user = json_object();
    json_object_set_new(user, "email", api_text_column(row, "email"));
    json_object_set_new(user, "username", api_text_column(row, "username"));
    json_object_set_new(user, "bio", api_text_column(row, "bio"));
    json_object_set_new(user, "image", api_text_column(row, "image"));
    json_object_set_new(user, "token", json_string(token_create(row)));
    api_reply(request, status, json_pack("{s:o}", "user", user));
}

/* These two checks give a helpful message. If two requests race, the UNIQUE constraints reject the second. */
static void email_check(es_http *request, const char *email, int64_t user)
{
    if (!strchr(email, '@'))
        api_reject(request, 422, "user.email is not an email address");
    const char *sql = "SELECT 1 FROM users WHERE email = lower($1) AND id <> $2";
    if (!es_is_nil(api_query(request, sql, email, user)))
        api_reject(request, 422, "user.email is already taken");
}

static void username_check(es_http *request, const char *username, int64_t user)
{
    const char *sql = "SELECT 1 FROM users WHERE username = $1 AND id <> $2";
    if (!es_is_nil(api_query(request, sql, username, user)))
        api_reject(request, 422, "user.username is already taken");
}

void user_register(es_http *request)
{
    const char *email = api_string(request, "user.email", 1, EMAIL_MAX);
    const char *username = api_string(request, "user.username", 1, USERNAME_MAX);
    const char *password = api_string(request, "user.password", PASSWORD_MIN, PASSWORD_MAX);
    email_check(request, email, ANONYMOUS);
    username_check(request, username, ANONYMOUS);

    const es_term hash = password_hash(request, password);
    const char *sql =
        "INSERT INTO users (email, username, password_hash) VALUES (lower($1), $2, $3) RETURNING *";
    const es_term rows = api_query(request, sql, email, username, hash);
    user_reply(request, 201, api_row(request, rows, "user"));
}

void user_login(es_http *request)
{
    const char *email = api_string(request, "user.email", 1, EMAIL_MAX);
    const char *password = api_string(request, "user.password", 1, PASSWORD_MAX);
    const es_term rows = api_query(request, "SELECT * FROM users WHERE email = lower($1)", email);
    es_term row;
    if (!es_match(rows, ES_LIST(&row)))
        api_reject(request, 401, "the email or the password is wrong");
    if (!password_matches(request, password, es_sql_string(row, "password_hash")))
        api_reject(request, 401, "the email or the password is wrong");
    user_reply(request, 200, row);
}

void user_get(es_http *request)
{
    user_reply(request, 200, auth_user(request));
}

/* A missing field keeps its value. The update matches no row if the password has changed since the token was
 * checked: otherwise a revoked token could be exchanged for a new one. */
void user_update(es_http *request)
{
    const es_term row = auth_user(request);
    const int64_t user = es_sql_int(row, "id", 0);
    const char *email = api_optional_string(request, "user.email", 1, EMAIL_MAX);
    const char *username = api_optional_string(request, "user.username", 1, USERNAME_MAX);
    const char *password = api_optional_string(request, "user.password", PASSWORD_MIN, PASSWORD_MAX);
    const char *bio = api_optional_string(request, "user.bio", 0, BIO_MAX);
    const char *image = api_optional_string(request, "user.image", 0, IMAGE_MAX);
    if (!email && !username && !password && !bio && !image)
        api_reject(request, 422, "user has no field to change");
    if (email)
        email_check(request, email, user);
    if (username)
        username_check(request, username, user);

    const char *old_hash = es_sql_string(row, "password_hash");
    const es_term hash = password ? password_hash(request, password) : es_keep(old_hash);
    const char *sql =
        "UPDATE users SET password_hash = $3, email = COALESCE(lower($4), email),"
        " username = COALESCE($5, username), bio = COALESCE($6, bio), image = COALESCE($7, image)"
        " WHERE id = $1 AND password_hash = $2 RETURNING *";
    const es_term rows = api_query(request, sql, user, old_hash, hash, api_nullable(email),
                                   api_nullable(username), api_nullable(bio), api_nullable(image));
    user_reply(request, 200, api_row(request, rows, "user"));
}
