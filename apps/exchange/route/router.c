/* exchange/router.c - who gets a message: the call that has its Call-ID, the registrar, a new call, or nobody:
 * then it is answered here.
 *
 * The router has no state: calls.h knows which call has which Call-ID. */
#include "calls.h"
#include "exchange.h"
#include "talks.h"
#include "post.h"
#include "site.h"
#include <strings.h>

ES_ATOMS(registrar, shut);

enum { LONG_QUEUE = 100, LONG_WAIT_NS = 250000000 };

typedef struct {
    bool is_closed; /* no new calls: the exchange is about to end */
} router;

/* While the call can get no process, the message is dropped, and will be repeated. `send` is a function of
 * talks.contract. */
static void give_to_call(const char *key, es_err (*send)(es_term call, parcel *about), parcel *p)
{
    es_pid pid;
    if (calls_process(key, &pid) == ES_OK)
        send(es_lend(pid), p);
    else
        es_free(p);
}

static void begin_call(parcel *invite)
{
    es_pid pid;
    const es_err error = calls_process(sip_text(parcel_message(invite), SIP_CALL_ID), &pid);
    if (error == ES_OK) {
        telephone_begins(pid, invite);
        return;
    }
    if (error == ES_ELIMIT) /* other errors pass, and the caller repeats the INVITE */
        exchange_answer(parcel_message(invite), 503, NULL, -1);
    es_free(invite);
}

/* An INVITE that wants the place of a telephone in another call goes to that call, which knows whether it may. */
static void replace(parcel *invite, const struct sip_replaces *wanted)
{
    char key[SIP_CALL_ID_MAX];
    if (calls_find(wanted->call_id, key) == CALLS_OURS) {
        give_to_call(key, telephone_replaces, invite);
        return;
    }
    exchange_answer(parcel_message(invite), 481, NULL, -1);
    es_free(invite);
}

/* A request that belongs to no process, and is no INVITE that may begin a call. */
static void on_stray(parcel *p)
{
    const struct sip_message *m = parcel_message(p);
    switch (m->method) {
    case SIP_INVITE: /* a new call that cannot be, or a change of one that is not there */
        exchange_answer(m, m->at[SIP_TO_TAG] ? 481 : 503, NULL, -1);
        break;
    case SIP_REGISTER:
        exchange_give(registrar, p);
        return;
    case SIP_OPTIONS:
        exchange_answer(m, 200, NULL, -1);
        break;
    case SIP_MESSAGE:
        if (!m->at[SIP_TO_TAG]) {
            post_forward(m);
            break;
        }
        /* fallthrough */
    case SIP_BYE:
    case SIP_CANCEL:
    case SIP_INFO:
    case SIP_UPDATE:
    case SIP_REFER:
    case SIP_NOTIFY:
        exchange_answer(m, 481, NULL, -1);
        break;
    case SIP_ACK:
        break;
    default:
        exchange_answer(m, 405, NULL, -1);
        break;
    }
    es_free(p);
}

/* The answer to a text, or one that nobody waits for any more. */
static void on_stray_answer(parcel *p)
{
    post_return(parcel_message(p));
    es_free(p);
}

static bool may_begin(const router *self, const struct sip_message *m)
{
    return m->method == SIP_INVITE && !m->at[SIP_TO_TAG] && !self->is_closed;
}

/* Adds the values of a header that names extensions, but for what the exchange has. */
static size_t add_unsupported(const struct sip_message *m, const char *header, char *lines, size_t room,
                              size_t used)
{
    static const char known[] = "replaces";
    size_t length;
    const char *value;
    for (int i = 0; (value = sip_header(m, header, i, &length)); i++) {
        bool is_known = length == sizeof known - 1 && strncasecmp(value, known, length) == 0;
        if (!is_known && used + length + 5 < room)
            used += (size_t)snprintf(lines + used, room - used, "%.*s, ", (int)length, value);
    }
    return used;
}

/* What a request needs that the exchange has not: its answer names it (RFC 3261, 8.2.2.3). False: there is
 * something. */
static bool has_all_that_it_requires(const struct sip_message *m)
{
    char lines[500] = "Unsupported: ";
    const size_t begin = strlen(lines);
    size_t used = add_unsupported(m, "Require", lines, sizeof lines, begin);
    used = add_unsupported(m, "Proxy-Require", lines, sizeof lines, used);
    if (used == begin)
        return true;
    memcpy(lines + used - 2, "\r\n", 3);
    exchange_answer_with(m, 420, NULL, lines);
    return false;
}

/* Whether a request can be carried out; else it has its answer. ACK and CANCEL have no demands. */
static bool is_acceptable(const struct sip_message *m)
{
    if (m->method == SIP_ACK || m->method == SIP_CANCEL)
        return m->fault == 0 || m->method == SIP_CANCEL;
    if (m->fault)
        exchange_answer_with(m, m->fault, sip_text(m, SIP_FAULT), NULL);
    else if (m->hops_left == 0 && (m->method == SIP_INVITE || m->method == SIP_MESSAGE))
        exchange_answer(m, 483, NULL, -1);
    else
        return has_all_that_it_requires(m);
    return false;
}

/* When the exchange is too slow, telephones repeat their messages, and that makes it slower still. So the
 * calls that exist come first: a new one that has waited for half of SIP's pause is dropped, and its caller
 * asks again, less and less often. */
static bool is_too_much(const parcel *p)
{
    const struct sip_message *m = parcel_message(p);
    es_info me;
    return m->status == 0 && m->method == SIP_INVITE && !m->at[SIP_TO_TAG] &&
           es_now_ns() - p->arrived_ns > LONG_WAIT_NS && es_process_info(es_self(), &me) &&
           me.messages > LONG_QUEUE;
}

static void on_message(const router *self, parcel *p)
{
    const struct sip_message *m = parcel_message(p);
    struct sip_replaces wanted;
    char key[SIP_CALL_ID_MAX];
    if (is_too_much(p) || (m->status == 0 && !is_acceptable(m))) {
        es_free(p);
        return;
    }
    if (!p->is_stray && calls_find(sip_text(m, SIP_CALL_ID), key) == CALLS_OURS)
        give_to_call(key, telephone_sent, p);
    else if (m->status != 0)
        on_stray_answer(p);
    else if (!guard_admits(parcel_message(p)))
        es_free(p); /* it was asked for a password */
    else if (!may_begin(self, m))
        on_stray(p);
    else if (sip_replaces(m, &wanted))
        replace(p, &wanted);
    else
        begin_call(p);
}

static es_answer router_info(router *self, es_term message)
{
    parcel *p = parcel_in(message);
    if (!p)
        return es_unknown(message);
    on_message(self, p);
    return es_noreply();
}

static es_answer router_call(router *self, es_term request, es_from from)
{
    (void)from;
    if (!es_is(request, shut))
        return es_unknown(request);
    self->is_closed = true;
    return es_reply(es_am_ok);
}

ES_SERVER(router_server, router, .info = router_info, .call = router_call);
