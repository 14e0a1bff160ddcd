// expect: first
// errors: 9
#include <engset.h>
ES_ATOMS(ok);
struct user {
    int id;
};
void f(es_pid to, struct user user)
{
    es_send(to, ES_TUPLE(ok, ES_LIST(ES_MAP(ok, ES_CONS(user.first, ES_NIL))))); /* here */
    es_send(to, ES_TUPLE(user.second, ES_LIST(user.third)));
    es_send(user.process, ok);
    es_cast(user.server, ok);
    es_monitor(user.friend);
    es_send(to, es_keep(user.id ? ES_TUPLE(user.name) : ES_NIL));
    es_connection_write(ES_BINARY(ES_UINT(8, user.age)));
    es_must(es_send(to, ES_BINARY(ES_SIZED(8, user.bio))));
}
