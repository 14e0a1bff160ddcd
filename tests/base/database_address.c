/* tests/base/database_address.c - what a value of the setting `database` names, and which names get a warning. */
#include "case.h"
#include "base/database_address.h"

#include <string.h>

TEST(an_address_keeps_the_meaning_that_it_has_had_in_each_release)
{
    static const struct {
        const char *address;
        enum esi_database_kind kind;
    } rows[] = {
        {"postgresql://", ESI_DATABASE_POSTGRES},
        {"postgres://a:b@c/d?password=e", ESI_DATABASE_POSTGRES},
        {"shop.db", ESI_DATABASE_PATH},
        {"/var/a@b/${NAME}", ESI_DATABASE_PATH},
        {"127.0.0.1:5432", ESI_DATABASE_UNUSUAL_PATH},
        {"a@b:c", ESI_DATABASE_UNUSUAL_PATH},
        {"year=2026/shop.db", ESI_DATABASE_UNUSUAL_PATH},
        {"DBNAME=shop", ESI_DATABASE_UNUSUAL_PATH},
        {"", ESI_DATABASE_INVALID},
        {":memory:", ESI_DATABASE_INVALID},
        {"file:shop.db", ESI_DATABASE_INVALID},
        {"POSTGRES://a/b", ESI_DATABASE_INVALID},
        {"user:sesame@host", ESI_DATABASE_INVALID},
        {"Host=a", ESI_DATABASE_INVALID},
        {"user=a PASSWORD=b", ESI_DATABASE_INVALID},
        {"dbname=shop", ESI_DATABASE_INVALID},
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        const enum esi_database_kind kind = esi_database_kind_of(rows[i].address);
        if (kind != rows[i].kind)
            fail_msg("\"%s\" has the kind %d, not %d", rows[i].address, kind, rows[i].kind);
    }
}

static void expect_mistake(const char *const *paths, const char *word)
{
    for (; *paths; paths++) {
        const char *mistake = esi_database_find_mistake(*paths) ?: "no mistake";
        if (!strstr(mistake, word))
            fail_msg("\"%s\": %s", *paths, mistake);
    }
}

TEST(a_path_that_looks_like_a_variable_or_a_server_is_a_mistake)
{
    expect_mistake((const char *[]){"${URL}", "$URL", "$(URL)", "/data/a$-${name}.db", "data/{{name}}", NULL},
                   "a variable");
    expect_mistake(
        (const char *[]){"127.0.0.1:5432", "db:5432/shop", "[::1]:5432", "10.0.0.1", "localhost/shop", NULL},
        "a server");
    expect_mistake((const char *[]){"shop.db", "2024", "1.2", "a$", "./db:5432", "10:00.db",
                                    "db:", "localhost.db", NULL},
                   "no mistake");
}
