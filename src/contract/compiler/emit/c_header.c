/* contract/compiler/emit/c_header.c - writes the header of a file of contracts: first what a program uses,
 * then what the macros and the compilers need. */
#include <assert.h>
#include <ctype.h>
#include <inttypes.h>
#include <string.h>
#include "contract/compiler/emit/c_text.h"
#include "contract/compiler/emit/macro.h"
#include "contract/compiler/emit/emit.h"

static const char *message_name(const struct esi_contract *contract, const struct esi_side_step *step)
{
    return contract->messages[step->message]->name.text;
}

static bool stays_after_timeout(const struct esi_contract *contract, int side, unsigned state)
{
    return contract->sides[side][state].has_timeout && contract->states[state]->timeout_next != ESI_END;
}

/* ------------------------ types */

static void put_message(FILE *to, const struct esi_contract *contract, const struct esi_message *message)
{
    fputs("typedef struct {\n", to);
    for (unsigned i = 0; i < message->field_count; i++)
        esi_c_put_field(to, "    ", &message->fields[i]);
    if (message->field_count == 0)
        fputs("    char es_nothing;\n", to);
    fprintf(to, "} %s_%s;\n\n", contract->name.text, message->name.text);
}

/* Prints the tagged union of all messages to one side. */
static void put_union(FILE *to, const struct esi_contract *contract, int receiver)
{
    fputs("typedef struct {\n    _Alignas(8) uint32_t es_message;\n    _Alignas(8) union {\n        char "
          "es_nothing;\n",
          to);
    for (unsigned i = 0; i < contract->message_count; i++)
        if (contract->messages[i]->sender != receiver) {
            fprintf(to, "        %s_%s ", contract->name.text, contract->messages[i]->name.text);
            esi_c_put_member(to, contract->messages[i]);
        }
    fprintf(to, "    };\n} %s_to_%s;\n\n", contract->name.text, esi_side_names[receiver]);
}

static void put_state_types(FILE *to, const struct esi_contract *contract)
{
    for (int side = 0; side < 2; side++)
        for (unsigned i = 0; i < contract->state_count; i++) {
            struct esi_c_name here = esi_c_state(contract, side, i);
            fprintf(to, "typedef struct %s %s;\n", here.text, here.text);
        }
}

/* ------------------------ what a program uses in a state */

static void put_handler_example(FILE *to, const char *name, const char *next)
{
    if (next)
        fprintf(to, " *         ES_ON(%s, next)%*s%s *next\n", name, (int)(20 - strlen(name) % 20), "", next);
    else
        fprintf(to, " *         ES_ON(%s)\n", name);
}

/* Prints a comment with the handlers of a state, ready to be copied. */
static void put_state_comment(FILE *to, const struct esi_contract *contract, int side, unsigned state)
{
    struct esi_c_name here = esi_c_state(contract, side, state);
    const struct esi_side_state *view = &contract->sides[side][state];
    fprintf(to, "\n/* The %s in %s", esi_side_names[side], contract->states[state]->name.text);
    if (view->has_timeout)
        fprintf(to, ", for at most %" PRId64 " ms", contract->states[state]->timeout_ms);
    if (!view->may_receive) {
        fputs(". */\n", to);
        return;
    }
    fprintf(to, ":\n *\n *     %s_RECV(s, m)\n", here.text);
    for (unsigned i = 0; i < view->step_count; i++)
        if (esi_is_handled(&view->steps[i]))
            put_handler_example(to, message_name(contract, &view->steps[i]),
                                view->steps[i].next == ESI_END
                                    ? NULL
                                    : esi_c_state(contract, side, view->steps[i].next).text);
    if (view->has_timeout)
        put_handler_example(to, "TIMEOUT", stays_after_timeout(contract, side, state) ? here.text : NULL);
    put_handler_example(to, "PEER_GONE", NULL);
    fputs(" *     ES_ON_END\n", to);
    for (unsigned i = 0; i < view->step_count; i++)
        if (view->steps[i].is_ignored || view->steps[i].is_late)
            fprintf(to, " *\n * %s comes here also when it has %s a race.%s\n",
                    message_name(contract, &view->steps[i]), view->steps[i].is_late ? "won" : "lost",
                    view->steps[i].is_late ? "" : " It is dropped.");
    fputs(" */\n", to);
}

