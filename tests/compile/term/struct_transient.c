// expect: clean
#include <engset.h>
typedef struct {
    int seat;
    es_pid pid;
} member;
ES_STRUCT(member, seat, ES_TRANSIENT(pid));
typedef struct {
    es_ref timer;
    member owner, guests[2];
} room;
ES_STRUCT(room, ES_TRANSIENT(timer), ES_NESTED(member, owner), ES_TRANSIENT(ES_NESTED(member, guests)));
