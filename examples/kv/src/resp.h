/* resp.h - requests of the Redis protocol. */
#pragma once
#include <string.h>
#include <engset/term.h>

/* Returns the size of the first request in `input`; 0: it is incomplete; -1: it is invalid. */
int64_t resp_frame(es_bin input);
/* Remove the number of words, and then each word, from the front of a request that resp_frame() accepts. */
int64_t resp_count(es_bin *request);
es_bin resp_word(es_bin *request);

/* A number as text, to the end of the block. As in Redis, no other text is that number. */
#define DECIMAL(number) resp_decimal(number, (char[RESP_DECIMAL_BYTES]){0})
enum { RESP_DECIMAL_BYTES = 20 };
es_bin resp_decimal(int64_t number, char text[static RESP_DECIMAL_BYTES]);
bool resp_integer(es_bin word, int64_t *out);
