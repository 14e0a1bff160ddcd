// row: `free()`: -Wmismatched-dealloc
// gcc -fanalyzer -DES_NO_STRICT: -Wanalyzer-mismatching-deallocation
// clang --analyze: silent
#include "frame.h"
#include <stdlib.h>
void f(void)
{
    frame *m = es_new(frame);
    free(m); /* here */
}
