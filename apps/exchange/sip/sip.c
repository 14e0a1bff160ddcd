/* sip.c - SIP messages: their words, their texts, and how they are written. sip_parse.c reads them. */
#include "sip.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/time.h>
#include <arpa/inet.h>
#include <osipparser2/osip_parser.h>

static const char *const method_names[] = {
    [SIP_OTHER] = "",          [SIP_INVITE] = "INVITE", [SIP_ACK] = "ACK",
    [SIP_BYE] = "BYE",         [SIP_CANCEL] = "CANCEL", [SIP_REGISTER] = "REGISTER",
    [SIP_OPTIONS] = "OPTIONS", [SIP_INFO] = "INFO",     [SIP_UPDATE] = "UPDATE",
    [SIP_REFER] = "REFER",     [SIP_NOTIFY] = "NOTIFY", [SIP_MESSAGE] = "MESSAGE",
};

const char sip_allow[] =
    "Allow: INVITE, ACK, CANCEL, BYE, OPTIONS, INFO, UPDATE, REFER, NOTIFY, MESSAGE, REGISTER\r\n"
    "Supported: replaces\r\n";

enum sip_method sip_method_of(const char *name)
{
    for (int m = SIP_INVITE; m < SIP_METHODS; m++)
        if (strcmp(name, method_names[m]) == 0)
            return (enum sip_method)m;
    return SIP_OTHER;
}

const char *sip_method_name(enum sip_method method)
{
    return method_names[method];
}

const char *sip_reason(unsigned status)
{
    static const struct {
        unsigned status;
        const char *reason;
    } known[] = {
        {100, "Trying"},
        {180, "Ringing"},
        {183, "Session Progress"},
        {200, "OK"},
        {202, "Accepted"},
        {302, "Moved Temporarily"},
        {400, "Bad Request"},
        {401, "Unauthorized"},
        {403, "Forbidden"},
        {404, "Not Found"},
        {405, "Method Not Allowed"},
        {407, "Proxy Authentication Required"},
        {408, "Request Timeout"},
        {414, "Request-URI Too Long"},
        {416, "Unsupported URI Scheme"},
        {420, "Bad Extension"},
        {480, "Temporarily Unavailable"},
        {481, "Call/Transaction Does Not Exist"},
        {482, "Loop Detected"},
        {483, "Too Many Hops"},
        {486, "Busy Here"},
        {487, "Request Terminated"},
        {488, "Not Acceptable Here"},
        {489, "Bad Event"},
        {491, "Request Pending"},
        {500, "Server Internal Error"},
        {501, "Not Implemented"},
        {503, "Service Unavailable"},
        {505, "Version Not Supported"},
        {513, "Message Too Large"},
        {603, "Decline"},
    };
    static const char *const classes[] = {"Progress", "OK", "Moved", "Refused", "Server Failure", "Declined"};
    for (size_t i = 0; i < sizeof known / sizeof known[0]; i++)
        if (known[i].status == status)
            return known[i].reason;
    return status >= 100 && status < 700 ? classes[status / 100 - 1] : "Unknown";
}

bool sip_ip_parse(const char *text, uint32_t *ip)
{
    struct in_addr address;
    if (inet_pton(AF_INET, text, &address) != 1)
        return false;
    *ip = ntohl(address.s_addr);
    return true;
}

char *sip_address_text(struct sip_address a, char out[static 22])
{
    snprintf(out, 22, "%u.%u.%u.%u:%u", a.ip >> 24, a.ip >> 16 & 255, a.ip >> 8 & 255, a.ip & 255, a.port);
    return out;
}

char *sip_escape(const char *user, char out[static SIP_ESCAPED_MAX])
{
    char *to = out;
    for (; *user && to < out + SIP_ESCAPED_MAX - 4; user++) {
        unsigned char c = (unsigned char)*user;
        if ((c >= '0' && c <= '9') || ((c | 0x20) >= 'a' && (c | 0x20) <= 'z') ||
            strchr("-_.!~*'()&=+$,;?/", c))
            *to++ = (char)c;
        else
            to += sprintf(to, "%%%02X", c);
    }
    *to = '\0';
    return out;
}

/* A Binding request or indication: type, length of the attributes, cookie, transaction (RFC 5389, 6). */
static bool is_stun_binding(const unsigned char *bytes, size_t length)
{
    enum { HEADER = 20, REQUEST = 0x01, INDICATION = 0x11 };
    return length >= HEADER && bytes[0] == 0 && (bytes[1] == REQUEST || bytes[1] == INDICATION) &&
           (size_t)(bytes[2] << 8 | bytes[3]) == length - HEADER &&
           memcmp(bytes + 4, "\x21\x12\xa4\x42", 4) == 0;
}

