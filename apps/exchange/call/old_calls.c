/* exchange/old_calls.c - ends calls that were up when the exchange ended: their telephones talk on, since
 * sound goes from one to the other.
 *
 * What is known of them is what their legs had left with the keeper (saved.h). When one telephone says BYE,
 * it is answered, and a farewell (leg.c) tells the other one. So an old call needs no process until then. The
 * same holds for a call that crashed while there was no directory. */
#include "exchange.h"
#include "records.h"
#include "saved.h"
#include "site.h"

ES_ATOMS(keeper, fetch, old_calls);

/* The keeper has all that is known: a copy of 50,000 calls would take more memory than the calls. */
typedef struct {
    struct saved_dialog ended, other; /* of the BYE that is being handled */
} past;

/* ---- for the legs ---- */

static void forget(const struct leg_card *card)
{
    char name[SAVED_NAME_MAX];
    saved_dialog_name(card->call_id, name);
    keeper_keep(name, "");
}

/* What the legs of a call have in common is the call that started them; its number may come again after a
 * restart, the secret does not. */
static void keep(const struct leg_card *card)
{
    char name[SAVED_NAME_MAX], text[SAVED_TEXT_MAX];
    struct saved_dialog dialog = {.since_s = site_wall_ms() / 1000, .card = *card};
    es_info me;
    if (!es_process_info(es_self(), &me))
        return;
    const unsigned long long number = exchange->secret + me.parent.id;
    snprintf(dialog.call, sizeof dialog.call, "%llx", number);
    if (saved_dialog(&dialog, name, text))
        keeper_keep(name, text);
}

void old_calls_note(const struct leg_card *card)
{
    if (!site->folder[0])
        return;
    if (card->state == LEG_UP)
        keep(card);
    else if (card->state == LEG_ENDING || card->state == LEG_LINGERING)
        forget(card);
}

void old_calls_hang_up(parcel *bye)
{
    exchange_give(old_calls, bye);
}

/* ---- a BYE ---- */

/* `line` is "NAME = TEXT". False: it is empty or malformed, or has lasted longer than a call may. */
static bool read_dialog(es_bin line, struct saved_dialog *out)
{
    char *name = es_alloc(line.size + 1);
    memcpy(name, line.data, line.size);
    char *text = strstr(name, " = ");
    if (text)
        *text = '\0';
    const bool is_read = text && saved_dialog_read(name, text + 3, out);
    es_free(name);
    out->card.local = exchange->address;
    return is_read && out->since_s + exchange->times.call_max_ms / 1000 > site_wall_ms() / 1000;
}

static void say_goodbye(const struct saved_dialog *d)
{
    if (exchange_say_goodbye(&d->card) != ES_OK)
        es_log(ES_LOG_ERROR, "call %s: its other telephone could not be told that it is over", d->call);
    forget(&d->card);
}

/* The answer comes last: if this process ends before, the telephone repeats its BYE. */
static void on_bye(past *self, const struct sip_message *m)
{
    es_bin line, other;
    es_term kept = exchange_ask(keeper, ES_TUPLE(fetch, sip_text(m, SIP_CALL_ID)));
    const bool is_known = es_match(kept, ES_TUPLE(&line, &other)) && read_dialog(line, &self->ended) &&
                          strcmp(self->ended.card.local_tag, sip_text(m, SIP_TO_TAG)) == 0 &&
                          strcmp(self->ended.card.remote_tag, sip_text(m, SIP_FROM_TAG)) == 0;
    if (is_known && read_dialog(other, &self->other))
        say_goodbye(&self->other);
    exchange_answer(m, is_known ? 200 : 481, NULL, -1);
    if (is_known) {
        forget(&self->ended.card);
        records_old_call(&self->ended);
    }
    es_drop(kept);
}

static es_answer old_calls_info(past *self, es_term message)
{
    parcel *p = parcel_in(message);
    if (!p)
        return es_unknown(message);
    on_bye(self, parcel_message(p));
    es_free(p);
    return es_noreply();
}

ES_SERVER(old_calls_server, past, .info = old_calls_info);
