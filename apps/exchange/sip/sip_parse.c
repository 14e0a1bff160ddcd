/* sip_parse.c - reads SIP messages with libosip2's parser.
 *
 * A request that cannot be carried out is read as far as its answer needs it, and has a fault. */
#include "sip_lines.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/time.h>
#include <osipparser2/osip_parser.h>

/* ---- what libosip2 took apart ----------------------------------------------------------------- */

/* Copies a text that has a bound. False if it is longer. */
static bool copy(char *out, size_t room, const char *text)
{
    size_t length = text ? strlen(text) : 0;
    if (length >= room)
        return false;
    memcpy(out, text ? text : "", length + 1);
    return true;
}

static bool read_port(const char *text, uint16_t *out)
{
    uint32_t port = 0;
    if (text && (!text_read_number(text, strlen(text), 65535, &port) || port == 0))
        return false;
    *out = (uint16_t)port;
    return true;
}

/* The number in a tel: URI, up to its parameters. False if it is too long. */
static bool read_number_uri(const char *text, char *out, size_t room)
{
    size_t used = 0;
    for (; *text && *text != ';'; text++) {
        if (strchr("-.()", *text))
            continue;
        if (used + 1 == room)
            return false;
        out[used++] = *text;
    }
    out[used] = '\0';
    return true;
}

/* False, and `*out` is empty: a part is too long, or no port. */
static bool read_uri(const osip_uri_t *uri, struct sip_uri *out)
{
    bool is_good = true;
    *out = (struct sip_uri){.scheme = SIP_SCHEME_OTHER};
    if (!uri || !uri->scheme)
        return false;
    if (strcasecmp(uri->scheme, "tel") == 0 && uri->string) {
        out->scheme = SIP_SCHEME_TEL;
        is_good = read_number_uri(uri->string, out->user, sizeof out->user);
    } else if (strcasecmp(uri->scheme, "sip") == 0 && uri->host) {
        out->scheme = SIP_SCHEME_SIP;
        is_good = copy(out->user, sizeof out->user, uri->username) &&
                  copy(out->host, sizeof out->host, uri->host) && read_port(uri->port, &out->port) &&
                  text_is_clean(out->user) && text_is_clean(out->host);
    }
    if (!is_good)
        *out = (struct sip_uri){.scheme = out->scheme};
    return is_good;
}

/* NULL: there is none of that name. */
static osip_generic_param_t *parameter(const osip_list_t *all, const char *name)
{
    osip_generic_param_t *found;
    for (int i = 0; (found = osip_list_get(all, i)); i++)
        if (found->gname && strcasecmp(found->gname, name) == 0)
            return found;
    return NULL;
}

/* Notes in a request's first Via where it really came from, and finds out where the response must go. */
static bool stamp_via(osip_via_t *via, struct sip_address source, struct sip_address *reply_to)
{
    char ip[22];
    uint16_t port;
    uint32_t host;
    if (!read_port(via->port, &port))
        return false;
    *reply_to = (struct sip_address){source.ip, port ? port : 5060};

    *strchr(sip_address_text(source, ip), ':') = '\0';
    osip_generic_param_t *rport = parameter(&via->via_params, "rport");
    osip_generic_param_t *received = parameter(&via->via_params, "received");
    bool elsewhere = !sip_ip_parse(via->host, &host) || host != source.ip;
    if (rport && !rport->gvalue) {
        char text[8];
        snprintf(text, sizeof text, "%u", source.port);
        rport->gvalue = osip_strdup(text);
        reply_to->port = source.port;
    }
    if (!received && (elsewhere || rport))
        osip_via_set_received(via, osip_strdup(ip));
    return true;
}

