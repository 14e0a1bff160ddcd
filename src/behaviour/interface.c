/* interface.c - what the files that `engset contract` writes for interfaces call. */
#include <engset/interface.h>

#include <engset/build.h>
#include <engset/link.h>
#include "behaviour/why.h"
#include "contract/runtime/wire.h"
#include "proc/mailbox/send.h"
#include "proc/node/hooks.h"
#include "proc/mailbox/message.h"
#include "proc/process/sensitive.h"

/* ---- reading ---- */

/* Fills the fields from the elements of `tuple`, from number `first` on. Terms are lent. */
static es_err read_elements(const struct es_contract_field *fields, unsigned count, es_term tuple,
                            unsigned first, void *out)
{
    es_err error = es_tuple_size(tuple) == first + count ? ES_OK : ES_EINVAL;
    for (unsigned i = 0; i < count && error == ES_OK; i++)
        error = esi_wire_read_field(&fields[i], es_tuple_get(tuple, first + i), out, true);
    return error;
}

int esi_interface_read(const struct es_interface_request *requests, unsigned count, bool is_call,
                       es_term term, void *out)
{
    es_atom name;
    if (!es_get_atom(es_is_tuple(term) ? es_tuple_get(term, 0) : term, &name))
        return -1;
    for (unsigned i = 0; i < count; i++) {
        const struct es_interface_request *request = &requests[i];
        if (request->is_call != is_call || !es_atom_equal(*request->name, name))
            continue;
        bool is_read = request->field_count
                           ? read_elements(request->fields, request->field_count, term, 1, out) == ES_OK
                           : es_is_atom(term);
        return is_read ? (int)i : -1;
    }
    return -1;
}

/* ---- calling ---- */

static es_err read_answer(const struct es_contract_field *results, unsigned count, es_term answer, void *out)
{
    if (count == 0)
        return es_is(answer, es_am_ok) ? ES_OK : ES_EINVAL;
    if (count == 1)
        return esi_wire_read_field(results, answer, out, true);
    return read_elements(results, count, answer, 0, out);
}

/* The answer is about to be dropped, but the caller keeps its terms. */
static void keep_terms(const struct es_contract_field *results, unsigned count, void *out)
{
    for (unsigned i = 0; i < count; i++)
        if (results[i].kind == ESI_FIELD_TERM) {
            es_term *term = (es_term *)(void *)((uint8_t *)out + results[i].offset);
            *term = es_keep(*term);
        }
}

static bool is_unknown_request(es_term reason, es_term request)
{
    return es_tuple_size(reason) == 2 && es_is(es_tuple_get(reason, 0), es_am_undef) &&
           (es_equal(es_tuple_get(reason, 1), request) ||
            es_equal(es_tuple_get(reason, 1), esi_sensitive_mark()));
}

es_err esi_interface_call(es_term to, es_term request, int64_t timeout_ms,
                          const struct es_contract_field *results, unsigned count, void *out)
{
    es_term answer = es_none();
    es_err error = esi_try_call(to, request, timeout_ms, &answer);
    if (error == ES_ECLOSED && is_unknown_request(answer, request))
        error = esi_fail_message(ES_ENOTFOUND, to, request, "call: the server does not know the request");
    else if (error == ES_OK && read_answer(results, count, answer, out) != ES_OK)
        error = esi_fail_message(ES_EPROTO, to, answer, "call: the reply does not match the interface");
    else if (error == ES_OK)
        keep_terms(results, count, out);
    es_drop(answer);
    return error;
}

/* ---- giving ---- */

/* The object as a term, which is copied to another node. */
static es_err cast_copy(es_term to, es_atom name, const void *object)
{
    es_builder *b = es_builder_new();
    es_build_tuple(b);
    es_build(b, name);
    es_err error = esi_wire_build_struct(b, esi_message_of(object)->type, object);
    if (error != ES_OK) {
        es_builder_free(b);
        return error;
    }
    es_build_end(b);
    es_term message = es_builder_finish(b);
    error = esi_cast(to, message);
    es_drop(message);
    return error;
}

es_err esi_interface_give(es_term to, es_atom name, void *object)
{
    es_pid pid;
    es_err error = ES_OK;
    if (es_is_atom(to) || esi_is_via(to))
        pid = esi_receiver_pid(to);
    else if (!es_get_pid(to, &pid) || pid.node != 0) {
        error = cast_copy(to, name, object);
        pid = ES_NO_PID;
    }
    if (!es_pid_is_none(pid))
        return es_give(pid, object);
    es_free(object); /* nobody has the name, or the copy is on its way */
    return error;
}
