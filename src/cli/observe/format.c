/* format.c - reads the fields of a reply, and formats figures for people. */
#include "cli/observe/format.h"

#include <stdarg.h>
#include <string.h>
#include <time.h>

long long esi_field_int(const json_t *object, const char *key)
{
    return json_integer_value(json_object_get(object, key));
}

const char *esi_field_text(const json_t *object, const char *key, const char *fallback)
{
    const char *text = json_string_value(json_object_get(object, key));
    return text ? text : fallback;
}

bool esi_field_is_true(const json_t *object, const char *key)
{
    return json_is_true(json_object_get(object, key));
}

struct esi_phrase esi_format(const char *format, ...)
{
    struct esi_phrase phrase;
    va_list arguments;
    va_start(arguments, format);
    const int length = vsnprintf(phrase.text, sizeof phrase.text, format, arguments);
    va_end(arguments);
    if (length >= (int)sizeof phrase.text) {
        size_t end = sizeof phrase.text - sizeof "...";
        while (end > 0 && (phrase.text[end] & 0xc0) == 0x80) /* inside a character */
            end--;
        memcpy(phrase.text + end, "...", sizeof "...");
    }
    return phrase;
}

struct esi_phrase esi_format_count(long long count)
{
    if (count < 1000)
        return esi_format("%lld", count);
    if (count < 1000000)
        return esi_format("%lld,%03lld", count / 1000, count % 1000);
    return count < 999950000 ? esi_format("%.1fM", (double)count / 1e6)
                             : esi_format("%.1fG", (double)count / 1e9);
}

struct esi_phrase esi_format_noun(long long count, const char *noun)
{
    const char *plural = strchr("sh", noun[strlen(noun) - 1]) ? "es" : "s";
    return esi_format("%s %s%s", esi_format_count(count).text, noun, count == 1 ? "" : plural);
}

struct esi_phrase esi_format_bytes(long long bytes)
{
    if (bytes < 1000)
        return esi_format("%lld B", bytes);
    const char *prefix = "KMGTPE";
    double value = (double)bytes / 1024;
    for (; value >= 999.5; prefix++)
        value /= 1024;
    return esi_format("%.*f %ciB", value < 9.95, value, *prefix);
}

struct esi_phrase esi_format_duration(long long duration_ms)
{
    const long long seconds = duration_ms / 1000, minutes = seconds / 60, hours = minutes / 60;
    if (hours >= 24)
        return esi_format("%lldd%02lldh", hours / 24, hours % 24);
    if (hours > 0)
        return esi_format("%lldh%02lldm", hours, minutes % 60);
    if (minutes > 0)
        return esi_format("%lldm%02llds", minutes, seconds % 60);
    if (seconds >= 10)
        return esi_format("%llds", seconds);
    return seconds > 0 ? esi_format("%.2gs", (double)duration_ms / 1000) : esi_format("%lldms", duration_ms);
}

struct esi_phrase esi_format_time(long long unix_ms)
{
    struct esi_phrase phrase;
    struct tm local, today;
    if (!localtime_r(&(time_t){unix_ms / 1000}, &local) || !localtime_r(&(time_t){time(NULL)}, &today))
        return esi_format("?");
    const bool is_today = local.tm_yday == today.tm_yday && local.tm_year == today.tm_year;
    if (local.tm_year > today.tm_year)
        phrase.text[strftime(phrase.text, sizeof phrase.text, "%b %d %Y %T", &local)] = 0;
    else
        phrase.text[strftime(phrase.text, sizeof phrase.text, is_today ? "%T" : "%b %d %T", &local)] = 0;
    return phrase;
}

struct esi_phrase esi_format_frame(const json_t *frame)
{
    const char *function = esi_field_text(frame, "function", "??");
    const char *file = esi_field_text(frame, "file", NULL), *module = esi_field_text(frame, "module", NULL);
    if (!file && module && json_object_get(frame, "offset"))
        return esi_format("%s+0x%llx", basename(module), (unsigned long long)esi_field_int(frame, "offset"));
    if (!file)
        return module ? esi_format("%s in %s", function, basename(module)) : esi_format("%s", function);
    return esi_format("%s at %s:%lld", function, file, esi_field_int(frame, "line"));
}

struct esi_phrase esi_format_process(const json_t *process)
{
    const char *name = esi_field_text(process, "name", esi_field_text(process, "label", ""));
    const char *pid = esi_field_text(process, "pid", "");
    return esi_format("%s%s%s", name, *name && *pid ? " " : "", pid);
}
