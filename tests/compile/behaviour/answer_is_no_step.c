// expect: es_answer.*es_step
#include <engset.h>
typedef struct {
    int64_t n;
} door;
es_step locked(door *self, const es_event *event);
es_step locked(door *self, const es_event *event)
{
    (void)self, (void)event;
    return es_noreply(); /* here */
}
