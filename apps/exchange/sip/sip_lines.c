/* sip_lines.c - sorts the lines of a message's head, and keeps texts of it.
 *
 * libosip2 gets the lines that the exchange takes apart, and no others: a header that it does not know or
 * that is malformed, and a body of many parts, keep nobody from being answered. */
#include "sip_lines.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <osipparser2/osip_port.h>

/* ---- the texts of a message ------------------------------------------------------------------- */

enum sip_err page_add(struct page *page, enum sip_part part, const char *text, size_t length)
{
    struct sip_message *m = page->m;
    if (length + 1 > page->room - m->size)
        return SIP_ETOOBIG;
    if (m->at[part])
        m->size--; /* the closing zero */
    else
        m->at[part] = m->size;
    memcpy((char *)m + m->size, text, length);
    m->size += (uint32_t)length;
    ((char *)m)[m->size++] = '\0';
    return SIP_GOOD;
}

bool text_is_clean(const char *text)
{
    for (; *text; text++)
        if ((unsigned char)*text < ' ' && *text != '\t')
            return false;
    return true;
}

enum sip_err page_add_text(struct page *page, enum sip_part part, const char *text)
{
    if (!text)
        return SIP_GOOD;
    return text_is_clean(text) ? page_add(page, part, text, strlen(text)) : SIP_EGARBAGE;
}

enum sip_err page_add_made(struct page *page, enum sip_part part, const char *name, char *text)
{
    enum sip_err err = text && text_is_clean(text) ? SIP_GOOD : SIP_EGARBAGE;
    if (err == SIP_GOOD && name)
        err = page_add(page, part, name, strlen(name));
    if (err == SIP_GOOD)
        err = page_add(page, part, text, strlen(text));
    if (err == SIP_GOOD && name)
        err = page_add(page, part, "\r\n", 2);
    osip_free(text);
    return err;
}

enum sip_err page_find_fault(struct page *page, uint16_t status, const char *what)
{
    if (page->m->status != 0)
        return SIP_EGARBAGE;
    if (page->m->fault)
        return SIP_GOOD;
    page->m->fault = status;
    return page_add(page, SIP_FAULT, what, strlen(what));
}

/* ---- the lines of the head -------------------------------------------------------------------- */

/* The headers that are taken apart, and the short names of others. */
static const struct {
    const char *name;
    char compact;
    uint8_t header;
} known[] = {
    {"Via", 'v', H_VIA},
    {"From", 'f', H_FROM},
    {"To", 't', H_TO},
    {"Call-ID", 'i', H_CALL_ID},
    {"CSeq", 0, H_CSEQ},
    {"Contact", 'm', H_CONTACT},
    {"Record-Route", 0, H_RECORD_ROUTE},
    {"Content-Length", 'l', H_CONTENT_LENGTH},
    {"Content-Type", 'c', H_CONTENT_TYPE},
    {"Max-Forwards", 0, H_MAX_FORWARDS},
    {"Expires", 0, H_EXPIRES},
    {"Content-Encoding", 'e', H_OTHER},
    {"Event", 'o', H_OTHER},
    {"Allow-Events", 'u', H_OTHER},
    {"Refer-To", 'r', H_OTHER},
    {"Referred-By", 'b', H_OTHER},
    {"Subject", 's', H_OTHER},
    {"Supported", 'k', H_OTHER},
    {"Session-Expires", 'x', H_OTHER},
};
enum { KNOWN = sizeof known / sizeof known[0] };

static const char *end_of_line(const char *at, const char *end)
{
    do {
        at = memchr(at, '\n', (size_t)(end - at));
        if (!at)
            return end;
        at++;
    } while (at < end &&
             (*at == ' ' || *at == '\t')); /* a line that begins with a blank belongs to the one before */
    return at;
}

/* False: there is no colon, so it is no header. */
static bool take_apart(const char *at, const char *end, struct line *out)
{
    const char *colon = memchr(at, ':', (size_t)(end - at));
    if (!colon)
        return false;
    const char *value = colon + 1;
    while (value < end && is_blank(*value))
        value++;
    while (end > value && is_blank(end[-1]))
        end--;
    *out = (struct line){at, value, (size_t)(colon - at), (size_t)(end - value), H_OTHER};
    while (out->name_length > 0 && is_blank(at[out->name_length - 1]))
        out->name_length--;
    for (int i = 0; i < KNOWN; i++) {
        bool is_long = out->name_length == strlen(known[i].name) &&
                       strncasecmp(at, known[i].name, out->name_length) == 0;
        if (is_long || (out->name_length == 1 && (at[0] | 0x20) == known[i].compact)) {
            out->name = known[i].name;
            out->name_length = strlen(known[i].name);
            out->header = (enum header)known[i].header;
            break;
        }
    }
    return out->name_length > 0;
}