/* Most telephones send empty lines; others blanks, zeros, an empty datagram or STUN (RFC 5626, 3.5). */
bool sip_is_keep_alive(const char *bytes, size_t length)
{
    static const char padding[] = {'\r', '\n', ' ', '\t', '\0'}, of_exosip[] = "jaK";
    size_t at = 0;
    while (at < length && memchr(padding, bytes[at], sizeof padding))
        at++;
    return at == length || (length == sizeof of_exosip && memcmp(bytes, of_exosip, length) == 0) ||
           is_stun_binding((const unsigned char *)bytes, length);
}

/* ---- the texts of a message ------------------------------------------------------------------- */

const char *sip_text(const struct sip_message *message, enum sip_part part)
{
    return message->at[part] ? (const char *)message + message->at[part] : "";
}

const char *sip_header(const struct sip_message *message, const char *name, int index, size_t *length)
{
    const size_t name_length = strlen(name);
    for (const char *line = sip_text(message, SIP_OTHERS), *end; *line; line = end + 2) {
        end = strstr(line, "\r\n");
        if (strncasecmp(line, name, name_length) != 0 || line[name_length] != ':' || index-- > 0)
            continue;
        line += name_length + 2;
        *length = (size_t)(end - line);
        return line;
    }
    return NULL;
}

bool sip_contact(const struct sip_message *message, int index, struct sip_contact *out)
{
    if (index >= message->contact_count)
        return false;
    if (index > 0) {
        memcpy(out, sip_text(message, SIP_MORE_CONTACTS) + (size_t)(index - 1) * sizeof *out, sizeof *out);
        return true;
    }
    memcpy(out->uri, message->contact, sizeof out->uri);
    out->at = message->contact_at;
    out->expires_s = message->expires_s;
    return true;
}

/* Copies the parameter `name` among those in `text`, which are parted by semicolons. */
static bool copy_parameter(const char *text, size_t length, const char *name, char out[static SIP_TAG_MAX])
{
    const size_t name_length = strlen(name);
    for (const char *at = text, *end = text + length; (at = memchr(at, ';', (size_t)(end - at)));) {
        at += 1 + strspn(at + 1, " ");
        if (strncasecmp(at, name, name_length) != 0 || at[name_length] != '=')
            continue;
        at += name_length + 1;
        size_t size = strcspn(at, "; \r");
        if (size >= SIP_TAG_MAX)
            return false;
        memcpy(out, at, size);
        out[size] = '\0';
        return true;
    }
    return false;
}

bool sip_replaces(const struct sip_message *message, struct sip_replaces *out)
{
    size_t length;
    const char *value = sip_header(message, "Replaces", 0, &length);
    if (!value && message->at[SIP_URI_REPLACES]) {
        value = sip_text(message, SIP_URI_REPLACES);
        length = strlen(value);
    }
    size_t id_length = value ? strcspn(value, "; \r") : 0;
    if (id_length == 0 || id_length >= sizeof out->call_id)
        return false;
    memcpy(out->call_id, value, id_length);
    out->call_id[id_length] = '\0';
    return copy_parameter(value, length, "to-tag", out->to_tag) &&
           copy_parameter(value, length, "from-tag", out->from_tag);
}

struct sip_body sip_body_of(const struct sip_message *message)
{
    if (message->body_length == 0)
        return (struct sip_body){0};
    return (struct sip_body){sip_text(message, SIP_CONTENT_TYPE), sip_text(message, SIP_CONTENT),
                             message->body_length};
}

enum sip_err sip_prepare(void)
{
    if (parser_init() != 0)
        return SIP_ENOMEM;
    /* Turns all levels off. libosip2 must keep no function of ours: it outlives a version of the exchange. */
    osip_trace_initialize(OSIP_FATAL, NULL);
    return SIP_GOOD;
}

/* ---- writing ---------------------------------------------------------------------------------- */

/* Text that grows in somebody's buffer. When it no longer fits, `full` is set and stays so. */
struct writer {
    char *out;
    size_t room, used;
    bool full;
};

__attribute__((format(printf, 2, 3))) static void put(struct writer *w, const char *format, ...)
{
    if (w->full)
        return;
    va_list values;
    va_start(values, format);
    int wrote = vsnprintf(w->out + w->used, w->room - w->used, format, values);
    va_end(values);
    if (wrote < 0 || (size_t)wrote >= w->room - w->used)
        w->full = true;
    else
        w->used += (size_t)wrote;
}

/* The headers that one telephone says to the other. What they say to the exchange (Supported, Authorization,
 * Session-Expires) is not among them. */
static const char *const between_telephones[] = {
    "Accept",
    "Alert-Info",
    "Call-Info",
    "Content-Disposition",
    "Content-Encoding",
    "Content-Language",
    "Date",
    "Event",
    "Expires",
    "Info-Package",
    "MIME-Version",
    "Priority",
    "Reason",
    "Recv-Info",
    "Refer-Sub",
    "Refer-To",
    "Referred-By",
    "Reply-To",
    "Retry-After",
    "Subject",
    "Subscription-State",
    "Warning",
};

