/* settings.c - a program that opens the database which its settings name, and exits. */
#include <engset.h>
#include <engset/sql.h>
#include <signal.h>
#include <unistd.h>

ES_SQL(orders, .address = "default.db", .setting = "database",
       ES_MIGRATIONS({1, .sql = "CREATE TABLE items (id INTEGER)"}));
ES_SUPERVISOR(top, ES_CHILDREN({.id = "orders", ES_START(orders)}));

static es_err shop_stop(void)
{
    return kill(getpid(), SIGTERM) == 0 ? ES_OK : ES_EOS;
}
ES_APPLICATION(shop, .supervisor = &top, .reads_environment = true, ES_PHASES({"stop", shop_stop}));
ES_APPLICATION_MAIN(shop);
