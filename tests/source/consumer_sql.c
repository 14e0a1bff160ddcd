/* consumer_sql.c - the smallest program that uses an installed libengset-sql. */
#include <engset.h>
#include <engset/sql.h>

ES_MAIN(args)
{
    (void)args;
    if (strcmp(es_sql_to_json(ES_LIST(19.99, ES_SQL_NULL)), "[19.99,null]") != 0)
        es_halt(1);
}
