/* exchange/sip.h - SIP messages: from a datagram into a plain struct, and back into bytes.
 *
 * A parsed message is a struct with its texts behind it, in one block of memory. It holds no pointers, so it
 * can be copied, kept, and given to another process as it is. What is written goes into the caller's buffer.
 * There is no memory, no clock and no socket here, and no opinion on what a message means in a dialog: that
 * is dialog.h.
 *
 * The reading is done by libosip2's parser. It keeps no state between messages, so any number of threads may
 * parse at the same time once sip_prepare() has run; but it works in memory from malloc, which it gives back
 * before sip_parse() returns. So a process that is killed in the middle of sip_parse() leaks: parse in the
 * process that listens, and send the parsed message on.
 *
 * Source: RFC 3261, and RFC 3581 for rport. */
#ifndef EXCHANGE_SIP_H
#define EXCHANGE_SIP_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Bounds, the closing zero included. A request with a longer part can be answered, but not carried out: see
 * sip_message.fault. */
enum {
    SIP_DATAGRAM_MAX = 65535, /* a whole message, received or sent */
    SIP_PARTY_MAX = 256,      /* a From or To value, tag included */
    SIP_URI_MAX = 512,
    SIP_ROUTES_MAX = 512, /* the Route lines of a dialog */
    SIP_CALL_ID_MAX = 160,
    SIP_TAG_MAX = 128,
    SIP_USER_MAX = 64,
    SIP_HOST_MAX = 96,
    SIP_CONTACTS_MAX = 8,
};

/* How reading fails. */
enum sip_err {
    SIP_GOOD = 0,
    /* Not SIP, or cut short, or nobody can be answered: Via, From, To, Call-ID or CSeq is not readable. */
    SIP_EGARBAGE = -1,
    SIP_ETOOBIG = -2, /* it does not fit in the room that the caller gave */
    SIP_ENOMEM = -3,  /* libosip2 got no memory */
};

enum sip_method {
    SIP_OTHER, /* a method that the exchange does not speak; SIP_METHOD has its name */
    SIP_INVITE,
    SIP_ACK,
    SIP_BYE,
    SIP_CANCEL,
    SIP_REGISTER,
    SIP_OPTIONS,
    SIP_INFO,
    SIP_UPDATE,
    SIP_REFER,
    SIP_NOTIFY,
    SIP_MESSAGE,
    SIP_METHODS
};

/* An IPv4 address and UDP port, both in host byte order. */
struct sip_address {
    uint32_t ip;
    uint16_t port;
};

enum sip_scheme {
    SIP_SCHEME_SIP,
    SIP_SCHEME_TEL,   /* `user` is the number without its visual separators */
    SIP_SCHEME_OTHER, /* sips:, urn: and the like: `user` and `host` are empty */
};

/* The parts of a URI, `user` with its %-escapes undone. `port` is 0 when the URI names none. */
struct sip_uri {
    char user[SIP_USER_MAX];
    char host[SIP_HOST_MAX];
    uint16_t port;
    uint8_t scheme; /* enum sip_scheme */
};

/* The texts of a message, see sip_text(). */
enum sip_part {
    SIP_VIAS,          /* whole lines; of a request with received and rport filled in on the first */
    SIP_RECORD_ROUTES, /* whole lines */
    SIP_FROM,          /* values, as written */
    SIP_TO,
    SIP_CALL_ID,
    SIP_METHOD, /* CSeq's */
    SIP_NUMBER, /* CSeq's, if it is more than one may have */
    SIP_FROM_TAG,
    SIP_TO_TAG,
    SIP_FAULT,     /* what is wrong with a request that has a fault, as a reason phrase */
    SIP_FROM_NAME, /* From's display name, with its quotes */
    SIP_BRANCH,    /* of the first Via */
    SIP_ROUTES,    /* whole lines "Route: ...": the way of a dialog that this message makes */
    SIP_OTHERS,    /* whole lines, unfolded: all headers that have no place elsewhere; see sip_header() */
    SIP_CONTENT_TYPE,
    SIP_CONTENT, /* the body: `body_length` bytes, as they came */
    SIP_MORE_CONTACTS,
    SIP_URI_REPLACES, /* the request URI's Replaces header, which some telephones take over from a Refer-To */
    SIP_PARTS
};

/* What only an answer needs, beside the texts up to SIP_FAULT. */
struct sip_head {
    struct sip_address reply_to; /* where the response goes, or this one if it was passed on (RFC 3581) */
    uint32_t cseq;
};

/* One message. */
struct sip_message {
    struct sip_head head;      /* stands first, so that who has it has the message */
    uint32_t size;             /* of the block, texts included; 0: there are none */
    struct sip_address source; /* who sent the datagram */
    struct sip_address
        reply_to;           /* where its response goes, or this response if it was passed on (RFC 3581) */
    enum sip_method method; /* of a request; of a response, what it answers */
    uint16_t status;        /* 100 to 699; 0: this is a request */
    uint16_t fault;         /* of a request that cannot be carried out: the status that says why. 0: none */
    int32_t expires_s;      /* Contact's parameter, else the Expires header; -1: neither, or not readable */
    uint8_t hops_left;      /* Max-Forwards; 70: there is none */
    uint8_t contact_count;  /* at most SIP_CONTACTS_MAX; 0 also where "*" stands */
    uint16_t body_length;
    struct sip_uri target; /* the request URI */
    struct sip_uri from;
    struct sip_uri to;
    struct sip_uri contact_at;  /* `contact` taken apart */
    struct sip_address hop;     /* where the first of SIP_ROUTES is; 0: there is none, or it has no address */
    char contact[SIP_URI_MAX];  /* the first Contact's URI, or "*" */
    char account[SIP_USER_MAX]; /* whose password came with it; "" until the guard has checked that */
    uint32_t at[SIP_PARTS];     /* where the texts begin; 0: there is none */
};

