/* database_address.c - tells a URI of PostgreSQL from the path of an SQLite file, and both from mistakes. */
#include "base/database_address.h"

#include <stdbool.h>
#include <string.h>

#define DIGITS "0123456789"

static bool address_begins(const char *address, const char *prefix)
{
    return strncmp(address, prefix, strlen(prefix)) == 0;
}

/* A mistyped URI, or the keywords of libpq, must not become the name of a file, which would show the password.
 * For "" and ":memory:" SQLite would give each connection a database of its own. */
static bool address_is_path(const char *address)
{
    const char *colon = strchr(address, ':');
    if (!*address || colon == address || address_begins(address, "file:"))
        return false;
    if (colon && (strchr(colon, '@') || strstr(colon, ":/")))
        return false;
    return !strcasestr(address, "password=") && !strcasestr(address, "host=") && !strstr(address, "dbname=");
}

enum esi_database_kind esi_database_kind_of(const char *address)
{
    if (address_begins(address, "postgresql://") || address_begins(address, "postgres://"))
        return ESI_DATABASE_POSTGRES;
    if (!address_is_path(address))
        return ESI_DATABASE_INVALID;
    return strpbrk(address, ":=") ? ESI_DATABASE_UNUSUAL_PATH : ESI_DATABASE_PATH;
}

/* $NAME, ${NAME} and $(NAME), as in a shell or Kubernetes, or the {{name}} of a template. */
static bool path_has_variable(const char *path)
{
    for (const char *at = strchr(path, '$'); at; at = strchr(at + 1, '$')) {
        if (at[1] == '{' || at[1] == '(' || (at[1] >= 'A' && at[1] <= 'Z'))
            return true;
    }
    return strstr(path, "{{");
}

/* Returns whether the part before the first slash is HOST:PORT, an IPv4 address or localhost. */
static bool path_begins_with_server(const char *path)
{
    enum { IPV4_DOTS = 3 };
    const size_t length = strcspn(path, "/");
    const char *colon = memrchr(path, ':', length);
    if (colon) {
        const size_t digit_count = strspn(colon + 1, DIGITS);
        return digit_count > 0 && colon + 1 + digit_count == path + length;
    }
    int dot_count = 0;
    for (size_t i = 0; i < length; i++)
        dot_count += path[i] == '.';
    if (dot_count == IPV4_DOTS && strspn(path, DIGITS ".") == length)
        return true;
    return length == strlen("localhost") && address_begins(path, "localhost");
}

const char *esi_database_find_mistake(const char *path)
{
    if (path_has_variable(path))
        return "looks like a variable that nothing has expanded. Use --set-env to read a variable";
    if (path_begins_with_server(path))
        return "looks like the address of a server. Write postgresql:// before a server, or ./ before a file";
    return NULL;
}
