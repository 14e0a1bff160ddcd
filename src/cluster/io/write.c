/* write.c - es_io_write(): sends text to the group leader. Source: "The Erlang I/O Protocol". */
#include <engset/cluster.h>
#include <engset/link.h>
#include <engset/match.h>
#include <engset/process.h>
#include <engset/receive.h>
#include <engset/send.h>
#include <stdio.h>
#include "cluster/io/group_leader.h"

ES_ATOMS(io_request, io_reply, put_chars, unicode_);

es_err es_io_write(const char *text)
{
    es_pid leader = esi_group_leader_of(es_self());
    es_err error = ES_OK;
    if (es_pid_is_none(leader))
        return fputs(text, stdout) >= 0 && fflush(stdout) == 0 ? ES_OK : ES_EOS;
    es_ref ref = es_monitor(leader);
    error = es_send(leader, ES_TUPLE(io_request, es_self(), ref, ES_TUPLE(put_chars, unicode_, text)));
    if (error == ES_OK)
        es_receive {
            es_case(ES_TUPLE(io_reply, ref, es_am_ok)) {
            }
            es_case(ES_TUPLE(io_reply, ref, ES_ANY))
                error = es_fail(ES_EOS, "io_write: the group leader could not write the text");
            es_case(ES_TUPLE(es_am_DOWN, ref, ES_ANY, ES_ANY, ES_ANY))
                error = es_fail(ES_ECLOSED, "io_write: the group leader has exited, or its node is lost");
        }
    es_demonitor(ref, ES_DEMONITOR_FLUSH);
    return error;
}