bool text_read_number(const char *text, size_t length, uint32_t most, uint32_t *out)
{
    uint64_t value = 0;
    if (length == 0)
        return false;
    for (size_t i = 0; i < length; i++) {
        if (text[i] < '0' || text[i] > '9')
            return false;
        value = value * 10 + (uint64_t)(text[i] - '0');
        if (value > UINT32_MAX)
            value = UINT32_MAX;
    }
    *out = (uint32_t)value;
    return value <= most;
}

/* Adds "Name: value" to what libosip2 reads: on one line, and outside of quotes without blanks that mean
 * nothing, for it does not expect them everywhere. */
static enum sip_err give_to_parser(struct head *head, const struct line *l)
{
    char *to = head->lines + head->used;
    bool is_quoted = false, is_escaped = false;
    if (l->name_length + l->value_length + 5 > sizeof head->lines - head->used)
        return SIP_EGARBAGE; /* thousands of lines of a few bytes */
    memcpy(to, l->name, l->name_length);
    to += l->name_length;
    *to++ = ':';
    *to++ = ' ';
    for (const char *c = l->value, *end = c + l->value_length; c < end; c++) {
        is_quoted ^= *c == '"' && !is_escaped;
        is_escaped = is_quoted && *c == '\\' && !is_escaped;
        if (!is_blank(*c))
            *to++ = *c;
        else if (is_quoted ||
                 (!strchr(" ;=", to[-1]) && !strchr(" \t\r\n;=", c[1]))) /* the last one is no blank */
            *to++ = ' ';
    }
    memcpy(to, "\r\n", 2);
    head->used = (size_t)(to + 2 - head->lines);
    return SIP_GOOD;
}

/* From or To. What an answer repeats is kept as it came. Where libosip2 refused the whole, it gets no
 * name. */
static enum sip_err give_party(struct head *head, struct line *kept, const struct line *l)
{
    struct line bare = *l;
    *kept = *l;
    const char *uri = head->is_reduced ? memrchr(l->value, '<', l->value_length) : NULL;
    if (uri) {
        bare.value = uri;
        bare.value_length -= (size_t)(uri - l->value);
    }
    return give_to_parser(head, &bare);
}

enum sip_err page_add_unfolded(struct page *page, enum sip_part part, const char *value, size_t length)
{
    enum sip_err err = page_add(page, part, value, length);
    char *added = (char *)page->m + page->m->size - 1 - length;
    for (size_t i = 0; err == SIP_GOOD && i < length; i++)
        if ((unsigned char)added[i] < ' ')
            added[i] = ' ';
    return err;
}

/* A header that the exchange does not take apart. */
static enum sip_err add_other(struct page *page, const struct line *l)
{
    enum sip_err err = page_add(page, SIP_OTHERS, l->name, l->name_length);
    if (err == SIP_GOOD)
        err = page_add(page, SIP_OTHERS, ": ", 2);
    if (err == SIP_GOOD)
        err = page_add_unfolded(page, SIP_OTHERS, l->value, l->value_length);
    return err == SIP_GOOD ? page_add(page, SIP_OTHERS, "\r\n", 2) : err;
}

static enum sip_err on_header(struct page *page, struct head *head, const struct line *l)
{
    uint32_t number, *count = &head->count[l->header];
    switch (l->header) {
    case H_FROM:
        return (*count)++ ? SIP_GOOD : give_party(head, &head->from, l);
    case H_TO:
        return (*count)++ ? SIP_GOOD : give_party(head, &head->to, l);
    case H_CALL_ID:
    case H_CSEQ:
        return (*count)++ ? SIP_GOOD : give_to_parser(head, l);
    case H_CONTENT_LENGTH:
        if ((*count)++ || !text_read_number(l->value, l->value_length, UINT32_MAX, &head->length))
            head->has_bad_length = true;
        return SIP_GOOD;
    case H_CONTENT_TYPE:
        head->type = *l;
        return SIP_GOOD;
    case H_MAX_FORWARDS:
        head->has_bad_hops = !text_read_number(l->value, l->value_length, 255, &number);
        page->m->hops_left = head->has_bad_hops ? 70 : (uint8_t)number;
        return SIP_GOOD;
    case H_EXPIRES:
        snprintf(head->expires, sizeof head->expires, "%.*s", (int)l->value_length, l->value);
        return SIP_GOOD;
    case H_OTHER:
        return add_other(page, l);
    case H_CONTACT:
    case H_RECORD_ROUTE:
        return head->is_reduced ? SIP_GOOD : give_to_parser(head, l);
    default:
        return give_to_parser(head, l);
    }
}

enum sip_err head_sort_lines(struct page *page, struct head *head, const char *at, const char *end)
{
    struct line l;
    enum sip_err err = SIP_GOOD;
    for (const char *next; err == SIP_GOOD && at < end; at = next) {
        next = end_of_line(at, end);
        if (take_apart(at, next, &l))
            err = on_header(page, head, &l);
    }
    return err;
}