static void put_send(FILE *to, const struct esi_contract *contract, int side, unsigned state,
                     const struct esi_side_step *step)
{
    const struct esi_message *message = contract->messages[step->message];
    esi_c_send_head(to, contract, side, state, step);
    fputs(step->next == ESI_END ? " ESI_TAKES(1)" : " ESI_STEP", to);
    for (unsigned i = 0; i < message->field_count; i++)
        if (esi_is_moved_pointer(&message->fields[i].type))
            fprintf(to, " ESI_TAKES(%u)", i + 2);
    fputs(";\n", to);
}

static void put_handler_types(FILE *to, const struct esi_contract *contract, int side, unsigned state)
{
    struct esi_c_name here = esi_c_state(contract, side, state);
    const struct esi_side_state *view = &contract->sides[side][state];
    for (unsigned i = 0; i < view->step_count; i++) {
        const struct esi_side_step *step = &view->steps[i];
        if (!esi_is_handled(step))
            continue;
        fprintf(to, "typedef void %s_on_%s(void *self, ", here.text, message_name(contract, step));
        if (step->next != ESI_END)
            fprintf(to, "%s *next, ", esi_c_state(contract, side, step->next).text);
        fprintf(to, "const %s_%s *m);\n", contract->name.text, message_name(contract, step));
    }
    fprintf(to, "typedef void %s_on_PEER_GONE(void *self);\n", here.text);
    if (stays_after_timeout(contract, side, state))
        fprintf(to, "typedef void %s_on_TIMEOUT(void *self, %s *next, int64_t timeout_ms);\n", here.text,
                here.text);
    else if (view->has_timeout)
        fprintf(to, "typedef void %s_on_TIMEOUT(void *self, int64_t timeout_ms);\n", here.text);
}

/* The handlers cannot be NULL. */
static void put_not_null(FILE *to, const struct esi_side_state *view)
{
    unsigned count = 1U + view->has_timeout; /* PEER_GONE, and perhaps TIMEOUT */
    for (unsigned i = 0; i < view->step_count; i++)
        count += esi_is_handled(&view->steps[i]);
    fputs("\n        __attribute__((nonnull(", to);
    for (unsigned i = 0; i < count; i++)
        fprintf(to, "%s%u", i ? ", " : "", i + 3);
    fputs(")))", to);
}

/* Prints a comment that shows how to send a message that not every peer knows. */
static void put_refused_comment(FILE *to, const struct esi_contract *contract, int side, unsigned state,
                                const struct esi_side_step *step)
{
    struct esi_c_name here = esi_c_state(contract, side, state);
    const struct esi_message *message = contract->messages[step->message];
    fprintf(to, "/* An older peer does not know %s:\n *\n *     %s_SEND_%s(s", message->name.text, here.text,
            message->name.text);
    for (unsigned i = 0; i < message->field_count; i++)
        fprintf(to, ", %s", message->fields[i].name.text);
    fputs(")\n", to);
    put_handler_example(to, "SENT",
                        step->next == ESI_END ? NULL : esi_c_state(contract, side, step->next).text);
    put_handler_example(to, "NOT_SUPPORTED", here.text);
    fputs(" *     ES_ON_END */\n", to);
}

static void put_conversions(FILE *to, const struct esi_contract *contract, int side, unsigned state)
{
    const struct esi_c_name here = esi_c_state(contract, side, state),
                            base = esi_c_state(contract->base, side, state);
    const char *name = contract->base->name.text;
    fprintf(to, "%s *%s_as_%s(%s *s) ESI_STEP;\n", base.text, here.text, name, here.text);
    fprintf(to, "%s *%s_from_%s(%s *s); /* NULL: it is of another contract, and stays valid */\n", here.text,
            here.text, name, base.text);
}

