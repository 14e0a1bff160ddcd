// row: a handler is missing: es_on_clear
// gcc -fanalyzer: es_on_clear
// clang --analyze: es_on_clear
#include <engset.h>
#include "screen.h"
es_answer on_call(int64_t *total, es_term request);
es_answer on_call(int64_t *total, es_term request)
{
    screen_CALL(request, m) /* here */
        ES_ON(add)     return screen_add_reply(*total += m.add.n);
        ES_ON(get)     return screen_get_reply(*total, "main", (screen_point){0}, es_nil());
        ES_ON(measure) return screen_measure_reply(m.measure.width);
        ES_ON(UNKNOWN) return es_unknown(request);
    ES_ON_END
}
