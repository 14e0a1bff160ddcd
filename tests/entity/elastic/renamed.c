/* renamed.c - another application with the entities of tests/upgrade/fixtures/member.c. */
#include <engset.h>

ES_SERVER(cart_server, int, .call = NULL);
ES_ENTITIES(carts, .server = &cart_server, .shards = 6, .settings = "renamed");
ES_SUPERVISOR(root, ES_CHILDREN({.id = "carts", ES_START(carts)}));
ES_APPLICATION(renamed, .version = VERSION, .supervisor = &root, .env = "#{nodes => elastic}");
