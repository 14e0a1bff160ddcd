/* proxied.c - the requests of a proxy to the supervisor of its service, and the answers. */
#include "supervise/proxied.h"

#include <engset/link.h>
#include <string.h>
#include "behaviour/part.h"
#include "behaviour/retry.h"
#include "behaviour/why.h"
#include "link/name.h"
#include "supervise/spec.h"
#include "supervise/supervisor.h"

ES_ATOM(proxy, "$proxy");
ES_ATOMS(begin, pid_of, twin_of, end_of);

enum { ANSWER_MS = 10000 };

/* ---- the supervisor ---- */

static void proxied_mark(struct esi_supervisor *s, es_pid pid, es_from from)
{
    struct esi_child *child = esi_child_list_by_pid(&s->children, pid);
    if (!child || !child->is_named || !child->spec->name || !child->spec->behaviour ||
        child->spec->isolated) {
        ESI_RETRY(es_reply_to(from, es_am_badarg));
        return;
    }
    child->is_proxied = true;
    ESI_RETRY(es_reply_to(from, ES_TUPLE(es_am_ok, esi_child_id(child))));
}

/* `next` may be NULL. */
static void proxied_start_twin(const struct esi_child *child, const es_child_spec *next, es_from from)
{
    const struct esi_version_hooks *hooks = esi_version_hooks;
    const es_child_spec *spec = next ? next : child->spec;
    const es_behaviour *behaviour = hooks ? hooks->candidate(esi_current(spec->behaviour)) : NULL;
    es_term why = es_none(), args = es_nil();
    es_pid pid;
    es_spawn_options options = {.link = true, .start_timeout_ms = ANSWER_MS / 2};
    esi_spec_copy_limits(spec, &options);
    if (spec->args)
        ESI_RETRY(es_parse_term(spec->args, &args));
    if (behaviour && es_try_start(&options, behaviour, args, &pid, &why) == ES_OK)
        ESI_RETRY(es_reply_to(from, pid));
    else
        ESI_RETRY(
            es_reply_to(from, ES_TUPLE(es_am_error, es_is_none(why) ? es_from_atom(es_am_undef) : why)));
    es_drop(why);
    es_drop(args);
}

static void proxied_unmark(struct esi_supervisor *s, struct esi_child *child, es_pid twin, bool takes_twin)
{
    es_atom name;
    es_pid other = twin;
    child->is_proxied = false;
    if (takes_twin && es_is_alive(twin)) { /* so its EXIT is not handled yet */
        other = child->state == ESI_CHILD_UP ? child->pid : ES_NO_PID;
        esi_child_forget_timer(child);
        if (child->state != ESI_CHILD_DOWN)
            esi_child_go(&s->children, child, ESI_CHILD_DOWN, ES_NO_PID);
        esi_child_go(&s->children, child, ESI_CHILD_UP, twin);
        child->has_answered = true;
        esi_sup_heartbeat(s, child);
    }
    if (child->spec->name && es_atom_make(child->spec->name, strlen(child->spec->name), &name) == ES_OK &&
        (child->state != ESI_CHILD_UP || esi_name_move(name, child->pid) != ES_OK))
        (void)!es_unregister(name);
    if (!es_pid_is_none(other))
        ESI_RETRY(es_send_exit(other, es_am_shutdown));
}

bool esi_sup_serve_proxy(struct esi_supervisor *s, es_term request, es_from from)
{
    es_term what, id;
    es_pid pid, caller;
    bool takes_twin;
    if (!es_match(request, ES_TUPLE(proxy, &what, &id)) || !es_match(from, ES_TUPLE(&caller, ES_ANY)) ||
        caller.node)
        return false;
    if (es_is(what, begin) && es_get_pid(id, &pid)) {
        proxied_mark(s, pid, from);
        return true;
    }
    struct esi_child *child = esi_child_list_by_id(&s->children, id);
    if (!child || !child->is_proxied)
        return false;
    es_bin packed;
    if (es_match(what, ES_TUPLE(twin_of, &packed))) {
        es_child_spec *next = NULL;
        while (esi_is_packed_spec(packed) && !(next = esi_spec_unpack(packed)))
            es_sleep(1);
        proxied_start_twin(child, next, from);
        es_free(next);
        return true;
    }
    if (es_match(what, ES_TUPLE(end_of, &pid, &takes_twin)))
        proxied_unmark(s, child, pid, takes_twin);
    else if (es_is(what, end_of))
        proxied_unmark(s, child, ES_NO_PID, false);
    if (child->state == ESI_CHILD_UP)
        ESI_RETRY(es_reply_to(from, child->pid));
    else
        ESI_RETRY(es_reply_to(from, es_am_restarting));
    return true;
}

/* ---- the proxy ---- */

es_err esi_proxied_begin(es_pid service, struct esi_proxied *out)
{
    es_info info;
    struct esi_process *parent = es_process_info(service, &info) ? esi_process_slot(info.parent.id) : NULL;
    /* relaxed: a supervisor has set the flag before it has started a child. */
    if (!parent || !(atomic_load_explicit(&parent->flags, memory_order_relaxed) & ESI_FLAG_DECIDES) ||
        es_try_ask(info.parent, ES_TUPLE(proxy, begin, service), ANSWER_MS, ES_TUPLE(es_am_ok, &out->id)) !=
            ES_OK)
        return es_fail(ES_EINVAL,
                       "it is not a child of a supervisor with a .name and ES_START() in its specification");
    out->supervisor = info.parent;
    return ES_OK;
}

es_err esi_proxied_pid(struct esi_proxied child, es_pid *out)
{
    es_err error = es_try_ask(child.supervisor, ES_TUPLE(proxy, pid_of, child.id), ANSWER_MS, out);
    return error == ES_EPROTO ? es_fail(ES_EBUSY, "it is not running") : error;
}

es_err esi_proxied_canary(struct esi_proxied child, const es_child_spec *spec, es_pid *out)
{
    es_term answer = es_none();
    size_t size = 0;
    uint64_t packed_id = 0;
    const void *packed = spec ? esi_spec_pack(spec, &size, &packed_id) : "";
    if (!packed)
        return es_fail(ES_ENOMEM, "there is no memory");
    es_err error =
        es_try_call(child.supervisor, ES_TUPLE(proxy, ES_TUPLE(twin_of, es_bytes(packed, size)), child.id),
                    ANSWER_MS, &answer);
    esi_spec_withdraw(packed_id);
    if (error == ES_OK && !es_get_pid(answer, out))
        error = esi_fail_why(ES_ECLOSED, es_tuple_get(answer, 1), "its start has failed");
    es_drop(answer);
    return error;
}

es_pid esi_proxied_end(struct esi_proxied child, es_pid twin, bool takes_twin)
{
    es_pid pid = ES_NO_PID;
    if (es_pid_is_none(twin))
        ESI_RETRY(es_try_ask(child.supervisor, ES_TUPLE(proxy, end_of, child.id), ES_INFINITY, &pid));
    else
        ESI_RETRY(es_try_ask(child.supervisor, ES_TUPLE(proxy, ES_TUPLE(end_of, twin, takes_twin), child.id),
                             ES_INFINITY, &pid));
    return pid;
}
