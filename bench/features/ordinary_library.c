/* ordinary_library.c - a shared library without engset.h, for ordinary.c. */
#include <errno.h>
#include <stdlib.h>

__attribute__((visibility("default"))) void ordinary_library_call(const char *text,
                                                                  void (*callback)(long number));

void ordinary_library_call(const char *text, void (*callback)(long number))
{
    errno = 0;
    const long number = strtol(text, NULL, 10);
    if (errno != 0)
        abort();
    callback(number);
    __asm__ volatile(""); /* no tail call */
}
