/* resp_fuzz.c - gives bytes to the parser of examples/kv. The words of a request that it accepts fill that
 * request exactly, and each beginning of the request is incomplete. */
#include <stdlib.h>
#include "resp.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void require(bool holds)
{
    if (!holds)
        __builtin_trap();
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    int64_t number, length = resp_frame(es_bytes(data, size));
    require(length >= -1 && length <= (int64_t)size);
    if (length <= 0)
        return 0;
    es_bin words = es_bytes(data, (size_t)length);
    for (int64_t count = resp_count(&words); count > 0; count--) {
        const es_bin word = resp_word(&words);
        require(word.data > data && word.size < size && word.data + word.size + 2 <= data + length);
        if (resp_integer(word, &number))
            require(word.size > 0 && word.data[word.size - 1] == '0' + llabs(number % 10));
    }
    require(words.size == 0);
    for (size_t cut = 0; cut < (size_t)length; cut += 1 + cut / 64)
        require(resp_frame(es_bytes(data, cut)) == 0);
    return 0;
}