/* Writes the Event of a transfer with an id that is `shift` lower. False: it is another event, or has no id. */
static bool put_refer_event(struct writer *w, const char *value, size_t length, uint32_t shift)
{
    static const char refer[] = "refer";
    char id[SIP_TAG_MAX];
    if (strcspn(value, "; ") != strlen(refer) || strncasecmp(value, refer, strlen(refer)) != 0 ||
        !copy_parameter(value, length, "id", id))
        return false;
    put(w, "Event: refer;id=%u\r\n", (uint32_t)strtoul(id, NULL, 10) - shift);
    return true;
}

static void put_passed(struct writer *w, const struct sip_message *from, uint32_t refer_shift)
{
    size_t length;
    const char *value;
    for (size_t i = 0; from && i < sizeof between_telephones / sizeof between_telephones[0]; i++) {
        const char *name = between_telephones[i];
        const bool is_shifted = refer_shift != 0 && strcmp(name, "Event") == 0;
        for (int k = 0; (value = sip_header(from, name, k, &length)); k++)
            if (!is_shifted || !put_refer_event(w, value, length, refer_shift))
                put(w, "%s: %.*s\r\n", name, (int)length, value);
    }
}

static size_t put_body(struct writer *w, const struct sip_body *body)
{
    if (body->length > 0)
        put(w, "Content-Type: %s\r\n", body->type);
    put(w, "Content-Length: %zu\r\n\r\n", body->length);
    if (w->full || body->length > w->room - w->used)
        return 0;
    if (body->length > 0)
        memcpy(w->out + w->used, body->bytes, body->length);
    return w->used + body->length;
}

size_t sip_write_request(const struct sip_request *r, char *out, size_t room)
{
    struct writer w = {.out = out, .room = room, .full = room == 0};
    const char *method = sip_method_name(r->method);
    char local[22];
    sip_address_text(r->local, local);
    put(&w, "%s %s SIP/2.0\r\n", method, r->target);
    put(&w, "Via: SIP/2.0/UDP %s;branch=%s\r\n%s", local, r->branch, r->routes ? r->routes : "");
    put(&w, "Max-Forwards: %d\r\n", 70 - r->hops_used);
    put(&w, "From: %s\r\nTo: %s\r\nCall-ID: %s\r\n", r->from, r->to, r->call_id);
    put(&w, "CSeq: %u %s\r\n", r->cseq, method);
    if (r->contact_user)
        put(&w, "Contact: <sip:%s@%s>\r\n", r->contact_user, local);
    put(&w, "%s", r->method == SIP_INVITE ? sip_allow : "");
    put_passed(&w, r->passed, r->refer_shift);
    return put_body(&w, &r->body);
}

static const struct sip_message *request_of(const struct sip_response *r)
{
    return (const struct sip_message *)r->head;
}

/* Where it says what the exchange speaks. */
static bool has_allow(const struct sip_response *r)
{
    return r->status == 405 || r->status == 501 ||
           (r->status / 100 == 2 &&
            (request_of(r)->method == SIP_INVITE || request_of(r)->method == SIP_OPTIONS));
}

size_t sip_write_response(const struct sip_response *r, char *out, size_t room)
{
    struct writer w = {.out = out, .room = room, .full = room == 0};
    const struct sip_message *m = request_of(r);
    put(&w, "SIP/2.0 %u %s\r\n", r->status, r->reason ? r->reason : sip_reason(r->status));
    put(&w, "%s%s", sip_text(m, SIP_VIAS), sip_text(m, SIP_RECORD_ROUTES));
    put(&w, "From: %s\r\nTo: %s", sip_text(m, SIP_FROM), sip_text(m, SIP_TO));
    if (r->to_tag && !m->at[SIP_TO_TAG])
        put(&w, ";tag=%s", r->to_tag);
    put(&w, "\r\nCall-ID: %s\r\nCSeq: ", sip_text(m, SIP_CALL_ID));
    if (m->at[SIP_NUMBER])
        put(&w, "%s %s\r\n", sip_text(m, SIP_NUMBER), sip_text(m, SIP_METHOD));
    else
        put(&w, "%u %s\r\n", m->head.cseq, sip_text(m, SIP_METHOD));
    if (r->contact) {
        put(&w, "Contact: <%s>", r->contact);
        if (r->expires_s >= 0)
            put(&w, ";expires=%d", r->expires_s);
        put(&w, "\r\n");
    }
    put(&w, "%s%s", has_allow(r) ? sip_allow : "", r->others ? r->others : "");
    put_passed(&w, r->passed, 0);
    return put_body(&w, &r->body);
}