static void put_state(FILE *to, const struct esi_contract *contract, int side, unsigned state)
{
    struct esi_c_name here = esi_c_state(contract, side, state);
    const struct esi_side_state *view = &contract->sides[side][state];
    put_state_comment(to, contract, side, state);
    for (unsigned i = 0; i < view->step_count; i++)
        if (esi_may_be_refused(contract, &view->steps[i]))
            put_refused_comment(to, contract, side, state, &view->steps[i]);
        else if (view->steps[i].is_sent)
            put_send(to, contract, side, state, &view->steps[i]);
    for (unsigned i = 0; i < view->step_count; i++)
        if (view->steps[i].is_sent && contract->messages[view->steps[i].message]->is_optional)
            fprintf(to, "bool %s_knows_%s(const %s *s); /* does the other side? */\n", here.text,
                    message_name(contract, &view->steps[i]), here.text);
    fprintf(to, "void %s_close(%s *s) ESI_TAKES(1);\n", here.text, here.text);
    if (esi_may_wait_to_send(contract, side, state))
        fprintf(to, "bool %s_is_peer_gone(const %s *s);\n", here.text, here.text);
    if (view->fits_base)
        put_conversions(to, contract, side, state);
    if (view->may_receive) {
        put_handler_types(to, contract, side, state);
        esi_c_dispatch_head(to, contract, side, state);
        fputs(" ESI_TAKES(1)", to);
        put_not_null(to, view);
        fputs(";\n", to);
    }
}

/* ------------------------ the macros that receive */

static void put_recv_macro(FILE *to, const struct esi_contract *contract, int side, unsigned state,
                           bool has_limit)
{
    struct esi_c_name here = esi_c_state(contract, side, state), next;
    const struct esi_side_state *view = &contract->sides[side][state];
    const char *after_timeout = stays_after_timeout(contract, side, state) ? here.text : NULL;
    struct esi_macro macro = {.to = to};
    ESI_MACRO_LINE(&macro, "#define %s_%s", here.text,
                   has_limit ? "RECV_WAIT(s, m, timeout_ms)" : "RECV(s, m)");
    esi_macro_put(&macro, "    ESI_RECV(");
    for (unsigned i = 0; i < view->step_count; i++)
        if (esi_is_handled(&view->steps[i]))
            esi_macro_put_label(&macro, message_name(contract, &view->steps[i]),
                                view->steps[i].next != ESI_END);
    if (view->has_timeout)
        esi_macro_put_label(&macro, "TIMEOUT", after_timeout);
    if (has_limit)
        esi_macro_put_label(&macro, "NOTHING", true);
    ESI_MACRO_LINE(&macro, "es_on_PEER_GONE)");
    ESI_MACRO_LINE(&macro, "    %s_to_%s m __attribute__((unused));", contract->name.text,
                   esi_side_names[side]);
    for (unsigned i = 0; i < view->step_count; i++)
        if (esi_is_handled(&view->steps[i]) && view->steps[i].next != ESI_END) {
            next = esi_c_state(contract, side, view->steps[i].next);
            esi_macro_put_variable(&macro, message_name(contract, &view->steps[i]), next.text);
        }
    esi_macro_put_variable(&macro, "TIMEOUT", after_timeout);
    esi_macro_put_variable(&macro, "NOTHING", has_limit ? here.text : NULL);
    ESI_MACRO_LINE(&macro, "    void *es_next = NULL;");
    /* gcc gives a nested call the location of the outer call, so both need ESI_WATCHED(). */
    ESI_MACRO_LINE(&macro, "    switch (ESI_WATCHED(%s_recv_)(", here.text);
    ESI_MACRO_LINE(&macro, "        ESI_WATCHED(%s_take_)(s), &m, &es_next, %s)) {", here.text,
                   has_limit ? "(timeout_ms)" : "ES_INFINITY");
    for (unsigned i = 0; i < view->step_count; i++)
        if (esi_is_handled(&view->steps[i])) {
            char number[16];
            snprintf(number, sizeof number, "%u", i);
            if (view->steps[i].next != ESI_END)
                next = esi_c_state(contract, side, view->steps[i].next);
            esi_macro_put_case(&macro, number, message_name(contract, &view->steps[i]),
                               view->steps[i].next == ESI_END ? NULL : next.text);
        }
    if (view->has_timeout)
        esi_macro_put_case(&macro, "ESI_TALK_TIMEOUT", "TIMEOUT", after_timeout);
    if (has_limit)
        esi_macro_put_case(&macro, "ESI_TALK_NOTHING", "NOTHING", here.text);
    ESI_MACRO_LINE(&macro, "    default:");
    ESI_MACRO_LINE(&macro, "        goto es_on_PEER_GONE;");
    ESI_MACRO_LINE(&macro, "    }");
    fputs("    {\n\n", to);
}

/* gcc follows one argument of a function: that is the first object of a message. Returns its number, or that
 * of the fields if there is none. */
static unsigned first_object(const struct esi_message *message)
{
    unsigned i = 0;
    while (i < message->field_count && message->fields[i].type.kind != ESI_TYPE_OBJECT)
        i++;
    return i;
}

