/* offers.c - races, types, streams and a timeout, with one server that offers all five contracts. */
#include "../pairs.h"
#include "pop3.h"
#include "typed.h"

enum { PAIR_LINES = 100, PAIR_BLOCKS = 50, BOUND = 4 /* of the contract upload */ };

/* ---- races: each side sends without a receive, so the messages always cross ---- */

static void crossing_client(es_term to)
{
    crossing_to_client m;
    void *s = crossing_connect(to, PAIR_PATIENCE_MS);
    es_sleep(pair_delay_ms[ESI_CLIENT]);
    s = crossing_client_First_send_Cancel(s);
    es_sleep(pair_delay_ms[ESI_CLIENT]);
    s = crossing_client_First_Cancel_send_Cause(s);
    s = NEXT(crossing, ESI_CLIENT, First_Cancel_Cause, s, m, Cancelled);
    es_sleep(pair_delay_ms[ESI_CLIENT]);
    s = NEXT(crossing, ESI_CLIENT, Second_Ask, crossing_client_Second_send_Ask(s), m, Shut);
    NEXT(crossing, ESI_CLIENT, Second_Shut, s, m, Bye);
}

static void crossing_server(void *s)
{
    crossing_to_server m;
    es_sleep(pair_delay_ms[ESI_SERVER]);
    s = crossing_server_First_send_Done(s, es_lend(ES_TUPLE(1, 2)));
    s = NEXT(crossing, ESI_SERVER, First_Done, s, m, Cancel);
    s = crossing_server_First_Cancel_Cause_send_Cancelled(
        NEXT(crossing, ESI_SERVER, First_Cancel, s, m, Cause));
    es_sleep(pair_delay_ms[ESI_SERVER]);
    s = crossing_server_Second_send_Shut(s);
    es_sleep(pair_delay_ms[ESI_SERVER]);
    crossing_server_Second_Shut_send_Bye(s);
}

/* ---- enums and bounded arrays ---- */

static void typed_client(es_term to)
{
    typed_to_client m;
    const typed_entry_max3 entries = {2, {{.name = "a"}, {"b", typed_kind_SymbolicLink, {2, {7, 8}}}}};
    const typed_kind kinds[2] = {typed_kind_SymbolicLink, typed_kind_File};
    const typed_bytes_max4 key = {3, {1, 0, 2}};
    const typed_string_4_max2 words = {2, {"one", "two"}};
    const typed_spot_max1 spots = {1, {{-1}}};
    void *s =
        typed_client_Start_send_Put(typed_connect(to, PAIR_PATIENCE_MS), entries, kinds, key, words, spots);
    NEXT(typed, ESI_CLIENT, Start_Put, s, m, Got);
    WANT(memcmp(&m.Got.entries, &entries, sizeof entries) == 0 &&
         memcmp(m.Got.kinds, kinds, sizeof kinds) == 0);
    WANT(memcmp(&m.Got.key, &key, sizeof key) == 0 && memcmp(&m.Got.words, &words, sizeof words) == 0);
    WANT(m.Got.spots.count == 1 && m.Got.spots.items[0].x == -1);
}

static void typed_server(void *s)
{
    typed_to_server m;
    s = NEXT(typed, ESI_SERVER, Start, s, m, Put);
    typed_server_Start_Put_send_Got(s, m.Put.entries, m.Put.kinds, m.Put.key, m.Put.words, m.Put.spots);
}

/* ---- a stream without an end, whose receiver leaves ---- */

static void upload_client(es_term to)
{
    upload_client_Blocks *s = upload_connect(to, PAIR_PATIENCE_MS);
    for (uint32_t i = 0; !upload_client_Blocks_is_peer_gone(s); i++) {
        WANT(i < 2 * PAIR_BLOCKS);
        s = upload_client_Blocks_send_Block(s, i, es_lend(ES_TUPLE(i)));
        if (pair_sent)
            *pair_sent = i + 1;
    }
    upload_client_Blocks_close(s);
}

