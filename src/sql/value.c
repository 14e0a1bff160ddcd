/* value.c - converts between terms and the texts of numbers and times. */
#include "sql/value.h"

#include <locale.h>
#include <math.h>
#include <time.h>
#include "base/utf8.h"
#include "sql/json.h"

ES_ATOMS(neg_infinity);
ES_ATOM(not_a_number, "nan");

#define DIGITS      "0123456789"
#define US_PER_S    INT64_C(1000000)
#define TIME_MIN_US (INT64_C(-62135596800) * US_PER_S)     /* 0001-01-01 */
#define TIME_MAX_US (INT64_C(253402300800) * US_PER_S - 1) /* the end of 9999 */
enum { EXPONENT_MAX = 1000, YEAR_OF_TM = 1900, S_PER_HOUR = 3600 };

/* ---- numbers ---- */

/* This and the next function run for most values, and those of libc take several times as long. */
size_t esi_sql_integer_print(int64_t integer, char out[ESI_SQL_NUMBER_BYTES])
{
    uint64_t magnitude = integer < 0 ? -(uint64_t)integer : (uint64_t)integer;
    size_t length = integer < 0 ? 2 : 1;
    for (uint64_t rest = magnitude; rest >= 10; rest /= 10)
        length++;
    out[0] = '-';
    char *at = out + length;
    *at = '\0';
    do {
        *--at = (char)('0' + magnitude % 10);
        magnitude /= 10;
    } while (magnitude);
    return length;
}

bool esi_sql_integer_parse(const char *text, int64_t *out)
{
    const int sign = *text == '-' ? -1 : 1;
    const char *digits = text + (*text == '-' || *text == '+');
    int64_t sum = 0;
    for (text = digits; *text >= '0' && *text <= '9'; text++) {
        if (__builtin_mul_overflow(sum, 10, &sum) || __builtin_add_overflow(sum, sign * (*text - '0'), &sum))
            return false;
    }
    *out = sum;
    return text != digits && *text == '\0';
}

/* glibc allocates nothing for the locale C. */
bool esi_sql_float_parse(const char *text, double *out)
{
    char *end;
    const locale_t plain = newlocale(LC_ALL_MASK, "C", NULL);
    *out = strtod_l(text, &end, plain);
    freelocale(plain);
    return end != text && *end == '\0';
}

void esi_sql_float_build(es_builder *builder, double real)
{
    if (isfinite(real))
        es_build(builder, real);
    else if (isnan(real))
        es_build(builder, not_a_number);
    else
        es_build(builder, real > 0 ? es_am_infinity : neg_infinity);
}

/* `point` of the `count` digits stand before the point. It may be negative, or more than `count`. */
static char *decimal_print(bool is_negative, const char *digits, int64_t count, int64_t point)
{
    for (; count > 0 && *digits == '0'; digits++) {
        count--;
        point--;
    }
    while (count > 0 && digits[count - 1] == '0')
        count--;
    if (count == 0)
        return esi_sql_string(esi_sql_bytes("0"));
    char *text = es_alloc((size_t)(count + llabs(point)) + sizeof "-0.");
    char *at = text;
    if (is_negative)
        *at++ = '-';
    for (int64_t i = point > 0 ? 0 : point - 1; i < count || i < point; i++) {
        if (i == point)
            *at++ = '.';
        *at++ = (char)(i >= 0 && i < count ? digits[i] : '0');
    }
    return text;
}

/* It moves the fraction over the point. */
static char *decimal_parse(char *text)
{
    const bool is_negative = *text == '-';
    char *digits = text + (is_negative || *text == '+');
    const size_t whole = strspn(digits, DIGITS);
    const bool has_point = digits[whole] == '.';
    const char *fraction = digits + whole + has_point;
    const size_t places = strspn(fraction, DIGITS);
    const char *rest = fraction + places;
    int64_t exponent = 0;
    if (whole + places == 0)
        return NULL;
    if (*rest &&
        !(strchr("eE", *rest) && strchr("+-" DIGITS, rest[1]) && esi_sql_integer_parse(rest + 1, &exponent)))
        return NULL;
    if (exponent < -EXPONENT_MAX || exponent > EXPONENT_MAX)
        return NULL;
    memmove(digits + whole, fraction, places);
    return decimal_print(is_negative, digits, (int64_t)(whole + places), (int64_t)whole + exponent);
}

