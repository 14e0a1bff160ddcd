/* contracts.c - SIZE conversations that follow a contract, and a channel with SIZE slots. */
#include "question.h"
#include "timing.h"

typedef es_chan(int64_t) numbers;

static void answerer(question_server_Open *server)
{
    for (;;) {
        question_server_Open_RECV(server, message)
            ES_ON(Ask, asked)
                server = question_server_Asked_send_Answer(asked, message.Ask.number + 1);
            ES_ON(PEER_GONE)
                return;
        ES_ON_END
    }
}

static question_client_Open *conversation_open(void)
{
    question_client_Open *client;
    question_server_Open *server;
    question_new(&client, &server);
    es_spawn(answerer, server);
    return client;
}

static question_client_Open *conversation_ask(question_client_Open *client)
{
    question_client_Open *result = NULL;
    question_client_Asked *asked = question_client_Open_send_Ask(client, 1);
    question_client_Asked_RECV(asked, message)
        ES_ON(Answer, next) {
            CHECK(message.Answer.number == 2);
            result = next;
        }
        ES_ON(PEER_GONE)
            CHECK(false);
    ES_ON_END
    return result;
}

static void measure_conversations(void)
{
    question_client_Open **clients = es_alloc((size_t)size * sizeof *clients);
    while (repeats("contract_open", size)) {
        for (long i = 0; i < size; i++)
            clients[i] = conversation_ask(conversation_open());
        for (long i = 0; i < size; i++)
            question_client_Open_close(clients[i]);
    }
    for (long i = 0; i < size; i++)
        clients[i] = conversation_open();
    while (repeats("contract_call", size))
        for (long i = 0; i < size; i++)
            clients[i] = conversation_ask(clients[i]);
    for (long i = 0; i < size; i++)
        question_client_Open_close(clients[i]);
}

static void measure_channel(void)
{
    numbers channel = es_chan_new(int64_t, size);
    while (repeats("channel", size)) {
        int64_t value;
        for (int64_t i = 0; i < size; i++)
            es_must(es_chan_send(channel, i));
        for (long i = 0; i < size; i++)
            es_must(es_chan_recv(channel, &value));
    }
}

ES_MAIN(args)
{
    timing_init(args.count, args.values);
    measure_conversations();
    measure_channel();
}