static void upload_server(void *s)
{
    upload_to_server m;
    uint32_t ahead_max = 0; /* how many blocks were sent and not yet received */
    for (uint32_t i = 0; i < PAIR_BLOCKS; i++) {
        es_sleep(pair_delay_ms[ESI_SERVER]);
        if (pair_sent && *pair_sent > i + ahead_max)
            ahead_max = *pair_sent - i;
        s = NEXT(upload, ESI_SERVER, Blocks, s, m, Block);
        WANT(m.Block.number == i && es_match(m.Block.data, ES_TUPLE(i)));
    }
    WANT(ahead_max <= (pair_machines == 1 ? BOUND : 3 * BOUND + 1));
    WANT(ahead_max >= BOUND || !pair_delay_ms[ESI_SERVER]);
    upload_server_Blocks_close(s);
}

/* ---- POP3 ---- */

static void pop3_client(es_term to)
{
    pop3_to_client m;
    void *s = NEXT(pop3, ESI_CLIENT, Greeting, pop3_connect(to, PAIR_PATIENCE_MS), m, Ok);
    s = NEXT(pop3, ESI_CLIENT, Authorization_User, pop3_client_Authorization_send_User(s, "ada"), m, Ok);
    s = NEXT(pop3, ESI_CLIENT, Named_Pass, pop3_client_Named_send_Pass(s, "secret"), m, Ok);
    s = NEXT(pop3, ESI_CLIENT, Transaction_Retr, pop3_client_Transaction_send_Retr(s, 1), m, Ok);
    es_sleep(pair_delay_ms[ESI_CLIENT]);
    for (int i = 0; i < PAIR_LINES; i++) {
        s = NEXT(pop3, ESI_CLIENT, Lines, s, m, Line);
        WANT(strtol(m.Line.text, NULL, 10) == i);
    }
    s = NEXT(pop3, ESI_CLIENT, Lines, s, m, Dot);
    NEXT(pop3, ESI_CLIENT, Update, pop3_client_Transaction_send_Quit(s), m, Ok);
}

static void pop3_server(void *s)
{
    pop3_to_server m;
    s = NEXT(pop3, ESI_SERVER, Authorization, pop3_server_Greeting_send_Ok(s), m, User);
    s = NEXT(pop3, ESI_SERVER, Named, pop3_server_Authorization_User_send_Ok(s), m, Pass);
    s = NEXT(pop3, ESI_SERVER, Transaction, pop3_server_Named_Pass_send_Ok(s), m, Retr);
    s = pop3_server_Transaction_Retr_send_Ok(s);
    for (int i = 0; i < PAIR_LINES; i++) {
        char text[16];
        snprintf(text, sizeof text, "%d", i);
        s = pop3_server_Lines_send_Line(s, text);
    }
    pop3_server_Update_send_Ok(NEXT(pop3, ESI_SERVER, Transaction, pop3_server_Lines_send_Dot(s), m, Quit));
}

/* ---- a timeout, which only the side that waits sees, and no relay ---- */

static void hasty_client(es_term to)
{
    hasty_client_Start *s = hasty_connect(to, PAIR_PATIENCE_MS);
    es_sleep(pair_delay_ms[ESI_CLIENT]);
    hasty_client_Start_RECV(s, m)
        ES_ON(Late)
            WANT(false);
        ES_ON(PEER_GONE)
            WANT(false);
        ES_ON(TIMEOUT)
            return;
    ES_ON_END
}

static void hasty_server(void *s)
{
    const struct es_contract_place place = {&hasty_contract_, ESI_SERVER, 0};
    WANT(esi_talk_recv(s, &place, &(hasty_to_server){0}, &s, ES_INFINITY) == ESI_TALK_GONE);
}

/* ---- one process offers all five contracts ---- */

static void uses_all(es_pid peer)
{
    const es_term to = es_keep(peer);
    crossing_client(to);
    typed_client(to);
    upload_client(to);
    hasty_client(to);
    pop3_client(to);
}

static void offers_all(es_pid peer)
{
    (void)peer;
    es_term from, request;
    void *s;
    for (int i = 0; i < 5; i++)
        es_receive
            es_case_call(from, &request) {
                WANT(pop3_is_requested(request) == (i == 4));
                if ((s = crossing_accept(from, request)))
                    crossing_server(s);
                else if ((s = typed_accept(from, request)))
                    typed_server(s);
                else if ((s = upload_accept(from, request)))
                    upload_server(s);
                else if ((s = hasty_accept(from, request)))
                    hasty_server(s);
                else
                    pop3_server(pop3_accept(from, request));
            }
}

PAIR(one_process_offers_races_streams_and_types, uses_all, offers_all);
