// row: an error of: -Wunused-result
#include "frame.h"
void f(void *resource, void (*destructor)(void *resource))
{
    es_own(resource, destructor); /* here */
}
