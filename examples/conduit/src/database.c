/* database.c - the tables, for SQLite and PostgreSQL. To change them, add a migration with the next number. */
#include "conduit.h"

/* `id` is the type of a primary key that the database generates. It never reuses a value. */
#define TABLES(id)                                                        \
    "CREATE TABLE users ("                                                \
    "  id " id ","                                                        \
    "  email TEXT NOT NULL UNIQUE,"                                       \
    "  username TEXT NOT NULL UNIQUE,"                                    \
    "  password_hash TEXT NOT NULL,"                                      \
    "  bio TEXT,"                                                         \
    "  image TEXT);"                                                      \
    "CREATE TABLE follows ("                                              \
    "  follower_id BIGINT NOT NULL REFERENCES users,"                     \
    "  followed_id BIGINT NOT NULL REFERENCES users,"                     \
    "  PRIMARY KEY (follower_id, followed_id));"                          \
    "CREATE TABLE articles ("                                             \
    "  id " id ","                                                        \
    "  author_id BIGINT NOT NULL REFERENCES users,"                       \
    "  slug TEXT NOT NULL UNIQUE,"                                        \
    "  title TEXT NOT NULL,"                                              \
    "  description TEXT NOT NULL,"                                        \
    "  body TEXT NOT NULL,"                                               \
    "  created_at TIMESTAMPTZ NOT NULL,"                                  \
    "  updated_at TIMESTAMPTZ NOT NULL);"                                 \
    "CREATE TABLE tags ("                                                 \
    "  article_id BIGINT NOT NULL REFERENCES articles ON DELETE CASCADE," \
    "  name TEXT NOT NULL,"                                               \
    "  PRIMARY KEY (article_id, name));"                                  \
    "CREATE TABLE favorites ("                                            \
    "  article_id BIGINT NOT NULL REFERENCES articles ON DELETE CASCADE," \
    "  user_id BIGINT NOT NULL REFERENCES users,"                         \
    "  PRIMARY KEY (article_id, user_id));"                               \
    "CREATE TABLE comments ("                                             \
    "  id " id ","                                                        \
    "  article_id BIGINT NOT NULL REFERENCES articles ON DELETE CASCADE," \
    "  author_id BIGINT NOT NULL REFERENCES users,"                       \
    "  body TEXT NOT NULL,"                                               \
    "  created_at TIMESTAMPTZ NOT NULL);"                                 \
    "CREATE INDEX articles_by_author ON articles (author_id);"            \
    "CREATE INDEX tags_by_name ON tags (name);"                           \
    "CREATE INDEX favorites_by_user ON favorites (user_id);"              \
    "CREATE INDEX comments_by_article ON comments (article_id)"

/* Each article with its author, its number of favorites, and its tags. `to_array` collects those in a JSON array. */
#define ARTICLE_DETAILS(to_array)                                                                          \
    "CREATE VIEW article_details AS"                                                                       \
    " SELECT a.*, u.username, u.bio, u.image,"                                                             \
    "  (SELECT count(*) FROM favorites WHERE article_id = a.id) AS favorites_count,"                       \
    "  (SELECT " to_array " FROM (SELECT name FROM tags WHERE article_id = a.id ORDER BY name) t) AS tags" \
    " FROM articles a JOIN users u ON u.id = a.author_id"

ES_SQL(database, .setting = "database",
       ES_MIGRATIONS({1, .sqlite = TABLES("INTEGER PRIMARY KEY AUTOINCREMENT"),
                      .postgres = TABLES("BIGSERIAL PRIMARY KEY")},
                     {2, .sqlite = ARTICLE_DETAILS("json_group_array(name)"),
                      .postgres = ARTICLE_DETAILS("COALESCE(json_agg(name), '[]')")}));
