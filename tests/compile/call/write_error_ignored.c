// expect: -Wunused-result
#include <engset/http.h>
void f(es_http *request)
{
    es_http_try_write(request, "a"); /* here */
}
