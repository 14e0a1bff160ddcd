/* exchange/sip_lines.h - a message that is being read: the lines of its head, and the texts that are kept of
 * it. sip_parse.c takes apart what is in the lines; nobody else includes this. */
#ifndef EXCHANGE_SIP_LINES_H
#define EXCHANGE_SIP_LINES_H

#include "sip.h"

/* ---- texts ---- */

/* Control characters are refused, for these texts are written out again, and a line end inside one would be a
 * line of its own. */
bool text_is_clean(const char *text);

/* Reads a decimal number up to `most` that is the whole of the text. */
bool text_read_number(const char *text, size_t length, uint32_t most, uint32_t *out);

static inline bool is_blank(char c)
{
    return c == ' ' || c == '\t' || c == '\r' || c == '\n';
}

/* The message that is being read, and the room that it has. */
struct page {
    struct sip_message *m;
    size_t room;
};

/* Adds to the text of `part`, which is either new or the last one that was written. */
enum sip_err page_add(struct page *page, enum sip_part part, const char *text, size_t length);

enum sip_err page_add_text(struct page *page, enum sip_part part, const char *text);

/* Text that libosip2 allocated, as it is or as the line `name`. Frees it. */
enum sip_err page_add_made(struct page *page, enum sip_part part, const char *name, char *text);

/* A value as it came, but on one line. */
enum sip_err page_add_unfolded(struct page *page, enum sip_part part, const char *value, size_t length);

/* The first fault is the one that is told. A response that is wrong is garbage: nobody asks again. */
enum sip_err page_find_fault(struct page *page, uint16_t status, const char *what);

/* ---- the head ---- */

enum header {
    H_OTHER,
    H_VIA,
    H_FROM,
    H_TO,
    H_CALL_ID,
    H_CSEQ,
    H_CONTACT,
    H_RECORD_ROUTE,
    H_CONTENT_LENGTH,
    H_CONTENT_TYPE,
    H_MAX_FORWARDS,
    H_EXPIRES,
    HEADERS
};

/* One header: lent from the datagram, the value folded as it came. */
struct line {
    const char *name, *value;
    size_t name_length, value_length;
    enum header header;
};

/* What the head says, line by line. `lines` is what libosip2 gets. */
struct head {
    char lines[SIP_DATAGRAM_MAX + 1024];
    size_t used;
    bool is_reduced;         /* libosip2 refused the whole: it gets only what an answer needs */
    uint32_t count[HEADERS]; /* how often each is there; this and what follows is zeroed */
    uint32_t length;         /* Content-Length */
    bool has_bad_length, has_bad_hops;
    struct line type, from, to; /* type: Content-Type */
    char expires[16];
};

/* Sorts the lines between `at` and `end`. */
enum sip_err head_sort_lines(struct page *page, struct head *head, const char *at, const char *end);

#endif
