// expect: clean
// flags: -x c++ -std=c++17 -Wpedantic -Wconversion -Wcast-qual -Wundef -Wmissing-declarations -fno-exceptions -fno-rtti
/* A program that uses only types and functions, as with Engset 0.8. */
extern "C" {
#include <engset.h>
#include <engset/http.h>
#include <engset/sql.h>
#include <engset/tls.h>
}
bool is_a_process();
bool is_a_process()
{
    return !es_pid_is_none(es_self());
}