char *esi_sql_decimal_normalize(es_bin text)
{
    char *copy = esi_sql_string(text);
    char *normal = strlen(copy) == text.size ? decimal_parse(copy) : NULL;
    es_free(copy);
    return normal;
}

/* ---- times ---- */

void esi_sql_time_print(int64_t time_us, char separator, const char *zone, char out[ESI_SQL_TIME_BYTES])
{
    const int64_t fraction_us = (time_us - TIME_MIN_US) % US_PER_S;
    const time_t time_s = (time_us - fraction_us) / US_PER_S;
    struct tm parts;
    gmtime_r(&time_s, &parts);
    int length = snprintf(out, ESI_SQL_TIME_BYTES, "%04d-%02d-%02d%c%02d:%02d:%02d.%06d",
                          parts.tm_year + YEAR_OF_TM, parts.tm_mon + 1, parts.tm_mday, separator,
                          parts.tm_hour, parts.tm_min, parts.tm_sec, (int)fraction_us);
    while (out[length - 1] == '0')
        length--;
    length -= out[length - 1] == '.';
    snprintf(out + length, ESI_SQL_TIME_BYTES - (size_t)length, "%s", zone);
}

/* Reads one of the characters `before`, unless that is empty, and then `count` digits. */
static bool field_take(const char **text, const char *before, int count, int *out)
{
    const char *at = *text;
    if (*before && (!*at || !strchr(before, *at++)))
        return false;
    if (strspn(at, DIGITS) < (size_t)count)
        return false;
    for (*out = 0; count > 0; count--)
        *out = *out * 10 + (*at++ - '0');
    *text = at;
    return true;
}

/* Digits behind the sixth are dropped. */
static int64_t fraction_take_us(const char **text)
{
    int64_t fraction_us = 0, scale = US_PER_S;
    if (**text != '.')
        return 0;
    for ((*text)++; **text >= '0' && **text <= '9'; (*text)++) {
        scale /= 10;
        fraction_us += (**text - '0') * scale;
    }
    return fraction_us;
}

/* PostgreSQL writes +HH, +HH:MM or +HH:MM:SS. Without a zone the time is in UTC. */
static bool zone_parse(const char *text, int64_t *offset_s)
{
    const int sign = *text == '-' ? -1 : 1;
    int number;
    *offset_s = 0;
    for (int64_t unit_s = S_PER_HOUR; unit_s > 0; unit_s /= 60) {
        if (!field_take(&text, unit_s == S_PER_HOUR ? "+-" : ":", 2, &number))
            return *text == '\0' || (unit_s == S_PER_HOUR && strcmp(text, "Z") == 0);
        *offset_s += sign * (number * unit_s);
    }
    return *text == '\0';
}

static bool time_parse(const char *text, int64_t *out_us)
{
    struct tm given = {0};
    int64_t offset_s;
    if (!field_take(&text, "", 4, &given.tm_year) || !field_take(&text, "-", 2, &given.tm_mon) ||
        !field_take(&text, "-", 2, &given.tm_mday))
        return false;
    const bool has_hour = field_take(&text, " T", 2, &given.tm_hour);
    if (has_hour && !field_take(&text, ":", 2, &given.tm_min))
        return false;
    const bool has_second = has_hour && field_take(&text, ":", 2, &given.tm_sec);
    const int64_t fraction_us = has_second ? fraction_take_us(&text) : 0;
    if (!zone_parse(text, &offset_s))
        return false;
    given.tm_year -= YEAR_OF_TM;
    given.tm_mon--;
    struct tm valid = given; /* timegm() makes February 30 into a day of March */
    *out_us = (timegm(&valid) - offset_s) * US_PER_S + fraction_us;
    return valid.tm_mon == given.tm_mon && valid.tm_mday == given.tm_mday && valid.tm_min == given.tm_min &&
           *out_us >= TIME_MIN_US && *out_us <= TIME_MAX_US;
}

