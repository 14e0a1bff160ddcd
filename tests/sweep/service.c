/* service.c - sweeps the functions of engset/service.h. */
#include "sweep.h"

ES_SERVER(store_server, int, .init = NULL);
ES_SERVICE(shop, ES_START(store_server, .args = "{1, 2}"));
ES_ATOM(name, "shop");
ES_ATOM(process_name, "service/shop");
ES_ATOM(guard_name, "service/shop/guard");

/* The service still works, or it has ended for lack of memory. Nothing is left of it afterwards. */
static void finish(void)
{
    const es_pid service = es_whereis(process_name);
    EXPECT(es_service_number("shop") > 0 || !had_memory());
    if (!es_pid_is_none(service))
        es_stop_process(service, es_am_normal, ES_INFINITY);
    es_sleep(100);
    EXPECT(es_pid_is_none(es_whereis(guard_name)));
}

SWEEP(esi_service_main, 0)
{
    es_pid service;
    const es_err error = TRY(es_try_start(NULL, &shop, 0, &service, NULL));
    EXPECT(error == ES_OK || (!had_memory() && (error == ES_ENOMEM || error == ES_ECLOSED)));
    finish();
}

SWEEP(es_service_whereis, 0)
{
    es_start(&shop, 0);
    EXPECT(!es_pid_is_none(TRY(es_service_whereis("shop"))) || !had_memory());
    finish();
}

SWEEP(es_service_node, 0)
{
    es_start(&shop, 0);
    EXPECT(es_atom_equal(TRY(es_service_node("shop")), es_node_name()) || !had_memory());
    finish();
}

SWEEP(es_service_number, 0)
{
    es_start(&shop, 0);
    EXPECT(TRY(es_service_number("shop")) > 0 || !had_memory());
    finish();
}

SWEEP(es_service_is_moving, 0)
{
    es_start(&shop, 0);
    EXPECT(!TRY(es_service_is_moving("shop")) || !had_memory());
    finish();
}

SWEEP(esi_service_hand_over, 0)
{
    es_start(&shop, 0);
    EXPECT(TRY(es_service_hand_over("shop", 1)) == ES_ECLOSED || !had_memory());
    finish();
}

SWEEP(es_service_take_state, 0)
{
    es_start(&shop, 0);
    EXPECT(TRY(es_service_take_state("shop", &(es_term){0})) == ES_ENOTFOUND || !had_memory());
    finish();
}

ES_ENTITIES(accounts, .server = &store_server, .shards = 2);
ES_ATOM(host_name, "service/accounts/host");

SWEEP(esi_entities_main, 0)
{
    es_pid service;
    const es_err error = TRY(es_try_start(NULL, &accounts, 0, &service, NULL));
    EXPECT(error == ES_OK || (!had_memory() && (error == ES_ENOMEM || error == ES_ECLOSED)));
    if (error == ES_OK)
        es_stop_process(service, es_am_normal, ES_INFINITY);
    es_sleep(100);
    EXPECT(es_pid_is_none(es_whereis(host_name)));
}

int main(int argc, char **argv)
{
    return sweep_all(argc, argv);
}
