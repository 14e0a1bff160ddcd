// expect: clean
#define any     (-1)
#define allowed 200
#include <engset.h>
#define forbidden 403
#define value     count
int f(es_pid server, int count)
{
    es_send(server, ES_BINARY(ES_UINT(8, value), ES_REST("")));
    es_ask(server, forbidden, 100, &count);
    return count;
}
