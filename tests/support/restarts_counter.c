/* restarts_counter.c - a whole program for tests of builds and installations. It prints 1, 2, 1, 2. */
#include <engset.h>
ES_ATOMS(counter, next);

static es_answer count(int *total, es_term request, es_from from)
{
    (void)request, (void)from;
    if (*total == 2)
        abort(); /* a bug: it ends this process and no other */
    return es_reply(++*total);
}
ES_SERVER(server, int, .call = count);
ES_SUPERVISOR(root, ES_CHILDREN({.id = "counter", ES_START(server, .name = "counter")}));

ES_MAIN(args)
{
    es_start_link(&root, 0);
    for (int i = 0, n; i < 4; i++) {
        while (es_try_ask(counter, next, 5000, &n) != ES_OK)
            es_sleep(1); /* it has crashed, and the supervisor starts a new one */
        printf("%d\n", n);
    }
}
