/* sql/sqlite/value.h - parameters and rows in the forms of SQLite. It stores only integers, floats, texts and blobs: the
 * declared type of a column says which of our values they are. Process only. */
#ifndef SQL_SQLITE_VALUE_H
#define SQL_SQLITE_VALUE_H

#include <sqlite3.h>
#include "sql/rows.h"

/* Binds the valid `parameters`, without a copy. Errors are those of es_sql_query(), with a detail. */
ES_CHECKED es_err esi_sqlite_bind(sqlite3_stmt *statement, es_term parameters);

/* `values` are those of all rows of `statement`, one row after the other. */
void esi_sqlite_rows_add(struct esi_sql_rows *rows, sqlite3_stmt *statement, sqlite3_value **values,
                         size_t count);

/* The esi_sql_column_namer of an sqlite3_stmt. */
const char *esi_sqlite_column_name(void *statement, int column);

#endif
