/* auction.c - an auction house. Each auction closes at its deadline and is paid once, whichever node fails.
 *
 * market.h has the entities. This file takes the lines of clients. See README.md. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include "market.h"

enum { LINE_BYTES = 200, ANSWER_BYTES = 1000, TIMEOUT_MS = 10000 };

ES_ENTITIES(auctions, .server = &auction_server, .stored_version = 1, .settings = "market", .lease_ms = 2000);
ES_ENTITIES(accounts, .server = &account_server, .stored_version = 1, .settings = "market", .lease_ms = 2000);

/* ES_EBUSY means "not done". After another error the request may be done. A repeated one does no harm. */
static void clerk_ask(const char *service, const char *key, es_term request)
{
    char text[ANSWER_BYTES];
    es_term answer = es_none();
    const es_err error = es_try_call(ES_ENTITY(service, key), request, TIMEOUT_MS, &answer);
    if (error == ES_OK) {
        es_print(text, sizeof text, answer);
        es_connection_write(text, "\n");
    } else {
        es_connection_printf("%s: %s\n", error == ES_EBUSY ? "not done" : "in doubt", es_last_detail());
    }
    es_drop(answer);
}

/* A listing reads the store, and starts no entity. */
static void clerk_list(void)
{
    es_listing listing = {.service = "auctions"};
    auction one;
    es_entities_each(&listing, auction, &one) {
        if (!one.is_closed)
            es_connection_write(listing.key, " ");
    }
    if (listing.error == ES_OK)
        es_connection_write("(end)\n");
    else
        es_connection_printf("(incomplete: %s)\n", es_last_detail());
}

static es_answer clerk_line(char *unused, es_bin bytes)
{
    char line[LINE_BYTES + 1] = "", command[LINE_BYTES + 1], key[LINE_BYTES + 1], member[LINE_BYTES + 1];
    char digits[10] = "", excess;
    (void)unused;
    memcpy(line, bytes.data, bytes.size);
    const int words = sscanf(line, "%s %s %s %9[0-9] %c", command, key, member, digits, &excess);
    const int64_t number = strtoll(digits, NULL, 10);

    if (words == 4 && strcmp(command, "sell") == 0) {
        const int64_t deadline_ms = es_wall_ms() + number * 1000;
        clerk_ask("auctions", key, es_lend(ES_TUPLE(sell, member, deadline_ms, deadline_ms + number * 1000)));
    } else if (words == 4 && strcmp(command, "bid") == 0) {
        clerk_ask("auctions", key, es_lend(ES_TUPLE(bid, member, number)));
    } else if (words == 2 && strcmp(command, "show") == 0) {
        clerk_ask("auctions", key, es_lend(show));
    } else if (words == 2 && strcmp(command, "balance") == 0) {
        clerk_ask("accounts", key, es_lend(balance));
    } else if (words == 1 && strcmp(command, "list") == 0) {
        clerk_list();
    } else {
        es_connection_write("usage: sell ITEM MEMBER SECONDS | bid ITEM MEMBER AMOUNT | show ITEM | ",
                            "balance MEMBER | list\n");
    }
    return es_ok();
}
ES_SERVER(clerk, char, .framing = ES_PACKET_LINE, .packet = clerk_line);
ES_LISTENER(clerks, .server = &clerk, .setting = "listen", .max_packet_bytes = LINE_BYTES);

ES_SUPERVISOR(root, ES_CHILDREN({.id = "accounts", ES_START(accounts)},
                                {.id = "auctions", ES_START(auctions)}, {.id = "clerks", ES_START(clerks)}));
ES_APPLICATION(market, .supervisor = &root);
ES_APPLICATION_MAIN(market);