/* A macro passes each other moved pointer through esi_given(). An inline function cannot do that: without
 * optimization gcc does not trace its parameter back to the caller's variable. */
static bool is_given_by_macro(const struct esi_message *message, unsigned field)
{
    return esi_is_moved_pointer(&message->fields[field].type) && field != first_object(message);
}

/* Prints an argument that the caller gives away. The sizeof checks its type. */
static void put_given_argument(struct esi_macro *macro, const char *type, const char *argument)
{
    esi_macro_end_line(macro);
    esi_macro_put(macro, "        ESI_WATCHED(esi_given)(((void)sizeof((%s *){%s}), %s))", type, argument,
                  argument);
}

/* The same for an argument of a message, which may be an endpoint of a derived contract. */
static void put_moved(struct esi_macro *macro, const struct esi_type *type, const char *argument)
{
    if (!type->derived_count) {
        put_given_argument(macro, esi_c_type(type).text, argument);
        return;
    }
    esi_macro_end_line(macro);
    ESI_MACRO_LINE(macro, "        ESI_WATCHED(esi_given)(((void)sizeof((%s *){_Generic((%s),",
                   esi_c_type(type).text, argument);
    for (unsigned i = 0; i < type->derived_count; i++)
        ESI_MACRO_LINE(macro, "            %s *: NULL,",
                       esi_c_state(type->derived[i], type->side, type->state_number).text);
    esi_macro_put(macro, "            default: (%s))}), %s))", argument, argument);
}

enum arguments { AS_PARAMETERS, AS_VALUES, AS_GIVEN };

/* Prints the arguments of a message in a macro, each after a comma. As few as possible have a name, since a
 * compound literal for a named parameter needs parentheses. */
static void put_arguments(struct esi_macro *macro, const struct esi_message *message, enum arguments how)
{
    unsigned named = message->field_count;
    while (named && !is_given_by_macro(message, named - 1))
        named--;
    for (unsigned i = 0; i < named; i++) {
        char name[16];
        snprintf(name, sizeof name, "es_%u", i);
        esi_macro_put(macro, ", ");
        if (how == AS_GIVEN && is_given_by_macro(message, i))
            put_moved(macro, &message->fields[i].type, name);
        else
            esi_macro_put(macro, "%s", name);
    }
    if (named < message->field_count)
        esi_macro_put(macro, ", %s", how == AS_PARAMETERS ? "..." : "__VA_ARGS__");
}

/* The middle of a macro whose message moves pointers: they are given away only on the way to SENT. */
static void put_try_to_move(struct esi_macro *macro, const char *here, const struct esi_message *message,
                            const char *next)
{
    ESI_MACRO_LINE(macro, "    void *es_next = ESI_WATCHED(%s_take_)(s);", here);
    ESI_MACRO_LINE(macro, "    switch ((int)%s_may_%s_(es_next)) {", here, message->name.text);
    ESI_MACRO_LINE(macro, "    case 1:");
    esi_macro_put(macro, "        (void)ESI_WATCHED(%s_try_%s_)(es_next, &es_next", here, message->name.text);
    put_arguments(macro, message, AS_GIVEN);
    ESI_MACRO_LINE(macro, ");");
    esi_macro_put_jump(macro, "SENT", next);
    ESI_MACRO_LINE(macro, "    default:");
    esi_macro_put(macro, "        esi_not_sent(0");
    put_arguments(macro, message, AS_VALUES);
    ESI_MACRO_LINE(macro, ");");
}

static void put_try(struct esi_macro *macro, const char *here, const struct esi_message *message,
                    const char *next)
{
    ESI_MACRO_LINE(macro, "    void *es_next = NULL;");
    ESI_MACRO_LINE(macro, "    switch (ESI_WATCHED(%s_try_%s_)(ESI_WATCHED(%s_take_)(s), &es_next%s)) {",
                   here, message->name.text, here, message->field_count ? ", __VA_ARGS__" : "");
    esi_macro_put_case(macro, "1", "SENT", next);
    ESI_MACRO_LINE(macro, "    default:");
}