/* Where the sender of the second Via waits: an answer to what was only passed on goes there. */
static void find_previous(osip_via_t *via, struct sip_address *reply_to)
{
    uint16_t port;
    osip_generic_param_t *rport = parameter(&via->via_params, "rport");
    osip_generic_param_t *received = parameter(&via->via_params, "received");
    if (sip_ip_parse(received && received->gvalue ? received->gvalue : via->host, &reply_to->ip) &&
        read_port(rport && rport->gvalue ? rport->gvalue : via->port, &port))
        reply_to->port = port ? port : 5060;
}

static enum sip_err read_vias(osip_message_t *sip, struct page *page)
{
    osip_via_t *first = osip_list_get(&sip->vias, 0);
    if (!first || !first->host)
        return SIP_EGARBAGE;
    if (page->m->status == 0 && !stamp_via(first, page->m->source, &page->m->head.reply_to))
        return SIP_EGARBAGE;
    if (page->m->status != 0 && osip_list_size(&sip->vias) > 1)
        find_previous(osip_list_get(&sip->vias, 1), &page->m->head.reply_to);
    const osip_generic_param_t *branch = parameter(&first->via_params, "branch");
    enum sip_err err = page_add_text(page, SIP_BRANCH, branch ? branch->gvalue : NULL);
    for (int i = 0; err == SIP_GOOD && i < osip_list_size(&sip->vias); i++) {
        char *text = NULL;
        osip_via_to_str(osip_list_get(&sip->vias, i), &text);
        err = page_add_made(page, SIP_VIAS, "Via: ", text);
    }
    return err;
}

/* The way of a dialog: Record-Route's order for who is called, the other way round for who calls (RFC 3261,
 * 12.1). */
static enum sip_err read_routes(osip_message_t *sip, struct page *page)
{
    struct sip_uri hop;
    struct sip_message *m = page->m;
    enum sip_err err = SIP_GOOD;
    const int count = osip_list_size(&sip->record_routes);
    for (int i = 0; err == SIP_GOOD && i < count; i++) {
        char *text = NULL;
        osip_record_route_to_str(osip_list_get(&sip->record_routes, i), &text);
        err = page_add_made(page, SIP_RECORD_ROUTES, "Record-Route: ", text);
    }
    for (int i = 0; err == SIP_GOOD && i < count; i++) {
        char *text = NULL;
        osip_record_route_t *route = osip_list_get(&sip->record_routes, m->status ? count - 1 - i : i);
        osip_record_route_to_str(route, &text);
        err = page_add_made(page, SIP_ROUTES, "Route: ", text);
        if (i == 0 && read_uri(route->url, &hop) && sip_ip_parse(hop.host, &m->hop.ip))
            m->hop.port = hop.port ? hop.port : 5060;
    }
    return err;
}

static enum sip_err read_party(const struct line *as_written, osip_from_t *party, struct page *page,
                               enum sip_part part, struct sip_uri *uri)
{
    if (!party || !as_written->value)
        return SIP_EGARBAGE;
    const osip_generic_param_t *tag = parameter(&party->gen_params, "tag");
    enum sip_err err = page_add_unfolded(page, part, as_written->value, as_written->value_length);
    if (err == SIP_GOOD)
        err = page_add_text(page, part == SIP_FROM ? SIP_FROM_TAG : SIP_TO_TAG, tag ? tag->gvalue : NULL);
    if (err == SIP_GOOD && !read_uri(party->url, uri) && uri->scheme != SIP_SCHEME_OTHER)
        err = page_find_fault(page, 400, "Address In From Or To Cannot Be Used");
    return err;
}

