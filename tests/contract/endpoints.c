/* endpoints.c - proves endpoints that are moved, derived or of the wrong side, further start states, and what
 * becomes of arguments out of range. */
#include <sys/mman.h>
#include "contract/runtime/wire.h"
#include "pairs.h"
#include "quiet.h"
#include "story.h"
#include "booking.h"
#include "desk.h"
#include "pop3.h"
#include "typed.h"

ES_ATOMS(wrong_side);

static void sends_out_of_range(es_term which)
{
    void *c, *s;
    typed_entry_max3 entries = {.count = es_match(which, 0) ? 4 : 1};
    const typed_kind kinds[2] = {0};
    if (es_match(which, 2)) {
        pop3_to_client m;
        esi_talk_new(&pop3_contract_, &c, &s);
        pop3_server_Authorization_close(pop3_server_Greeting_send_Ok(s));
        c = NEXT(pop3, ESI_CLIENT, Greeting, c, m, Ok);
        pop3_client_Authorization_User_close(
            pop3_client_Authorization_send_User(c, "12345678901234567890123456789012345678901"));
        return;
    }
    entries.items[0].kind = (typed_kind)2;
    esi_talk_new(&typed_contract_, &c, &s);
    typed_client_Start_Put_close(typed_client_Start_send_Put(c, entries, kinds, (typed_bytes_max4){0},
                                                             (typed_string_4_max2){0}, (typed_spot_max1){0}));
}

REAL_STORY(an_argument_out_of_range_ends_its_sender_and_is_named, 1, "")
{
    static const char *const texts[] = {"typed: 'entries' of Put has the count 4",
                                        "typed: 'kind' of Put has the value 2",
                                        "pop3: 'name' of User: the string has 41 bytes"};
    static char logged[1 << 16];
    const int file = memfd_create("log", 0);
    const es_log_level before = es_log_set_level(ES_LOG_ERROR);
    EXPECT(es_log_add_descriptor("test", ES_LOG_ERROR, ES_LOG_TEXT, file) == ES_OK);
    for (int i = 0; i < 3; i++) {
        es_ref ref;
        es_spawn_monitor(&ref, sends_out_of_range, i);
        EXPECT(got_down(ref, ES_ANY, es_am_badarg) && es_log_flush(ES_INFINITY) == ES_OK);
        EXPECT(pread(file, logged, sizeof logged - 1, 0) > 0 && strstr(logged, texts[i]));
    }
    EXPECT(es_log_remove_handler("test") == ES_OK);
    es_log_set_level(before);
    close(file);
}

STORY(only_a_derived_endpoint_becomes_one_again, "")
{
    files_client_Start *c;
    files_server_Start *s;
    service_client_Start *base_client;
    service_server_Start *base;
    files_new(&c, &s);
    service_new(&base_client, &base);
    EXPECT(files_server_Start_from_service(files_server_Start_as_service(s)) != NULL);
    EXPECT(files_server_Start_from_service(base) == NULL);
    files_client_Start_close(c);
    service_client_Start_close(base_client);
    service_server_Start_close(base);
}

STORY(a_conversation_begins_in_the_state_in_which_its_endpoint_is_handed_over, "")
{
    binder_client_Handed *c;
    binder_server_Handed *s;
    binder_to_client m;
    binder_new_Handed(&c, &s);
    binder_server_Handed_send_Ready(s);
    EXPECT(NEXT(binder, ESI_CLIENT, Handed, c, m, Ready) == NULL);
}

/* The handle of an endpoint has 16 bits for the number of its step. */
static void sends_blocks(void *client)
{
    for (uint32_t i = 0; i < UINT16_MAX + 100; i++)
        client = upload_client_Blocks_send_Block(client, i, es_from_atom(go));
    upload_client_Blocks_send_Last(client);
}

