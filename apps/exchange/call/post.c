/* exchange/post.c - text messages outside of calls. */
#include "post.h"
#include <inttypes.h>

enum { LINES_MAX = 2048, BRANCH_MAX = 40 };

static uint64_t hash_of(uint64_t hash, const char *text)
{
    for (; *text; text++)
        hash = (hash ^ (unsigned char)*text) * 0x100000001b3u;
    return hash;
}

/* The branch of the message with this Call-ID, CSeq and tag: the same when it is repeated, and for its
 * answer. Nobody else can tell it, so that nobody has us send answers to where he likes. */
static void write_branch(const struct sip_message *m, char out[static BRANCH_MAX])
{
    uint64_t hash = exchange->secret;
    hash = hash_of(hash ^ m->head.cseq, sip_text(m, SIP_CALL_ID));
    hash = hash_of(hash, sip_text(m, SIP_FROM_TAG)) ^ exchange->secret >> 7;
    snprintf(out, BRANCH_MAX, "z9hG4bKpost%016" PRIx64, hash * 0x9e3779b97f4a7c15u);
}

void post_forward(const struct sip_message *message)
{
    char branch[BRANCH_MAX];
    struct bindings *where = es_alloc(sizeof *where);
    const size_t room = message->size + SIP_URI_MAX + LINES_MAX;
    char *bytes = es_alloc(room);
    exchange_lookup(message->target.user, where);
    write_branch(message, branch);
    for (uint32_t i = 0; i < where->count; i++) {
        struct sip_request r = {.method = message->method,
                                .cseq = message->head.cseq,
                                .target = where->all[i].uri,
                                .branch = branch,
                                .from = sip_text(message, SIP_FROM),
                                .to = sip_text(message, SIP_TO),
                                .call_id = sip_text(message, SIP_CALL_ID),
                                .local = exchange->address,
                                .hops_used = 71 - message->hops_left,
                                .routes = sip_text(message, SIP_VIAS),
                                .body = sip_body_of(message),
                                .passed = message};
        exchange_send(where->all[i].address, bytes, sip_write_request(&r, bytes, room));
    }
    if (where->count == 0)
        exchange_answer(message, 404, NULL, -1);
    es_free(bytes);
    es_free(where);
}

void post_return(struct sip_message *answer)
{
    char branch[BRANCH_MAX];
    const char *vias = sip_text(answer, SIP_VIAS), *next = strstr(vias, "\r\n");
    write_branch(answer, branch);
    if (answer->method != SIP_MESSAGE || answer->head.reply_to.port == 0 || !next ||
        strcmp(sip_text(answer, SIP_BRANCH), branch) != 0)
        return;
    answer->at[SIP_VIAS] += (uint32_t)(next + 2 - vias); /* ours */
    const size_t room = answer->size + LINES_MAX;
    char *bytes = es_alloc(room);
    struct sip_response r = {.status = answer->status,
                             .head = &answer->head,
                             .expires_s = -1,
                             .body = sip_body_of(answer),
                             .passed = answer};
    exchange_send(answer->head.reply_to, bytes, sip_write_response(&r, bytes, room));
    es_free(bytes);
}
