// expect: -Wunused-result
#include <engset.h>
#include <engset/sql.h>
void f(const es_behaviour *database)
{
    es_sql_query(database, 1000, NULL, "DELETE FROM items WHERE id = $1", 1); /* here */
}
