// row: a handler is missing: es_on_fold.*-Wunused-label
// gcc -fanalyzer: -Wunused-label
// clang --analyze: silent
#include <engset.h>
#include "screen.h"
void on_page(page *given);
void on_page(page *given)
{
    screen_GIVEN_page(given)
        ES_ON(draw)    es_free(given);
        ES_ON(erase)   es_free(given);
        ES_ON(fold)    es_free(given); /* here */
        ES_ON(UNKNOWN) es_free(given);
    ES_ON_END
}
