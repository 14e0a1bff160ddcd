/* erl_interface.c - proves that calls and monitors work with a real node of erl_interface. */
#include <ei.h>
#include <engset.h>
#include <pthread.h>
#include "../peer.h"

ES_ATOMS(driver, answered);

enum { CALLS = 3 };

static int node_port;

/* Answers {'$gen_call', {Pid, Tag}, _} to the pid. */
static bool answer_one(int fd)
{
    erlang_msg head;
    erlang_pid caller;
    ei_x_buff in, out;
    int at = 0, arity, result;
    ei_x_new(&in);
    ei_x_new_with_version(&out);
    while ((result = ei_xreceive_msg(fd, &head, &in)) == ERL_TICK) {
    }
    bool is_answered = result == ERL_MSG && ei_decode_version(in.buff, &at, &arity) == 0 &&
                       ei_decode_tuple_header(in.buff, &at, &arity) == 0 && ei_skip_term(in.buff, &at) == 0 &&
                       ei_decode_tuple_header(in.buff, &at, &arity) == 0 &&
                       ei_decode_pid(in.buff, &at, &caller) == 0;
    const int tag = at;
    is_answered = is_answered && ei_skip_term(in.buff, &at) == 0 && ei_x_encode_tuple_header(&out, 2) == 0 &&
                  ei_x_append_buf(&out, in.buff + tag, at - tag) == 0 &&
                  ei_x_encode_atom(&out, "answered") == 0 && ei_send(fd, &caller, out.buff, out.index) == 0;
    ei_x_free(&in);
    ei_x_free(&out);
    return is_answered;
}

/* Sends its pid and the result of a call of its own to `driver`, and answers calls. */
static void *peer_main(void *unused)
{
    struct in_addr loopback = {htonl(INADDR_LOOPBACK)};
    char name[] = "driver", module[] = "erlang", function[] = "node";
    ei_cnode node;
    ei_x_buff none, result, out;
    (void)unused;
    ei_connect_xinit(&node, "127.0.0.1", "peer", "peer@127.0.0.1", &loopback, "secret", 7);
    const int fd = ei_xconnect_host_port(&node, &loopback, node_port);
    ei_x_new(&none);
    ei_x_new(&result);
    ei_x_new_with_version(&out);
    ei_x_encode_empty_list(&none);
    if (ei_rpc(&node, fd, module, function, none.buff, none.index, &result) == 0) {
        ei_x_encode_tuple_header(&out, 2);
        ei_x_encode_pid(&out, ei_self(&node));
        ei_x_append(&out, &result);
        ei_reg_send(&node, fd, name, out.buff, out.index);
    }
    for (int i = 0; i < CALLS && answer_one(fd); i++) {
    }
    ei_close_connection(fd);
    ei_x_free(&none);
    ei_x_free(&result);
    ei_x_free(&out);
    return NULL;
}

REAL_STORY(it_is_called_by_pid_and_by_name_and_no_monitor_is_left, 1, "")
{
    pthread_t thread;
    es_address address = {0};
    es_pid pid;
    es_term answer = es_none();
    EXPECT(es_node_join("node@127.0.0.1", &(es_join_options){.cookie = "secret"}) == ES_OK);
    EXPECT(es_register(driver, es_self()) == ES_OK && es_address_parse("127.0.0.1:0", &address) == ES_OK);
    node_port = (int)esi_epmd_find(address, "node", in_ms(STORY_PATIENCE_MS));
    if (!EXPECT(pthread_create(&thread, NULL, peer_main, NULL) == 0) ||
        !EXPECT(got(ES_TUPLE(&pid, es_node_name()))))
        return;
    const es_ref monitor = es_monitor(pid);
    EXPECT(es_try_call(pid, hello, STORY_PATIENCE_MS, &answer) == ES_OK && es_is(answer, answered));
    EXPECT(es_try_call(ES_AT(echo, esi_atom_of_index(pid.node)), hello, STORY_PATIENCE_MS, &answer) == ES_OK);
    EXPECT(es_receive_response(es_send_request(pid, hello), STORY_PATIENCE_MS, &answer) == ES_OK);
    EXPECT(got_down(monitor, pid, es_am_noconnection));
    EXPECT(pthread_join(thread, NULL) == 0 && es_node_leave(STORY_PATIENCE_MS) == ES_OK && is_quiet());
}

int main(void)
{
    be_quiet();
    choose_mapper_port();
    return ei_init() == 0 ? run_all_tests(NULL, NULL) : 1;
}