static void put_send_macro(FILE *to, const struct esi_contract *contract, int side, unsigned state,
                           const struct esi_side_step *step)
{
    struct esi_c_name here = esi_c_state(contract, side, state), next = {""};
    const struct esi_message *message = contract->messages[step->message];
    struct esi_macro macro = {.to = to};
    if (step->next != ESI_END)
        next = esi_c_state(contract, side, step->next);
    esi_c_try_head(to, contract, side, state, step);
    if (first_object(message) < message->field_count)
        fprintf(to, " ESI_TAKES(%u)", first_object(message) + 3);
    fputs(";\n", to);
    if (esi_moves_pointer(message))
        fprintf(to, "bool %s_may_%s_(const void *taken);\n", here.text, message->name.text);
    if (first_object(message) < message->field_count)
        fprintf(to, "ESI_TAKES_OBJECT(%s_try_%s_, %u)\n", here.text, message->name.text,
                first_object(message) + 3);
    esi_macro_put(&macro, "#define %s_SEND_%s(s", here.text, message->name.text);
    put_arguments(&macro, message, AS_PARAMETERS);
    ESI_MACRO_LINE(&macro, ")");
    ESI_MACRO_LINE(&macro, "    ESI_RECV(es_on_SENT%s, es_on_NOT_SUPPORTED_and_next)",
                   next.text[0] ? "_and_next" : "");
    esi_macro_put_variable(&macro, "SENT", next.text[0] ? next.text : NULL);
    esi_macro_put_variable(&macro, "NOT_SUPPORTED", here.text);
    if (esi_moves_pointer(message))
        put_try_to_move(&macro, here.text, message, next.text[0] ? next.text : NULL);
    else
        put_try(&macro, here.text, message, next.text[0] ? next.text : NULL);
    ESI_MACRO_LINE(&macro, "        es_next_NOT_SUPPORTED = %s_next_(es_next);", here.text);
    ESI_MACRO_LINE(&macro, "        goto es_on_NOT_SUPPORTED_and_next;");
    ESI_MACRO_LINE(&macro, "    }");
    fputs("    {\n\n", to);
}

/* Does a macro take the state? */
static bool has_take(const struct esi_contract *contract, const struct esi_side_state *view)
{
    for (unsigned i = 0; i < view->step_count; i++)
        if (esi_may_be_refused(contract, &view->steps[i]))
            return true;
    return view->may_receive;
}

/* The macros, and the functions that they call. */
static void put_macros(FILE *to, const struct esi_contract *contract, int side, unsigned state)
{
    struct esi_c_name here = esi_c_state(contract, side, state);
    const struct esi_side_state *view = &contract->sides[side][state];
    if (has_take(contract, view))
        fprintf(to, "void *%s_take_(%s *s) ESI_TAKES(1);\n", here.text, here.text);
    for (unsigned i = 0; i < view->step_count; i++)
        if (esi_may_be_refused(contract, &view->steps[i]))
            put_send_macro(to, contract, side, state, &view->steps[i]);
    if (view->may_receive) {
        fprintf(to, "unsigned %s_recv_(void *taken, %s_to_%s *m, void **next, int64_t timeout_ms);\n",
                here.text, contract->name.text, esi_side_names[side]);
        put_recv_macro(to, contract, side, state, false);
        put_recv_macro(to, contract, side, state, true);
    }
}

/* ------------------------ what gcc checks */

/* Declares the functions that invalidate a state as its deallocators. gcc follows one argument of a function
 * only, so those that take a second pointer are left out: see put_moving_sends(). */
static void put_deallocators(FILE *to, const struct esi_contract *contract, int side, unsigned state)
{
    struct esi_c_name here = esi_c_state(contract, side, state);
    const struct esi_side_state *view = &contract->sides[side][state];
    struct esi_macro macro = {.to = to};
    ESI_MACRO_LINE(&macro, "#define %s_ENDS_", here.text);
    esi_macro_put(&macro,
                  "    __attribute__((malloc(%s_close, 1), malloc(es_chan_give, 2), malloc(esi_given, 1)",
                  here.text);
    if (has_take(contract, view)) {
        ESI_MACRO_LINE(&macro, ",");
        esi_macro_put(&macro, "                   malloc(%s_take_, 1)", here.text);
    }
    for (unsigned i = 0; i < view->step_count; i++)
        if (view->steps[i].is_sent && !esi_may_be_refused(contract, &view->steps[i]) &&
            !esi_moves_pointer(contract->messages[view->steps[i].message])) {
            ESI_MACRO_LINE(&macro, ",");
            esi_macro_put(&macro, "                   malloc(%s_send_%s, 1)", here.text,
                          message_name(contract, &view->steps[i]));
        }
    fputs("))\n", to);
}

