/* sql/effects.h - what the text of a statement tells about its effects on the session.
 *
 * A pool lends one session to many callers, one after another. What a caller leaves in it, such as a setting,
 * a lock or a temporary table, must not reach the next one. So the longest that such state lives is one
 * transaction:
 *
 *                                     outside a transaction   inside one       behind a pooler
 *   only sets state (SET)             rejected                reset after it   rejected
 *   also does other work              reset after it          reset after it   rejected
 *   has a local form (SET LOCAL)      rejected: no effect     runs             runs in a transaction
 *
 * A pooler would send the reset to another session. The text does not show what a function or a trigger does.
 * Any thread. */
#ifndef SQL_EFFECTS_H
#define SQL_EFFECTS_H

#include <stdbool.h>

struct esi_sql_effects {
    /* Each is NULL, or the text of an error with its remedy. */
    const char *needs_transaction; /* alone, it would not do what its caller expects */
    const char *leaves_state;

    /* Only for PostgreSQL. */
    bool may_leave_state;  /* a reset is wise, but its lack is no reason to reject the statement */
    bool changes_meaning;  /* the same text may mean something else in the rest of the transaction */
    bool changes_schema;   /* it may change the type of a column */
    bool has_moment;       /* a literal such as 'now', which the server evaluates when it parses the text */
    bool reads_parameters; /* these effects hold only for the parameters that were given */
};

struct esi_sql_effects esi_sqlite_effects_of(const char *sql);

/* Each of the `count` parameters is a string, or NULL. */
struct esi_sql_effects esi_pq_effects_of(const char *sql, const char *const *parameters, int count);

/* Returns whether one of the statements of `script` rolls the whole transaction back. */
bool esi_pq_script_rolls_back(const char *script);

#endif
