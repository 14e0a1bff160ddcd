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

static void user_reply(es_http *request, int status, es_term row)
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
static ES_CHECKED bool email_check(es_http *request, const char *email, int64_t user)
{
    if (!strchr(email, '@'))
        return api_reject(request, 422, "user.email is not an email address");
    es_term others;
    if (!api_fetch(request, &others, "SELECT 1 FROM users WHERE email = lower($1) AND id <> $2", email, user))
        return false;
    return es_is_nil(others) ? true : api_reject(request, 422, "user.email is already taken");
}

static ES_CHECKED bool username_check(es_http *request, const char *username, int64_t user)
{
    es_term others;
    if (!api_fetch(request, &others, "SELECT 1 FROM users WHERE username = $1 AND id <> $2", username, user))
        return false;
    return es_is_nil(others) ? true : api_reject(request, 422, "user.username is already taken");
}

void user_register(es_http *request)
{
    const char *email, *username, *password;
    if (!api_string(request, "user.email", 1, EMAIL_MAX, &email) ||
        !api_string(request, "user.username", 1, USERNAME_MAX, &username) ||
        !api_string(request, "user.password", PASSWORD_MIN, PASSWORD_MAX, &password))
        return;
    if (!email_check(request, email, ANONYMOUS) || !username_check(request, username, ANONYMOUS))
        return;
    es_term hash, row;
    if (!password_hash(request, password, &hash))
        return;
    const char *sql =
        "INSERT INTO users (email, username, password_hash) VALUES (lower($1), $2, $3) RETURNING *";
    if (api_fetch_row(request, &row, "user", sql, email, username, hash))
        user_reply(request, 201, row);
}

void user_login(es_http *request)
{
    const char *email, *password;
    if (!api_string(request, "user.email", 1, EMAIL_MAX, &email) ||
        !api_string(request, "user.password", 1, PASSWORD_MAX, &password))
        return;
    es_term rows, row;
    if (!api_fetch(request, &rows, "SELECT * FROM users WHERE email = lower($1)", email))
        return;
    bool matches = false;
    const bool exists = es_match(rows, ES_LIST(&row));
    if (exists && !password_verify(request, password, es_sql_string(row, "password_hash"), &matches))
        return;
    if (matches)
        user_reply(request, 200, row);
    else
        api_error(request, 401, "the email or the password is wrong");
}

void user_get(es_http *request)
{
    es_term row;
    if (auth_user(request, &row))
        user_reply(request, 200, row);
}

/* The fields of an update. A missing one is NULL. */
struct user_change {
    const char *email, *username, *password, *bio, *image;
};

static ES_CHECKED bool user_change_read(es_http *request, int64_t user, struct user_change *out)
{
    if (!api_optional_string(request, "user.email", 1, EMAIL_MAX, &out->email) ||
        !api_optional_string(request, "user.username", 1, USERNAME_MAX, &out->username) ||
        !api_optional_string(request, "user.password", PASSWORD_MIN, PASSWORD_MAX, &out->password) ||
        !api_optional_string(request, "user.bio", 0, BIO_MAX, &out->bio) ||
        !api_optional_string(request, "user.image", 0, IMAGE_MAX, &out->image))
        return false;
    if (!out->email && !out->username && !out->password && !out->bio && !out->image)
        return api_reject(request, 422, "user has no field to change");
    if (out->email && !email_check(request, out->email, user))
        return false;
    return !out->username || username_check(request, out->username, user);
}

/* A missing field keeps its value. The update matches no row if the password has changed since the token was
 * checked: otherwise a revoked token could be exchanged for a new one. */
void user_update(es_http *request)
{
    es_term row;
    if (!auth_user(request, &row))
        return;
    const int64_t user = es_sql_int(row, "id", 0);
    struct user_change change;
    if (!user_change_read(request, user, &change))
        return;
    const char *old_hash = es_sql_string(row, "password_hash");
    es_term hash = es_keep(old_hash);
    if (change.password && !password_hash(request, change.password, &hash))
        return;
    const char *sql =
        "UPDATE users SET password_hash = $3, email = COALESCE(lower($4), email),"
        " username = COALESCE($5, username), bio = COALESCE($6, bio), image = COALESCE($7, image)"
        " WHERE id = $1 AND password_hash = $2 RETURNING *";
    if (api_fetch_row(request, &row, "user", sql, user, old_hash, hash, api_nullable(change.email),
                      api_nullable(change.username), api_nullable(change.bio), api_nullable(change.image)))
        user_reply(request, 200, row);
}
