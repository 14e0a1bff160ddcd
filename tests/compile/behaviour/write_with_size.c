// expect: a piece is a string
#include <engset.h>
void f(const char *buffer, size_t size)
{
    es_connection_write(buffer, size); /* here */
}