static enum sip_err read_parties(osip_message_t *sip, const struct head *head, struct page *page)
{
    char *text = NULL;
    struct sip_message *m = page->m;
    if (!sip->call_id || !sip->call_id->number || osip_call_id_to_str(sip->call_id, &text) != 0)
        return SIP_EGARBAGE;
    enum sip_err err = page_add_made(page, SIP_CALL_ID, NULL, text);
    if (err == SIP_GOOD)
        err = read_party(&head->from, sip->from, page, SIP_FROM, &m->from);
    if (err == SIP_GOOD)
        err = read_party(&head->to, sip->to, page, SIP_TO, &m->to);
    if (err == SIP_GOOD)
        err = page_add_text(page, SIP_FROM_NAME, sip->from->displayname);
    if (err == SIP_GOOD &&
        (strlen(sip_text(m, SIP_CALL_ID)) >= SIP_CALL_ID_MAX - 2 ||
         strlen(sip_text(m, SIP_FROM)) >= SIP_PARTY_MAX || strlen(sip_text(m, SIP_TO)) >= SIP_PARTY_MAX ||
         strlen(sip_text(m, SIP_FROM_TAG)) >= SIP_TAG_MAX || strlen(sip_text(m, SIP_TO_TAG)) >= SIP_TAG_MAX))
        err = page_find_fault(page, 513, "From, To Or Call-ID Too Long");
    return err;
}

static enum sip_err read_cseq(const osip_message_t *sip, struct page *page)
{
    struct sip_message *m = page->m;
    const osip_cseq_t *cseq = sip->cseq;
    if (!cseq || !cseq->method || !cseq->number || !cseq->number[0] ||
        cseq->number[strspn(cseq->number, "0123456789")] != '\0')
        return SIP_EGARBAGE;
    m->method = sip_method_of(cseq->method);
    enum sip_err err = page_add_text(page, SIP_METHOD, cseq->method);
    if (err != SIP_GOOD || text_read_number(cseq->number, strlen(cseq->number), INT32_MAX, &m->head.cseq))
        return err;
    err = page_add_text(page, SIP_NUMBER, cseq->number);
    return err == SIP_GOOD ? page_find_fault(page, 400, "CSeq Too High") : err;
}

/* The request line. */
static enum sip_err read_target(const osip_message_t *sip, struct page *page)
{
    struct sip_message *m = page->m;
    if (strcmp(sip->sip_method, sip_text(m, SIP_METHOD)) != 0)
        return page_find_fault(page, 400, "CSeq Names Another Method");
    if (!sip->sip_version || strcasecmp(sip->sip_version, "SIP/2.0") != 0)
        return page_find_fault(page, 505, sip_reason(505));
    const osip_uri_header_t *replaces =
        sip->req_uri ? parameter(&sip->req_uri->url_headers, "Replaces") : NULL;
    if (replaces && replaces->gvalue && text_is_clean(replaces->gvalue)) {
        enum sip_err err = page_add_text(page, SIP_URI_REPLACES, replaces->gvalue);
        if (err != SIP_GOOD)
            return err;
    }
    if (read_uri(sip->req_uri, &m->target))
        return m->target.scheme == SIP_SCHEME_OTHER ? page_find_fault(page, 416, sip_reason(416)) : SIP_GOOD;
    return page_find_fault(page, 414, "Request-URI Cannot Be Used");
}

/* Seconds; what is no number counts as if it were not there (RFC 3261, 10.2.1.1). `text` may be NULL. */
static int32_t read_expires(const char *text)
{
    uint32_t seconds = 0;
    if (!text)
        return -1;
    if (text_read_number(text, strlen(text), INT32_MAX, &seconds))
        return (int32_t)seconds;
    return seconds > INT32_MAX ? INT32_MAX : -1;
}

static enum sip_err read_contact(osip_contact_t *contact, const char *expires, struct page *page,
                                 struct sip_contact *out)
{
    char *text = NULL;
    const osip_generic_param_t *own = parameter(&contact->gen_params, "expires");
    memset(out, 0, sizeof *out);
    read_uri(contact->url,
             &out->at); /* an address that is not usable is empty, and it is for others to say so */
    out->expires_s = read_expires(own && own->gvalue ? own->gvalue : expires);
    osip_uri_to_str(contact->url, &text);
    bool is_good = text && text_is_clean(text) && copy(out->uri, sizeof out->uri, text);
    osip_free(text);
    return is_good ? SIP_GOOD : page_find_fault(page, 513, "Contact Too Long");
}

