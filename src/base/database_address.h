/* base/database_address.h - decides what the setting `database` names, for services and for libengset-sql. The
 * functions have no effects. Any thread. */
#ifndef BASE_DATABASE_ADDRESS_H
#define BASE_DATABASE_ADDRESS_H

enum esi_database_kind {
    ESI_DATABASE_INVALID,
    ESI_DATABASE_POSTGRES,
    ESI_DATABASE_PATH,
    ESI_DATABASE_UNUSUAL_PATH, /* it contains `:` or `=`. Services accept it, and libengset-sql does not */
};

enum esi_database_kind esi_database_kind_of(const char *address);

/* Returns the end of a sentence about a path that is probably a mistake, or NULL. */
const char *esi_database_find_mistake(const char *path);

#endif
