/* accounts.c - a bank with an entity for each account. No answered deposit is lost, and none counts twice.
 *
 * A client sends lines: `balance ACCOUNT`, and `add ACCOUNT AMOUNT ID`. See README.md. */
#include <engset.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

ES_ATOMS(add, balance, ok, refused, conflict);

enum { RECEIPTS = 32, LINE_BYTES = 200, TIMEOUT_MS = 3000, TRIES = 5 };

typedef struct {
    int64_t id, amount, balance;
    bool is_accepted;
} receipt;
ES_STRUCT(receipt, id, amount, balance, is_accepted);

/* The receipts are stored in the same commit as the balance. That makes a retry safe. */
typedef struct {
    int64_t balance, requests;
    receipt receipts[RECEIPTS]; /* of the last requests */
} account;
ES_STRUCT(account, balance, requests, ES_NESTED(receipt, receipts));

static const receipt *account_add(account *self, int64_t amount, int64_t id)
{
    for (int i = 0; i < RECEIPTS && i < self->requests; i++)
        if (self->receipts[i].id == id)
            return &self->receipts[i];

    const bool is_accepted = amount >= -self->balance && amount <= INT64_MAX - self->balance;
    if (is_accepted)
        self->balance += amount;
    receipt *oldest = &self->receipts[self->requests++ % RECEIPTS];
    *oldest = (receipt){id, amount, self->balance, is_accepted};
    return oldest;
}

static es_answer account_call(account *self, es_term request, es_from from)
{
    int64_t amount, id;
    (void)from;
    if (es_is(request, balance))
        return es_reply(ES_TUPLE(ok, self->balance));
    if (!es_match(request, ES_TUPLE(add, &amount, &id)))
        return es_unknown(request);
    const receipt *done = account_add(self, amount, id);
    if (done->amount != amount)
        return es_reply(ES_TUPLE(conflict, self->balance));
    return es_reply(ES_TUPLE(done->is_accepted ? ok : refused, done->balance));
}
ES_SERVER(account_server, account, .call = account_call, .state = ES_STATE(account));
ES_ENTITIES(accounts, .server = &account_server, .stored_version = 1, .settings = "bank", .lease_ms = 2000);

/* ES_EBUSY means "not done". After another error the request may be done, and only its id allows a retry. */
static void teller_ask(const char *name, es_term request)
{
    bool may_be_done = false;
    for (int i = 0; i < TRIES; i++) {
        es_atom result;
        int64_t amount;
        const es_err error =
            es_try_ask(ES_ENTITY("accounts", name), request, TIMEOUT_MS, ES_TUPLE(&result, &amount));
        if (error == ES_OK) {
            es_connection_printf("%s %" PRId64 "\n", es_atom_text(result), amount);
            return;
        }
        may_be_done |= error != ES_EBUSY;
    }
    es_connection_printf("%s\n", may_be_done ? "unknown: send it again" : "not done: try later");
}

static bool parse_number(const char *word, int64_t *out)
{
    return es_bin_to_int64(es_bytes(word, strlen(word)), out);
}

static es_answer teller_line(char *unused, es_bin bytes)
{
    char line[LINE_BYTES + 1] = "", *words[5], *rest;
    int count = 0;
    int64_t amount, id;
    (void)unused;
    memcpy(line, bytes.data, bytes.size);
    for (char *word = strtok_r(line, " \r\n", &rest); word && count < 5;
         word = strtok_r(NULL, " \r\n", &rest))
        words[count++] = word;

    if (count == 2 && strcmp(words[0], "balance") == 0)
        teller_ask(words[1], es_lend(balance));
    else if (count == 4 && strcmp(words[0], "add") == 0 && parse_number(words[2], &amount) &&
             parse_number(words[3], &id))
        teller_ask(words[1], es_lend(ES_TUPLE(add, amount, id)));
    else
        es_connection_printf("usage: balance ACCOUNT | add ACCOUNT AMOUNT ID\n");
    return es_ok();
}
ES_SERVER(teller, char, .framing = ES_PACKET_LINE, .packet = teller_line);
ES_LISTENER(tellers, .server = &teller, .setting = "listen", .max_packet_bytes = LINE_BYTES);

ES_SUPERVISOR(root,
              ES_CHILDREN({.id = "accounts", ES_START(accounts)}, {.id = "tellers", ES_START(tellers)}));
ES_APPLICATION(bank, .supervisor = &root);
ES_APPLICATION_MAIN(bank);