/* The first stands in the message itself, others are an array behind it. */
static enum sip_err read_contacts(osip_message_t *sip, const char *expires, struct page *page)
{
    struct sip_message *m = page->m;
    struct sip_contact contact;
    const int count = osip_list_size(&sip->contacts);
    m->expires_s = read_expires(expires);
    for (int i = 0; i < count; i++) {
        osip_contact_t *c = osip_list_get(&sip->contacts, i);
        if (!c->url) {
            if (count > 1 || !c->displayname || strcmp(c->displayname, "*") != 0)
                return page_find_fault(page, 400, "Contact Cannot Be Read");
            memcpy(m->contact, "*", 2);
            return SIP_GOOD;
        }
        if (i == SIP_CONTACTS_MAX)
            return page_find_fault(page, 400, "Too Many Contacts");
        enum sip_err err = read_contact(c, expires, page, &contact);
        if (err == SIP_GOOD && !m->fault && i > 0)
            err = page_add(page, SIP_MORE_CONTACTS, (char *)&contact, sizeof contact);
        if (err != SIP_GOOD || m->fault)
            return err;
        m->contact_count++;
        if (i > 0)
            continue;
        memcpy(m->contact, contact.uri, sizeof m->contact);
        m->contact_at = contact.at;
        m->expires_s = contact.expires_s;
    }
    return SIP_GOOD;
}

static enum sip_err read_message(osip_message_t *sip, const struct head *head, struct page *page)
{
    enum sip_err err;
    if (!sip->sip_method && (sip->status_code < 100 || sip->status_code > 699))
        return SIP_EGARBAGE;
    page->m->status = sip->sip_method ? 0 : (uint16_t)sip->status_code;
    if ((err = read_cseq(sip, page)) != SIP_GOOD)
        return err;
    if ((err = read_vias(sip, page)) != SIP_GOOD)
        return err;
    if ((err = read_routes(sip, page)) != SIP_GOOD)
        return err;
    if ((err = read_parties(sip, head, page)) != SIP_GOOD)
        return err;
    if (sip->sip_method && (err = read_target(sip, page)) != SIP_GOOD)
        return err;
    return read_contacts(sip, head->expires, page);
}

/* ---- a datagram ------------------------------------------------------------------------------- */

static enum sip_err parse_lines(const struct head *head, struct page *page)
{
    osip_message_t *sip = NULL;
    if (osip_message_init(&sip) != 0)
        return SIP_ENOMEM;
    int parsed = osip_message_parse(sip, head->lines, head->used);
    enum sip_err err = SIP_EGARBAGE;
    if (parsed == 0)
        err = read_message(sip, head, page);
    else if (parsed == OSIP_NOMEM)
        err = SIP_ENOMEM;
    osip_message_free(sip);
    return err;
}

static enum sip_err read_body(const struct head *head, const char *bytes, size_t length, struct page *page)
{
    struct sip_message *m = page->m;
    const struct line *type = &head->type;
    if (head->has_bad_hops)
        return page_find_fault(page, 400, "Max-Forwards Is Wrong");
    if (head->has_bad_length || (head->count[H_CONTENT_LENGTH] && head->length > length))
        return page_find_fault(page, 400, "Content-Length Is Wrong");
    if (head->count[H_CONTENT_LENGTH])
        length = head->length;
    if (length == 0)
        return SIP_GOOD;
    if (type->value_length == 0)
        return page_find_fault(page, 400, "Content-Type Is Missing");
    m->body_length = (uint16_t)length;
    enum sip_err err = page_add_unfolded(page, SIP_CONTENT_TYPE, type->value, type->value_length);
    return err == SIP_GOOD ? page_add(page, SIP_CONTENT, bytes, length) : err;
}

