/* cluster/io/format.h - formats text as Erlang's io:format() does. */
#ifndef CLUSTER_IO_FORMAT_H
#define CLUSTER_IO_FORMAT_H

#include <engset/term.h>
#include <stdio.h>

/* Writes `chars`: a binary, or a list of characters, binaries and such lists. Returns false for any other
 * term. */
bool esi_write_chars(FILE *to, es_term chars);

/* The same, but each byte of a binary is a character. Both write UTF-8. */
bool esi_write_latin1(FILE *to, es_term chars);

/* Writes `format` with `arguments`, as io_lib:format/2. Supports ~s ~p ~P ~w ~W ~b ~B ~c ~f ~e ~g ~n ~i ~~,
 * with a width, a precision and `t`. Returns false if the arguments do not match the format. */
bool esi_write_format(FILE *to, es_term format, es_term arguments);

#endif