REAL_STORY(a_conversation_continues_while_the_number_of_its_step_wraps, 1, "")
{
    upload_client_Blocks *client;
    upload_server_Blocks *server;
    upload_to_server m;
    upload_new(&client, &server);
    es_spawn_link(sends_blocks, (void *)client);
    for (uint32_t i = 0; i < UINT16_MAX + 100; i++) {
        server = NEXT(upload, ESI_SERVER, Blocks, server, m, Block);
        EXPECT(m.Block.number == i);
    }
    EXPECT(NEXT(upload, ESI_SERVER, Blocks, server, m, Last) == NULL);
}

static void takes_a_line(desk_server_Open *s)
{
    desk_to_server m;
    NEXT(desk, ESI_SERVER, Open, s, m, Take);
    tcp_client_ConnResult_close(tcp_client_Ready_send_Connect(m.Take.line, 1, 80));
}

STORY(the_end_of_another_conversation_arrives, "")
{
    desk_client_Open *c;
    desk_server_Open *s;
    tcp_client_Ready *line;
    tcp_server_Ready *other_end;
    tcp_new(&line, &other_end);
    desk_new(&c, &s);
    es_spawn_link(takes_a_line, s);
    desk_client_Open_send_Take(c, line);
    tcp_server_Ready_RECV(other_end, m)
        ES_ON(Connect, next) {
            EXPECT(m.Connect.ip == 1 && m.Connect.port == 80);
            tcp_server_ConnResult_close(next);
        }
        ES_ON(Close)
            EXPECT(false);
        ES_ON(TIMEOUT)
            EXPECT(false);
        ES_ON(PEER_GONE)
            EXPECT(false);
    ES_ON_END
}

static void asks(void *end)
{
    booking_client_Deciding_close(booking_client_Start_send_Ask(end, 2));
}

static void grants(void *end)
{
    booking_to_server m;
    NEXT(booking, ESI_SERVER, Start, end, m, Ask);
}

STORY(an_endpoint_of_the_wrong_side_ends_its_user, "")
{
    booking_client_Start *c;
    booking_server_Start *s;
    es_ref monitors[2];
    booking_new(&c, &s);
    es_spawn_monitor(&monitors[0], asks, (void *)s);
    es_spawn_monitor(&monitors[1], grants, (void *)c);
    for (int i = 0; i < 2; i++)
        EXPECT(got_down(monitors[i], ES_ANY, ES_TUPLE(es_am_protocol, ES_ANY, ES_ANY, ES_ANY, wrong_side)));
}

STORY(a_term_out_of_range_is_refused, "")
{
    static const struct {
        const char *text;
        es_err error;
    } rows[] = {{"{t,r,put,[],[file,file],<<1,2,3,4>>,[],[]}", ES_OK},
                {"{t,r,put,[],[file,file],<<1,2,3,4,5>>,[],[]}", ES_ERANGE},
                {"{t,r,put,[],[file,file],[],[],[]}", ES_EINVAL},
                {"{t,r,put,[],[file,pipe],<<>>,[],[]}", ES_EINVAL},
                {"{t,r,put,[],[file],<<>>,[],[]}", ES_ERANGE},
                {"{t,r,put,[],[file,file],<<>>,[],[{spot,1},{spot,2}]}", ES_ERANGE},
                {"{t,r,put,[],[file,file],<<>>,[],[{dot,1}]}", ES_EINVAL},
                {"{t,r,put,none,[file,file],<<>>,[],[]}", ES_EINVAL},
                {"{t,r,put,[{entry,<<>>,file,[1,2,3]}],[file,file],<<>>,[],[]}", ES_ERANGE}};
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        es_term term = es_none();
        EXPECT(es_parse_term(rows[i].text, &term) == ES_OK);
        EXPECT(esi_wire_read(&typed_contract_, 0, term, &(typed_to_server){0}) == rows[i].error);
    }
}

int main(void)
{
    esi_report_configure();
    esi_report_set_sink(quiet_report);
    return run_all_tests(NULL, NULL);
}
