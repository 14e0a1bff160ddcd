/* interface.c - proves that calls and casts of an interface reach their server, from this node and as
 * terms. */
#include "story.h"
#include "screen.h"

ES_ATOMS(blue, screen_name, add, fill, reset, nothing, move_to, form_, point);

typedef struct {
    int64_t total;
    es_pid boss;
} state;

/* ------------------------ the server */

static es_answer on_call(state *self, es_term request, es_from from)
{
    screen_CALL(request, m) ES_ON(add) return screen_add_reply(self->total += m.add.n);
    ES_ON(get)
        return screen_get_reply(self->total, "main", (screen_point){-1, "left"},
                                es_lend(ES_TUPLE(blue, "a text")));
    ES_ON(clear) {
        self->total = 0;
        EXPECT(screen_clear_reply_to(from) == ES_OK);
        return es_noreply();
    }
    ES_ON(measure) {
        EXPECT(m.measure.sizes[2] == 300 && m.measure.corners[1].x == 4 && m.measure.key[3] == 9);
        EXPECT(strcmp(m.measure.corners[0].name, "a") == 0 && strcmp(m.measure.name, "seven") == 0);
        EXPECT(m.measure.is_new && es_match(m.measure.more, ES_TUPLE(blue, 1)));
        return screen_measure_reply(m.measure.width * 2);
    }
    ES_ON(UNKNOWN)
        return es_unknown(request);
ES_ON_END
}

static es_answer on_cast(state *self, es_term message)
{
    screen_CAST(message, m) ES_ON(reset) self->total = 0;
    ES_ON(moveTo)
        self->total = m.moveTo.place.x;
    ES_ON(fill) {
        self->total += m.fill.filled->number;
        es_free(m.fill.filled);
    }
    ES_ON(draw) {
        self->total += m.draw.drawn->lines;
        es_free(m.draw.drawn);
    }
    ES_ON(erase) {
        self->total -= m.erase.erased->lines;
        es_free(m.erase.erased);
    }
    ES_ON(UNKNOWN)
        return es_unknown(message);
ES_ON_END
return es_noreply();
}

ES_SERVER(screen_server, state, .call = on_call, .cast = on_cast, .info = on_cast);

static es_pid start(void)
{
    es_pid server = es_start_link(&screen_server, es_nil());
    EXPECT(!es_pid_is_none(server));
    return server;
}

static int64_t total_of(es_pid server)
{
    int64_t total = -1;
    EXPECT(screen_add(server, 0, STORY_PATIENCE_MS, &total) == ES_OK);
    return total;
}

/* ------------------------ calls */

STORY(a_call_brings_its_results, "")
{
    es_pid server = start();
    int64_t total;
    char name[16];
    screen_point place;
    es_term more;
    EXPECT(screen_add(server, 5, 1000, &total) == ES_OK && total == 5);
    EXPECT(screen_get(server, 1000, &total, name, &place, &more) == ES_OK && total == 5);
    EXPECT(strcmp(name, "main") == 0 && place.x == -1 && strcmp(place.name, "left") == 0);
    EXPECT(es_match(more, ES_TUPLE(blue, "a text")));
    es_drop(more);
    EXPECT(screen_clear(server, 1000) == ES_OK && total_of(server) == 0);
}

STORY(a_call_carries_arguments_of_each_type, "")
{
    const uint16_t sizes[] = {1, 2, 300};
    const screen_point corners[] = {{3, "a"}, {4, "1234567"}};
    const uint8_t key[] = {6, 7, 8, 9};
    double area;
    EXPECT(screen_measure(start(), 1.5, sizes, corners, key, "seven", true, es_lend(ES_TUPLE(blue, 1)), 1000,
                          &area) == ES_OK &&
           area == 3.0);
}

STORY(a_request_is_a_term_that_anybody_can_send, "")
{
    es_pid server = start();
    int64_t total;
    es_ask(server, ES_TUPLE(add, 7), 1000, &total);
    EXPECT(total == 7);
    EXPECT(es_cast(server, ES_TUPLE(fill, ES_TUPLE(form_, 3))) == ES_OK && total_of(server) == 10);
    EXPECT(es_cast(server, ES_TUPLE(move_to, ES_TUPLE(point, 20, "x"))) == ES_OK && total_of(server) == 20);
    EXPECT(es_cast(server, reset) == ES_OK && total_of(server) == 0);
}

STORY(a_request_that_is_not_in_the_interface_is_unknown, "")
{
    es_pid server = start();
    es_term reason;
    EXPECT(es_try_call(server, nothing, 1000, &reason) == ES_ECLOSED);
    EXPECT(es_match(reason, ES_TUPLE(es_am_undef, nothing)));
    es_drop(reason);
    EXPECT(es_try_call(server, ES_TUPLE(add, "five"), 1000, &reason) == ES_ECLOSED);
    es_drop(reason);
    EXPECT(es_cast(server, nothing) == ES_OK && total_of(server) == 0);
}

/* ------------------------ failures, and releases */

STORY(a_call_returns_why_there_is_no_answer, "")
{
    uint8_t now;
    int64_t total;
    EXPECT(large_screen_zoom(start(), 2, 1000, &now) == ES_ENOTFOUND);
    EXPECT(strstr(es_last_detail(), "{zoom,2}") != NULL);
    EXPECT(screen_add(screen_name, 1, 1000, &total) == ES_ECLOSED);
    EXPECT(screen_reset(screen_name) == ES_OK);
}

static es_answer answers_wrongly(state *self, es_term request, es_from from)
{
    (void)self, (void)request, (void)from;
    return es_reply("a text");
}
ES_SERVER(wrong_server, state, .call = answers_wrongly);

STORY(an_answer_of_another_type_is_an_error, "")
{
    es_pid server = es_start_link(&wrong_server, es_nil());
    int64_t total;
    EXPECT(screen_add(server, 1, 1000, &total) == ES_EPROTO);
    EXPECT(screen_clear(server, 1000) == ES_EPROTO);
}

/* ------------------------ objects */

static page *new_page(int32_t lines)
{
    page *p = es_new(page);
    p->lines = lines;
    return p;
}

STORY(an_object_moves_and_its_tag_tells_which_cast_it_is, "")
{
    es_pid server = start();
    form *filled = es_new(form);
    filled->number = 100;
    EXPECT(screen_fill(server, filled) == ES_OK);
    EXPECT(screen_draw(server, new_page(50)) == ES_OK);
    EXPECT(screen_erase(server, new_page(7)) == ES_OK);
    EXPECT(total_of(server) == 143);
    EXPECT(large_screen_draw(server, new_page(1)) == ES_OK); /* a later release means the same */
    EXPECT(large_screen_fold(server, new_page(1)) == ES_OK); /* the server does not know this one */
    EXPECT(total_of(server) == 144);
    EXPECT(screen_draw(screen_name, new_page(1)) == ES_OK); /* nobody has the name: it is freed */
}

static int told_by(page *taken)
{
    screen_GIVEN_page(taken) ES_ON(draw) return 1;
    ES_ON(erase)
        return 2;
    ES_ON(UNKNOWN)
        return 0;
ES_ON_END
}

STORY(an_object_that_a_process_has_taken_itself_finds_its_handler, "")
{
    EXPECT(screen_erase(es_self(), new_page(1)) == ES_OK);
    es_receive {
        es_case_struct(page, taken) {
            EXPECT(told_by(taken) == 2);
            taken->what = 0;
            EXPECT(told_by(taken) == 0);
            es_free(taken);
        }
    }
}