/* ---- terms ---- */

bool esi_sql_text_is_valid(es_bin text)
{
    return text.size == 0 ||
           (esi_utf8_is_valid((const char *)text.data, text.size) && !memchr(text.data, 0, text.size));
}

static bool value_is_valid(const struct esi_sql_value *value)
{
    if (value->type == ESI_SQL_TEXT)
        return esi_sql_text_is_valid(value->bytes);
    if (value->type == ESI_SQL_JSON)
        return esi_sql_json_is_valid(value->bytes);
    if (value->type == ESI_SQL_TIME)
        return value->integer >= TIME_MIN_US && value->integer <= TIME_MAX_US;
    if (value->type != ESI_SQL_DECIMAL)
        return true;
    char *normal = esi_sql_decimal_normalize(value->bytes);
    const bool is_valid = normal;
    es_free(normal);
    return is_valid;
}

/* False: `term` has the form of no value. */
static bool value_read_form(es_term term, struct esi_sql_value *out)
{
    *out = (struct esi_sql_value){.integer = es_is(term, es_am_true)};
    if (es_is(term, ES_SQL_NULL))
        out->type = ESI_SQL_NULL;
    else if (es_is(term, es_am_true) || es_is(term, es_am_false))
        out->type = ESI_SQL_BOOL;
    else if (es_get_int64(term, &out->integer))
        out->type = ESI_SQL_INTEGER;
    else if (es_get_double(term, &out->real))
        out->type = ESI_SQL_FLOAT;
    else if (es_get_bin(term, &out->bytes))
        out->type = ESI_SQL_TEXT;
    else if (es_match(term, ES_SQL_BLOB(&out->bytes)))
        out->type = ESI_SQL_BLOB;
    else if (es_match(term, ES_SQL_DECIMAL(&out->bytes)))
        out->type = ESI_SQL_DECIMAL;
    else if (es_match(term, ES_SQL_TIME(&out->integer)))
        out->type = ESI_SQL_TIME;
    else if (es_match(term, ES_SQL_JSON(&out->bytes)))
        out->type = ESI_SQL_JSON;
    else
        return false;
    return true;
}

es_err esi_sql_value_read(es_term term, struct esi_sql_value *out)
{
    if (!value_read_form(term, out))
        return es_is_integer(term) ? ES_ERANGE : ES_EINVAL;
    return value_is_valid(out) ? ES_OK : ES_ERANGE;
}

void esi_sql_value_read_valid(es_term term, struct esi_sql_value *out)
{
    if (!value_read_form(term, out))
        es_exit(es_am_badarg);
}

/* `text` is valid. False: it spells no value of `type`. */
static bool value_build_typed(es_builder *builder, enum esi_sql_type type, const char *text)
{
    int64_t integer;
    double real;
    char *normal = type == ESI_SQL_DECIMAL ? esi_sql_decimal_normalize(esi_sql_bytes(text)) : NULL;
    if (normal)
        es_build(builder, ES_SQL_DECIMAL(normal));
    else if (type == ESI_SQL_INTEGER && esi_sql_integer_parse(text, &integer))
        es_build(builder, integer);
    else if (type == ESI_SQL_FLOAT && esi_sql_float_parse(text, &real))
        esi_sql_float_build(builder, real);
    else if (type == ESI_SQL_TIME && time_parse(text, &integer))
        es_build(builder, ES_SQL_TIME(integer));
    else if (type == ESI_SQL_JSON && esi_sql_json_is_valid(esi_sql_bytes(text)))
        es_build(builder, ES_SQL_JSON(text));
    else
        return false;
    es_free(normal);
    return true;
}

void esi_sql_value_build(es_builder *builder, enum esi_sql_type type, es_bin text)
{
    if (type == ESI_SQL_BLOB || !esi_sql_text_is_valid(text)) {
        es_build(builder, ES_SQL_BLOB(text));
        return;
    }
    char *copy = type == ESI_SQL_TEXT ? NULL : esi_sql_string(text);
    if (!copy || !value_build_typed(builder, type, copy))
        es_build(builder, text);
    es_free(copy);
}