/* Why a request may have been refused by libosip2, by what stands behind the method in its first line. */
static uint16_t fault_of_start(const char *at, size_t length)
{
    const char *version = memmem(at, length, " SIP/", 5), *colon = memchr(at, ':', length);
    if (version && strncmp(version, " SIP/2.0", 8) != 0)
        return 505;
    size_t scheme = 1;
    while (scheme < length && (isalnum((unsigned char)at[scheme]) || strchr("+-.", at[scheme])))
        scheme++;
    bool is_sip = length > 4 && strncasecmp(at, " sip", 4) == 0;
    return colon == at + scheme && scheme > 1 && !is_sip ? 416 : 400;
}

/* The first line. One that libosip2 refused gets another address, so that the rest can be read. */
static enum sip_err give_start(struct head *head, const char *at, const char *end, struct page *page)
{
    static const char line_end[] = " sip:unreadable SIP/2.0\r\n";
    size_t length = (size_t)(end - at);
    const char *first_end = memchr(at, '\r', length); /* libosip2 ends a line there */
    if (length + sizeof line_end > sizeof head->lines || (first_end && first_end != end - 2))
        return SIP_EGARBAGE;
    memcpy(head->lines, at, length);
    head->used = length;
    if (!head->is_reduced)
        return SIP_GOOD;
    if (length < 4 || strncmp(at, "SIP/", 4) == 0)
        return SIP_EGARBAGE;
    for (head->used = 0; head->used < length && !is_blank(at[head->used]);)
        head->used++;
    const uint16_t fault = fault_of_start(at + head->used, length - head->used);
    memcpy(head->lines + head->used, line_end, sizeof line_end - 1);
    head->used += sizeof line_end - 1;
    return page_find_fault(page, fault, fault == 400 ? "Malformed Header" : sip_reason(fault));
}

static enum sip_err read_datagram(const char *bytes, size_t length, size_t head_length, bool is_reduced,
                                  struct page *page)
{
    struct head head;
    head.is_reduced = is_reduced;
    memset(&head.count, 0, sizeof head - offsetof(struct head, count));
    const char *end = bytes + head_length - 2, *first = memchr(bytes, '\n', head_length) + 1;
    enum sip_err err = give_start(&head, bytes, first, page);
    if (err == SIP_GOOD)
        err = head_sort_lines(page, &head, first, end);
    if (err != SIP_GOOD)
        return err;
    if (sizeof head.lines - head.used < 3)
        return SIP_EGARBAGE;
    memcpy(head.lines + head.used, "\r\n", 3);
    head.used += 2;
    if ((err = parse_lines(&head, page)) != SIP_GOOD)
        return err;
    return read_body(&head, bytes + head_length, length - head_length, page);
}

/* Where the head ends (behind the empty line), or 0. */
static size_t head_end(const char *bytes, size_t length)
{
    const char *end = length < 4 ? NULL : memmem(bytes, length, "\r\n\r\n", 4);
    return end ? (size_t)(end - bytes) + 4 : 0;
}

enum sip_err sip_parse(const char *bytes, size_t length, struct sip_address source, struct sip_message *out,
                       size_t room)
{
    enum sip_err err = SIP_EGARBAGE;
    while (length >= 2 && bytes[0] == '\r' && bytes[1] == '\n') { /* RFC 3261, 7.5 */
        bytes += 2;
        length -= 2;
    }
    if (length > SIP_DATAGRAM_MAX || room < sizeof *out)
        return SIP_ETOOBIG;
    size_t end = head_end(bytes, length);
    if (end == 0 || memchr(bytes, '\0', end))
        return SIP_EGARBAGE;
    struct page page = {out, room};
    for (int attempt = 0; attempt < 2 && err == SIP_EGARBAGE; attempt++) {
        *out = (struct sip_message){.size = sizeof *out, .source = source, .expires_s = -1, .hops_left = 70};
        err = read_datagram(bytes, length, end, attempt > 0, &page);
    }
    return err;
}