static void put_allocator(FILE *to, const char *function, const char *suffix, const char *state)
{
    fprintf(to, "extern __typeof__(%s%s) %s%s %s_ENDS_;\n", function, suffix, function, suffix, state);
}

static void put_allocators(FILE *to, const struct esi_contract *contract, int side, unsigned state)
{
    struct esi_c_name here = esi_c_state(contract, side, state);
    const struct esi_side_state *view = &contract->sides[side][state];
    put_allocator(to, here.text, "_next_", here.text);
    for (unsigned i = 0; i < view->step_count; i++) {
        char suffix[ESI_NAME_BYTES + 8];
        if (!view->steps[i].is_sent || view->steps[i].next == ESI_END ||
            esi_may_be_refused(contract, &view->steps[i]))
            continue;
        snprintf(suffix, sizeof suffix, "_send_%s", message_name(contract, &view->steps[i]));
        put_allocator(to, here.text, suffix, esi_c_state(contract, side, view->steps[i].next).text);
    }
}

/* A send that moves pointers takes its first object itself. A macro of its name gives the state and the
 * rest. */
static void put_moving_sends(FILE *to, const struct esi_contract *contract, int side, unsigned state)
{
    struct esi_c_name here = esi_c_state(contract, side, state);
    const struct esi_side_state *view = &contract->sides[side][state];
    for (unsigned i = 0; i < view->step_count; i++) {
        const struct esi_message *message = contract->messages[view->steps[i].message];
        const char *name = message->name.text;
        struct esi_macro macro = {.to = to};
        if (!view->steps[i].is_sent || esi_may_be_refused(contract, &view->steps[i]) ||
            !esi_moves_pointer(message))
            continue;
        if (first_object(message) < message->field_count)
            fprintf(to, "ESI_TAKES_OBJECT(%s_send_%s, %u)\n", here.text, name, first_object(message) + 2);
        esi_macro_put(&macro, "#define %s_send_%s(es_s", here.text, name);
        put_arguments(&macro, message, AS_PARAMETERS);
        ESI_MACRO_LINE(&macro, ")");
        if (view->steps[i].next == ESI_END)
            esi_macro_put(&macro, "    ESI_WATCHED(%s_send_%s)(", here.text, name);
        else
            esi_macro_put(&macro, "    ESI_MUST_USE(%s_send_%s,", here.text, name);
        put_given_argument(&macro, here.text, "es_s");
        put_arguments(&macro, message, AS_GIVEN);
        fputs(")\n", to);
    }
}

/* ------------------------ states that must be used */

static void put_checked_call(FILE *to, const char *prefix, const char *suffix)
{
    fprintf(to, "#define %s%s(...) ESI_MUST_USE(%s%s, __VA_ARGS__)\n", prefix, suffix, prefix, suffix);
}

/* The sends that return a state. For gcc those that move pointers are macros already: see
 * put_moving_sends(). */
static void put_checked_sends(FILE *to, const struct esi_contract *contract, int side, unsigned state)
{
    struct esi_c_name here = esi_c_state(contract, side, state);
    const struct esi_side_state *view = &contract->sides[side][state];
    for (unsigned i = 0; i < view->step_count; i++) {
        const struct esi_side_step *step = &view->steps[i];
        char suffix[ESI_NAME_BYTES + 8];
        if (!step->is_sent || step->next == ESI_END || esi_may_be_refused(contract, step))
            continue;
        bool moves_pointer = esi_moves_pointer(contract->messages[step->message]);
        snprintf(suffix, sizeof suffix, "_send_%s", message_name(contract, step));
        if (moves_pointer)
            fprintf(to, "#ifndef %s%s\n", here.text, suffix);
        put_checked_call(to, here.text, suffix);
        if (moves_pointer)
            fputs("#endif\n", to);
    }
}

/* ------------------------ the file */

static void for_each_state(FILE *to, const struct esi_contract *contract,
                           void (*put)(FILE *to, const struct esi_contract *contract, int side,
                                       unsigned state))
{
    for (int side = 0; side < 2; side++)
        for (unsigned i = 0; i < contract->state_count; i++)
            put(to, contract, side, i);
}

static void put_next_function(FILE *to, const struct esi_contract *contract, int side, unsigned state)
{
    struct esi_c_name here = esi_c_state(contract, side, state);
    fprintf(to, "%s *%s_next_(void *next) ESI_FRESH;\n", here.text, here.text);
}

