/* tests/story/libc_results_plain.c - code that does not include engset.h. It is built three times: as a file of
 * the program, as a library that the program links, and as one that it loads. NAME differs. */
#include <string.h>

__attribute__((visibility("default"))) char *NAME(char *text);

char *NAME(char *text)
{
    char *volatile token = strtok(text, ","); /* volatile: the call must not become a jump */
    return token;
}
