/* contract/compiler/emit/beam_text.c - prints the types and names of Erlang and Elixir. */
#include <assert.h>
#include <ctype.h>
#include <string.h>
#include "contract/compiler/emit/beam_text.h"

static const char erlang_words[] = " after and andalso band begin bnot bor bsl bsr bxor case catch cond div "
                                   "else end fun if let maybe not of or orelse "
                                   "receive rem try when xor ";
static const char elixir_words[] =
    " after and catch do else end false fn in nil not or rescue true when to timeout_ms __MODULE__ __ENV__ ";

/* `words` begins and ends with a blank, and `word` has none. */
static bool is_among(const char *words, const char *word)
{
    assert(words[0] == ' ');
    size_t length = strlen(word);
    for (const char *at = words; length > 0 && (at = strstr(at, word)); at++)
        if (at[-1] == ' ' && at[length] == ' ')
            return true;
    return false;
}

static void put_plain_type(FILE *to, const struct esi_plain *plain, bool is_elixir)
{
    static const char *const types[][2] = {{"u8", "0..255"},
                                           {"u16", "0..65535"},
                                           {"u32", "0..4294967295"},
                                           {"u64", "non_neg_integer()"},
                                           {"i8", "-128..127"},
                                           {"i16", "-32768..32767"},
                                           {"i32", "-2147483648..2147483647"},
                                           {"i64", "integer()"},
                                           {"f32", "float()"},
                                           {"f64", "float()"},
                                           {"bool", "boolean()"},
                                           {"atom", "atom()"},
                                           {"pid", "pid()"}};
    for (unsigned i = 0; i < sizeof types / sizeof types[0]; i++)
        if (strcmp(plain->name, types[i][0]) == 0)
            fputs(types[i][1], to);
    if (plain->name[0] == 'f')
        fputs(is_elixir ? " | :infinity | :neg_infinity | :nan" : " | infinity | neg_infinity | nan", to);
    if (strcmp(plain->name, "pid") == 0)
        fputs(is_elixir ? " | :none" : " | none", to);
}

bool esi_beam_is_binary(const struct esi_type *type)
{
    if (type->element)
        return !type->element->count &&
               (type->element->kind == ESI_TYPE_BYTES || strcmp(type->name.text, "u8") == 0);
    return type->kind == ESI_TYPE_STRING || type->kind == ESI_TYPE_BYTES ||
           type->kind == ESI_TYPE_MOVED_BYTES ||
           (type->count && type->plain && strcmp(type->plain->name, "u8") == 0);
}

void esi_beam_put_type(FILE *to, const struct esi_type *type, bool is_elixir)
{
    if (esi_beam_is_binary(type)) {
        fputs("binary()", to);
        return;
    }
    fputs(type->count || type->element ? "[" : "", to);
    if (type->kind == ESI_TYPE_PLAIN)
        put_plain_type(to, type->plain, is_elixir);
    else if (type->kind == ESI_TYPE_BOUNDED)
        esi_beam_put_type(to, type->element, is_elixir);
    else if (type->kind == ESI_TYPE_ENUM)
        fputs("atom()", to);
    else if (type->kind == ESI_TYPE_TERM)
        fputs("term()", to);
    else if (type->kind == ESI_TYPE_RECORD) {
        fputs(is_elixir ? "{:" : "{", to);
        if (is_elixir)
            fputs(type->record->name.text, to);
        else
            esi_beam_put_atom(to, type->record->name.text);
        for (unsigned i = 0; i < type->record->field_count; i++) {
            fputs(", ", to);
            esi_beam_put_type(to, &type->record->fields[i].type,
                              is_elixir); /* a struct has no struct in it */
        }
        fputc('}', to);
    } else
        fputs("tuple()", to);
    fputs(type->count || type->element ? "]" : "", to);
    fputs(type->count == 1 && type->record ? " | tuple()" : "", to);
}

void esi_beam_put_atom(FILE *to, const char *name)
{
    bool is_plain = islower((unsigned char)name[0]) && !is_among(erlang_words, name);
    fprintf(to, is_plain ? "%s" : "'%s'", name);
}

void esi_beam_put_function(FILE *to, const char *name)
{
    fprintf(to, is_among(elixir_words, name) ? "unquote(:%s)" : "%s", name);
}

static struct esi_c_name variable_of(const char *name, bool is_elixir)
{
    struct esi_c_name c;
    snprintf(c.text, sizeof c.text, "%s", name);
    c.text[0] = (char)(is_elixir ? tolower((unsigned char)name[0]) : toupper((unsigned char)name[0]));
    return c;
}

struct esi_c_name esi_beam_variable(const struct esi_field *fields, unsigned count, unsigned i,
                                    bool is_elixir)
{
    struct esi_c_name variable = variable_of(fields[i].name.text, is_elixir);
    bool is_taken = is_among(is_elixir ? elixir_words : " S To Timeout_ms ", variable.text);
    for (unsigned j = 0; j < count; j++)
        is_taken |= j != i && strcmp(variable_of(fields[j].name.text, is_elixir).text, variable.text) == 0;
    if (is_taken)
        snprintf(variable.text + strlen(variable.text), 16, "_%u", i + 1);
    return variable;
}