/* Returns whether a message accepts a derived endpoint. Each C compiler then needs the macros of
 * put_moving_sends(). */
static bool takes_derived(const struct esi_contract *contract)
{
    for (unsigned i = 0; i < contract->message_count; i++)
        for (unsigned j = 0; j < contract->messages[i]->field_count; j++)
            if (contract->messages[i]->fields[j].type.derived_count)
                return true;
    return false;
}

static void put_start(FILE *to, const struct esi_contract *contract, unsigned state)
{
    const char *name = contract->name.text, *state_name = contract->states[state]->name.text;
    const struct esi_c_name client = esi_c_state(contract, ESI_SIDE_CLIENT, state),
                            server = esi_c_state(contract, ESI_SIDE_SERVER, state);
    fprintf(to, "/* The same, with both ends in %s. */\nvoid %s_new_%s(%s **client, %s **server);\n",
            state_name, name, state_name, client.text, server.text);
    fprintf(to, "#define %s_new_%s(client, server) ESI_TALK_NEW(%s_new_%s, %s, %s, client, server)\n\n", name,
            state_name, name, state_name, client.text, server.text);
}

/* Declares the functions that begin a conversation. */
static void put_constructors(FILE *to, const struct esi_contract *contract)
{
    const char *name = contract->name.text;
    struct esi_c_name client = esi_c_state(contract, ESI_SIDE_CLIENT, 0);
    struct esi_c_name server = esi_c_state(contract, ESI_SIDE_SERVER, 0);
    fprintf(
        to,
        "/* Makes a conversation. Both ends belong to the caller, who can give one to another process. */\n"
        "void %s_new(%s **client, %s **server);\n"
        "#define %s_new(client, server) ESI_TALK_NEW(%s_new, %s, %s, client, server)\n\n",
        name, client.text, server.text, name, name, client.text, server.text);
    for (unsigned i = 0; i < contract->state_count; i++)
        if (contract->states[i]->is_start)
            put_start(to, contract, i);
    fprintf(to,
            "/* Is `request` the call of a client of this contract, or of one that extends it? */\n"
            "bool %s_is_requested(es_term request);\n\n",
            name);
    fprintf(to,
            "/* Calls a server, which accepts the call: see esi_talk_connect(). NULL: es_last_error() has "
            "the cause. */\n"
            "%s *%s_connect(es_term to, int64_t timeout_ms) ESI_FRESH;\n\n",
            client.text, name);
    fprintf(to,
            "/* Accepts the call of a client. NULL: `request` is no such call, or no version is known to "
            "both sides. */\n"
            "%s *%s_accept(es_term from, es_term request) ESI_FRESH;\n",
            server.text, name);
}

static void put_contract(FILE *to, const struct esi_contract *contract)
{
    const char *name = contract->name.text;
    fprintf(to, "/* ------------------------ contract %s, version %u */\n\n", name,
            (unsigned)contract->version);
    fputs("/* The messages. In a handler m.MESSAGE.ARGUMENT is what was sent. */\n", to);
    for (unsigned i = 0; i < contract->message_count; i++)
        put_message(to, contract, contract->messages[i]);
    put_union(to, contract, ESI_SIDE_SERVER);
    put_union(to, contract, ESI_SIDE_CLIENT);
    put_constructors(to, contract);
    for_each_state(to, contract, put_state);
    fprintf(to, "\n/* ------------------------ contract %s: for the macros */\n\n", name);
    fprintf(to, "extern const struct es_contract %s_contract_;\n", name);
    for_each_state(to, contract, put_next_function);
    fputc('\n', to);
    for_each_state(to, contract, put_macros);
    fprintf(to,
            "/* ------------------------ contract %s: for gcc, which finds states that are used twice */\n\n"
            "#if defined(__GNUC__) && !defined(__clang__) && __GNUC__ >= 11\n",
            name);
    for_each_state(to, contract, put_deallocators);
    for_each_state(to, contract, put_allocators);
    put_allocator(to, name, "_connect", esi_c_state(contract, ESI_SIDE_CLIENT, 0).text);
    put_allocator(to, name, "_accept", esi_c_state(contract, ESI_SIDE_SERVER, 0).text);
    fputs(takes_derived(contract) ? "#endif\n" : "", to);
    for_each_state(to, contract, put_moving_sends);
    fputs(takes_derived(contract) ? "" : "#endif\n", to);
    fputs("\n#ifdef ESI_STRICT_PER_CALL /* a state that is ignored: see engset/strict.h */\n", to);
    put_checked_call(to, name, "_connect");
    put_checked_call(to, name, "_accept");
    for_each_state(to, contract, put_checked_sends);
    fputs("#endif\n\n", to);
}

