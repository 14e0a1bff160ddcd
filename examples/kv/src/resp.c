/* resp.c - parses requests of the Redis protocol: "*2\r\n$3\r\nGET\r\n$1\r\nk\r\n" is GET k. */
#include <stdlib.h>
#include "resp.h"

enum { INVALID = -1, INCOMPLETE = -2, DIGITS_MAX = 9, WORDS_MAX = 16384 };

/* Removes `type`, a number and a line end from `*input`, and returns the number. */
static inline int64_t resp_length(es_bin *input, char type)
{
    int64_t length = 0;
    size_t i = 1;
    if (input->size > 0 && input->data[0] != type)
        return INVALID;
    for (; i < input->size && i <= DIGITS_MAX && input->data[i] >= '0' && input->data[i] <= '9'; i++)
        length = 10 * length + (input->data[i] - '0');
    if (i + 2 > input->size)
        return INCOMPLETE;
    if (i == 1 || memcmp(input->data + i, "\r\n", 2) != 0)
        return INVALID;
    *input = es_bytes(input->data + i + 2, input->size - i - 2);
    return length;
}

int64_t resp_frame(es_bin input)
{
    es_bin rest = input;
    int64_t count = resp_count(&rest);
    if (count < 1 || count > WORDS_MAX)
        return count == INCOMPLETE ? 0 : INVALID;
    for (; count > 0; count--) {
        int64_t size = resp_length(&rest, '$');
        if (size == INCOMPLETE || (size >= 0 && (size_t)size + 2 > rest.size))
            return 0;
        if (size == INVALID || memcmp(rest.data + size, "\r\n", 2) != 0)
            return INVALID;
        rest = es_bytes(rest.data + size + 2, rest.size - (size_t)size - 2);
    }
    return rest.data - input.data;
}

int64_t resp_count(es_bin *request)
{
    return resp_length(request, '*');
}

es_bin resp_word(es_bin *request)
{
    size_t size = (size_t)resp_length(request, '$');
    *request = es_bytes(request->data + size + 2, request->size - size - 2);
    return es_bytes(request->data - size - 2, size);
}

es_bin resp_decimal(int64_t number, char text[static RESP_DECIMAL_BYTES])
{
    size_t at = RESP_DECIMAL_BYTES;
    for (int64_t rest = number; rest != 0 || at == RESP_DECIMAL_BYTES; rest /= 10)
        text[--at] = (char)('0' + llabs(rest % 10));
    if (number < 0)
        text[--at] = '-';
    return es_bytes(text + at, RESP_DECIMAL_BYTES - at);
}

bool resp_integer(es_bin word, int64_t *out)
{
    return es_bin_to_int64(word, out) && DECIMAL(*out).size == word.size; /* not "01" or "-0" */
}
