/* sql/value.h - the values of engset/sql.h, as terms and as the texts of a database. No text depends on the locale.
 * Process only. */
#ifndef SQL_VALUE_H
#define SQL_VALUE_H

#include <engset.h>
#include <engset/sql.h>

enum esi_sql_type {
    ESI_SQL_NULL,
    ESI_SQL_BOOL,
    ESI_SQL_INTEGER,
    ESI_SQL_FLOAT,
    ESI_SQL_TEXT,
    ESI_SQL_BLOB,
    ESI_SQL_DECIMAL,
    ESI_SQL_TIME,
    ESI_SQL_JSON,
};

struct esi_sql_value {
    enum esi_sql_type type;
    int64_t integer; /* also of a bool and a time */
    double real;
    es_bin bytes; /* lent from the term */
};

enum { ESI_SQL_TIME_BYTES = 40, ESI_SQL_NUMBER_BYTES = 32 };

/* ES_EINVAL: `term` has the form of no value. ES_ERANGE: it has one, with invalid contents. Neither sets a detail. */
es_err esi_sql_value_read(es_term term, struct esi_sql_value *out);

/* The same for a term that has passed it. It does not check the contents again. */
void esi_sql_value_read_valid(es_term term, struct esi_sql_value *out);

/* Is it UTF-8 without a zero byte? */
bool esi_sql_text_is_valid(es_bin text);

/* Adds the value of `type` that `text` spells. If it spells none, that is a text, or else a blob. */
void esi_sql_value_build(es_builder *builder, enum esi_sql_type type, es_bin text);

/* Adds a float, or the atom for one that is not finite. */
void esi_sql_float_build(es_builder *builder, double real);

/* Writes the digits and a zero byte, and returns their number. */
size_t esi_sql_integer_print(int64_t integer, char out[ESI_SQL_NUMBER_BYTES]);

/* False: `text` is no such number. */
bool esi_sql_integer_parse(const char *text, int64_t *out);
bool esi_sql_float_parse(const char *text, double *out);

/* Returns a decimal without an exponent and without needless zeros, for es_free(). NULL: `text` is no decimal. */
char *esi_sql_decimal_normalize(es_bin text);

/* Writes YYYY-MM-DD, `separator`, HH:MM:SS, the fraction if there is one, and `zone`. */
void esi_sql_time_print(int64_t time_us, char separator, const char *zone, char out[ESI_SQL_TIME_BYTES]);

static inline es_bin esi_sql_bytes(const char *text)
{
    return es_bytes(text, strlen(text));
}

/* Returns a copy that ends with a zero byte, for es_free(). */
static inline char *esi_sql_string(es_bin bytes)
{
    char *text = es_alloc(bytes.size + 1);
    if (bytes.size > 0)
        memcpy(text, bytes.data, bytes.size);
    return text;
}

#endif
