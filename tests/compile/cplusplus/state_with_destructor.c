// expect: keep objects with a constructor or a destructor behind a pointer
// flags: -x c++ -std=c++20
#include <engset.h>
struct file { int fd; ~file(); };
ES_SERVER(file_server, file); /* here */
