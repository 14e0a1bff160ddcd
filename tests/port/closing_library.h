/* closing_library.h - the functions of closing_library.c. Each returns 0 if it has closed `fd`. */
#ifndef TESTS_PORT_CLOSING_LIBRARY_H
#define TESTS_PORT_CLOSING_LIBRARY_H

#include <stdbool.h>

__attribute__((visibility("default"))) int library_close(int fd);
__attribute__((visibility("default"))) int library_fclose(int fd);
__attribute__((visibility("default"))) int library_close_in_child(int fd, bool shares_memory);

#endif
