/* channels.c - channels: values there and back, a ring, a choice among eight, a large object, and a conversation
 * with a contract. */
#include "../bench.h"
#include "question.h"

enum { SENDERS = 8 };

typedef struct {
    es_chan(int64_t) there, back;
} line;

static void answers(line *l)
{
    int64_t value;
    while (es_chan_recv(l->there, &value) == ES_OK)
        es_chan_send(l->back, value + 1);
}

/* `room`: how many values may wait in each channel. */
static double there_and_back(int64_t count, int64_t room)
{
    line l = {es_chan_new(int64_t, room), es_chan_new(int64_t, room)};
    int64_t value = 0;
    es_spawn(answers, &l);
    int64_t start_ns = es_now_ns();
    for (int64_t i = 0; i < count; i++) {
        es_chan_send(l.there, value);
        es_chan_recv(l.back, &value);
    }
    expect(value == count);
    return since(start_ns, count);
}

double rendezvous(int64_t count)
{
    return there_and_back(count, 0);
}

double channel_call(int64_t count)
{
    return there_and_back(count, 1);
}

/* ---- commstime ---- */

typedef struct {
    es_chan(int64_t) to_delta, to_successor, to_prefix, to_main;
} ring;

static void prefix(ring *r)
{
    int64_t number = 0;
    do
        es_chan_send(r->to_delta, number);
    while (es_chan_recv(r->to_prefix, &number) == ES_OK);
}

static void delta(ring *r)
{
    int64_t number;
    while (es_chan_recv(r->to_delta, &number) == ES_OK && es_chan_send(r->to_main, number) == ES_OK)
        es_chan_send(r->to_successor, number);
}

static void successor(ring *r)
{
    int64_t number;
    while (es_chan_recv(r->to_successor, &number) == ES_OK)
        es_chan_send(r->to_prefix, number + 1);
}

double commstime(int64_t count)
{
    ring r = {es_chan_new(int64_t, 0), es_chan_new(int64_t, 0), es_chan_new(int64_t, 0),
              es_chan_new(int64_t, 0)};
    int64_t number = 0, start_ns = es_now_ns();
    es_par {
        es_branch(prefix, &r);
        es_branch(delta, &r);
        es_branch(successor, &r);
        for (int64_t i = 0; i < count; i++)
            es_chan_recv(r.to_main, &number);
        break;
    }
    expect(number == count - 1);
    return since(start_ns, count);
}

/* ---- a large object ---- */

typedef struct {
    uint8_t bytes[1 << 20];
} frame;
ES_STRUCT(frame, bytes);

enum { STATIONS = 5 };
typedef struct {
    es_chan(frame *) in, out;
} station;

static void passes_on(station *s)
{
    frame *f;
    while (es_chan_recv(s->in, &f) == ES_OK) {
        f->bytes[0]++;
        frame *rest = es_chan_give(s->out, f);
        es_free(rest);
    }
}

double give5(int64_t count)
{
    es_chan(frame *) ways[STATIONS + 1];
    station stations[STATIONS];
    frame *f = es_new(frame);
    for (int i = 0; i <= STATIONS; i++)
        ways[i] = es_chan_new(frame *, 0);
    int64_t start_ns = es_now_ns();
    es_par {
        for (int i = 0; i < STATIONS; i++) {
            stations[i] = (station){ways[i], ways[i + 1]};
            es_branch(passes_on, &stations[i]);
        }
        for (int64_t i = 0; i < count; i++) {
            f = es_chan_give(ways[0], f);
            es_chan_recv(ways[STATIONS], &f);
        }
        break;
    }
    expect(f->bytes[0] == (uint8_t)(count * STATIONS));
    es_free(f);
    return since(start_ns, count);
}

/* ---- a choice ---- */

static void sends(es_chan_out(int64_t) out)
{
    while (es_chan_send(out, 1) == ES_OK) {
    }
}

double choice8(int64_t count)
{
    es_chan(int64_t) from[SENDERS];
    int64_t sum = 0, value = 0;
    for (int i = 0; i < SENDERS; i++) {
        from[i] = es_chan_new(int64_t, 0);
        es_spawn(sends, es_out(from[i]));
    }
    int64_t start_ns = es_now_ns();
    for (int64_t i = 0; i < count; i++)
        es_alt {
            es_alt_recv(from[0], &value) sum += value;
            es_alt_recv(from[1], &value) sum += value;
            es_alt_recv(from[2], &value) sum += value;
            es_alt_recv(from[3], &value) sum += value;
            es_alt_recv(from[4], &value) sum += value;
            es_alt_recv(from[5], &value) sum += value;
            es_alt_recv(from[6], &value) sum += value;
            es_alt_recv(from[7], &value) sum += value;
        }
    expect(sum == count);
    return since(start_ns, count);
}

/* ---- a conversation with a contract ---- */

static void answers_questions(question_server_Open *s)
{
    for (;;) {
        question_server_Open_RECV(s, m)
            ES_ON(Ask, asked)
                s = question_server_Asked_send_Answer(asked, m.Ask.number + 1);
            ES_ON(PEER_GONE)
                return;
        ES_ON_END
    }
}

double contract_call(int64_t count)
{
    question_client_Open *client;
    question_server_Open *server;
    int64_t number = 0;
    question_new(&client, &server);
    es_spawn(answers_questions, server);
    int64_t start_ns = es_now_ns();
    for (int64_t i = 0; i < count; i++) {
        question_client_Asked *asked = question_client_Open_send_Ask(client, number);
        question_client_Asked_RECV(asked, m)
            ES_ON(Answer, next) {
                number = m.Answer.number;
                client = next;
            }
            ES_ON(PEER_GONE)
                return 0;
        ES_ON_END
    }
    expect(number == count);
    question_client_Open_close(client);
    return since(start_ns, count);
}
