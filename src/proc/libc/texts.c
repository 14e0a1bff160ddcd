/* proc/libc/texts.c - gives each process its own result of inet_ntoa(), strerror() and strsignal().
 *
 * Each replacement calls the function of libc, and copies its result. */
#include "proc/libc/texts.h"

#include <string.h>
#include "proc/libc/results.h"

typedef char *address_function(struct in_addr);
typedef char *number_function(int);

static struct {
    esi_function *inet_ntoa, *strerror, *strsignal;
} original;

/* Returns `copy` with `text` in it, or `text` if that does not fit. */
static char *text_keep(char *text, char *copy, size_t size_bytes)
{
    if (!text || strlen(text) >= size_bytes)
        return text;
    return memcpy(copy, text, strlen(text) + 1);
}

static char *text_inet_ntoa(struct in_addr address)
{
    struct esi_results *own = esi_results_get();
    char *text = ((address_function *)original.inet_ntoa)(address);
    return own ? text_keep(text, own->address, sizeof own->address) : text;
}

/* The text for a known number is a constant, here and in the next function. */
static char *text_strerror(int number)
{
    struct esi_results *own = strerrordesc_np(number) ? NULL : esi_results_get();
    char *text = ((number_function *)original.strerror)(number);
    return own ? text_keep(text, own->error, sizeof own->error) : text;
}

static char *text_strsignal(int number)
{
    struct esi_results *own = sigdescr_np(number) ? NULL : esi_results_get();
    char *text = ((number_function *)original.strsignal)(number);
    return own ? text_keep(text, own->signal, sizeof own->signal) : text;
}

#define ROW(f)                                                                       \
    {                                                                                \
        .name = #f, .replacement = (esi_function *)text_##f, .original = &original.f \
    }
static const struct esi_import text_rows[] = {ROW(inet_ntoa), ROW(strerror), ROW(strsignal), {.name = NULL}};

const struct esi_layer esi_text_layer = {
    .purpose = "gives each process its own result",
    .scope = ESI_SCOPE_MARKED,
    .rows = text_rows,
};