static void put_guard(FILE *to, const char *name)
{
    for (const char *c = name; *c; c++)
        fputc(isalnum((unsigned char)*c) ? toupper((unsigned char)*c) : '_', to);
    fputs("_CONTRACT_H\n", to);
}

static void put_includes(FILE *to, const struct esi_file *file)
{
    fputs("#include <engset/contract.h>\n"
          "#if !defined(ES_NO_STRICT) /* a handler for a message that cannot come */\n"
          "#pragma GCC diagnostic error \"-Wunused-label\"\n"
          "#endif\n",
          to);
    for (unsigned i = 0; i < file->contract_count; i++)
        if (file->contracts[i]->is_interface) {
            fputs("#include <engset/interface.h>\n", to);
            break;
        }
    for (unsigned i = 0; i < file->object_count; i++) {
        bool is_new = true;
        for (unsigned j = 0; j < i; j++)
            is_new &= strcmp(file->objects[i]->header.text, file->objects[j]->header.text) != 0;
        if (is_new)
            fprintf(to, "#include \"%s\"\n", file->objects[i]->header.text);
    }
    for (unsigned i = 0; i < file->import_count; i++) {
        const char *path = file->imports[i].path.text, *end = strrchr(path, '.');
        fprintf(to, "#include \"%.*s.h\"\n", (int)(end ? end - path : (long)strlen(path)), path);
    }
    fputc('\n', to);
}

/* An earlier header may have a message of the same name. */
static void put_strict_names(FILE *to, const struct esi_file *file, bool defines)
{
    fputs("#ifdef ES_STRICT_CONTRACTS\n", to);
    for (unsigned i = 0; i < file->contract_count; i++)
        for (unsigned k = 0; k < file->contracts[i]->message_count; k++) {
            const struct esi_message *message = file->contracts[i]->messages[k];
            const char *name = message->name.text;
            if (!defines && isupper((unsigned char)*name))
                fprintf(to, "#pragma push_macro(\"%s\")\n#undef %s\n", name, name);
            if (defines && isupper((unsigned char)*name))
                fprintf(to, "#pragma pop_macro(\"%s\")\n", name);
        }
    for (unsigned i = 0; defines && i < file->contract_count; i++)
        for (unsigned k = 0; k < file->contracts[i]->message_count; k++) {
            const char *name = file->contracts[i]->messages[k]->name.text;
            if (esi_c_has_strict_name(file->contracts[i]->messages[k]))
                fprintf(to, "#define %s es_fields_of_%s[es_only_in_ES_ON_%s]\n", name, name, name);
        }
    fputs("#endif\n\n", to);
}

void esi_emit_header(FILE *to, const struct esi_file *file, const char *stem)
{
    assert(!file->is_broken);
    assert(file->contract_count > 0);
    fprintf(to,
            "/* %s.h - what %s.contract says, for C.\n"
            " *\n"
            " * Written by: engset contract %s.contract\n"
            " * Change that file, not this one.\n"
            " *\n"
            " * A function of a contract takes the present state and returns the next one; the present one "
            "is invalid then.\n"
            " * Names that end with _ are for the macros. engset/contract.h tells the rest. */\n",
            stem, stem, stem);
    fputs("#ifndef ", to);
    put_guard(to, file->contracts[0]->name.text); /* C needs it to be unique, too */
    fputs("#define ", to);
    put_guard(to, file->contracts[0]->name.text);
    fputc('\n', to);
    put_includes(to, file);
    put_strict_names(to, file, false);
    for (unsigned i = 0; i < file->contract_count; i++)
        put_state_types(to, file->contracts[i]);
    fputc('\n', to);
    esi_emit_types(to, file);
    for (unsigned i = 0; i < file->contract_count; i++)
        if (file->contracts[i]->is_interface)
            esi_emit_interface_header(to, file->contracts[i]);
        else
            put_contract(to, file->contracts[i]);
    put_strict_names(to, file, true);
    fputs("#endif\n", to);
}