/* One of the texts, lent as long as the message stays where it is. "" if the message has none. */
const char *sip_text(const struct sip_message *message, enum sip_part part);

/* The value of the header `name` among SIP_OTHERS, for example "Authorization", and its length; the
 * `index`-th of them, from 0. NULL if there is none. Lent, and a line end follows it. */
const char *sip_header(const struct sip_message *message, const char *name, int index, size_t *length);

/* One of a message's Contacts. */
struct sip_contact {
    char uri[SIP_URI_MAX];
    struct sip_uri at;
    int32_t expires_s; /* as in sip_message */
};

/* Writes Contact number `index`, from 0, to `*out`. False if there are fewer. */
bool sip_contact(const struct sip_message *message, int index, struct sip_contact *out);

/* The dialog that an INVITE wants to take the place of (RFC 3891), as who is asked knows it. */
struct sip_replaces {
    char call_id[SIP_CALL_ID_MAX];
    char to_tag[SIP_TAG_MAX];
    char from_tag[SIP_TAG_MAX];
};

/* Reads the Replaces header, also one in the request URI. False: there is none, or it is not readable. */
bool sip_replaces(const struct sip_message *message, struct sip_replaces *out);

/* A body to pass on. `bytes` is lent; {0} is no body. */
struct sip_body {
    const char *type;
    const char *bytes;
    size_t length;
};

/* Makes libosip2 ready and silent (it would print its complaints on stdout). Call it once, before the
 * first sip_parse(), while no other thread parses. SIP_GOOD or SIP_ENOMEM. */
enum sip_err sip_prepare(void);

/* Reads the datagram `bytes` that came from `source` into `out`, which has room for `room` bytes. On SIP_GOOD
 * it is filled; otherwise its content is undefined. `bytes` may hold anything. Needs SIP_PARSER_STACK bytes
 * of stack. Any thread. */
enum { SIP_PARSER_STACK = 320 << 10 };
enum sip_err sip_parse(const char *bytes, size_t length, struct sip_address source, struct sip_message *out,
                       size_t room);

/* Whether a datagram only keeps the telephone's way through a NAT or firewall open. It gets no answer. */
bool sip_is_keep_alive(const char *bytes, size_t length);

/* The body of `message`, lent as long as the message stays where it is. */
struct sip_body sip_body_of(const struct sip_message *message);

/* The method that `name` spells (SIP is case-sensitive here), and back ("" for SIP_OTHER). */
enum sip_method sip_method_of(const char *name);
const char *sip_method_name(enum sip_method method);

/* The reason phrase of `status`, or that of its class. */
const char *sip_reason(unsigned status);

/* Reads a dotted IPv4 address. False if `text` is none; `*ip` is then untouched. */
bool sip_ip_parse(const char *text, uint32_t *ip);

/* Writes `address` as "127.0.0.1:5060" into `out`, 22 bytes at least, and gives `out`. */
char *sip_address_text(struct sip_address address, char out[static 22]);

/* Writes `user` as it may stand in a URI, odd characters as %-escapes, into `out`, and gives `out`. */
enum { SIP_ESCAPED_MAX = 3 * SIP_USER_MAX };
char *sip_escape(const char *user, char out[static SIP_ESCAPED_MAX]);

/* What the exchange speaks, as a line: stands in INVITE, its 2xx, and the answer to OPTIONS. */
extern const char sip_allow[];

/* A request to write. The texts are lent for the call; those that are NULL leave their line out. */
struct sip_request {
    enum sip_method method;
    uint32_t cseq;
    const char *target; /* the request URI */
    const char *branch; /* "z9hG4bK..." */
    const char *from;   /* values with their tags */
    const char *to;
    const char *call_id;
    struct sip_address local; /* for Via and, unless 0, Contact */
    const char *contact_user; /* NULL: no Contact */
    int hops_used;            /* Max-Forwards is 70 less this */
    const char *routes;       /* whole lines */
    struct sip_body body;
    const struct sip_message *passed; /* its headers that are for the other telephone are added; NULL: none */
    uint32_t refer_shift;             /* is subtracted from the id of its "Event: refer" */
};

/* Writes `request` into `out`. Gives its length, or 0 when it does not fit. */
size_t sip_write_request(const struct sip_request *request, char *out, size_t room);

/* A response to write. */
struct sip_response {
    uint16_t status;
    const struct sip_head *head; /* of the request that it answers */
    const char *reason;          /* NULL: that of the status */
    const char *to_tag;          /* added to To if that has no tag yet; NULL: none */
    const char *contact;         /* a URI; NULL: no Contact */
    int32_t expires_s;           /* Contact's expires; < 0: none */
    const char *others;          /* whole lines; NULL: none */
    struct sip_body body;
    const struct sip_message *passed; /* as in sip_request */
};

/* Writes `response` into `out`. Gives its length, or 0 when it does not fit. */
size_t sip_write_response(const struct sip_response *response, char *out, size_t room);

#endif
