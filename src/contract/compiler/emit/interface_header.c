/* contract/compiler/emit/interface_header.c - writes the part of the header for an interface: the functions
 * that send each request, and the macros that find the handler of one that has come. */
#include <inttypes.h>
#include <string.h>
#include "contract/compiler/emit/c_text.h"
#include "contract/compiler/check_interface.h"
#include "contract/compiler/emit/macro.h"
#include "contract/compiler/emit/request_text.h"
#include "contract/compiler/emit/emit.h"

static void put_arguments(FILE *to, const struct esi_contract *interface)
{
    fprintf(to, "/* The arguments of a request. In a handler m.REQUEST.ARGUMENT is what was sent. "
                "*/\ntypedef union {\n"
                "    char es_nothing;\n");
    for (unsigned i = 0; i < interface->message_count; i++) {
        const struct esi_message *request = interface->messages[i];
        if (request->field_count == 0)
            continue;
        fputs("    struct {\n", to);
        for (unsigned j = 0; j < request->field_count; j++)
            esi_c_put_field(to, "        ", &request->fields[j]);
        fputs("    } ", to);
        esi_c_put_member(to, request);
    }
    fprintf(to, "} %s_request;\n\n", interface->name.text);
}

static void put_declarations(FILE *to, const struct esi_contract *interface,
                             const struct esi_message *request)
{
    const char *name = interface->name.text, *request_name = request->name.text;
    esi_request_head(to, interface, request);
    fputs(request->is_call ? " ES_CHECKED" : "", to);
    fputs(esi_object_of(request) ? " ESI_TAKES(2);\n" : ";\n", to);
    if (esi_object_of(request))
        fprintf(to, "ESI_TAKES_OBJECT(%s_%s, 2)\n", name, request_name);
    if (request->is_call)
        fprintf(to, "#define %s_%s(to, ...) ESI_MUST_USE(%s_%s, esi_lend(ESI_TO(to)), __VA_ARGS__)\n", name,
                request_name, name, request_name);
    else if (request->field_count)
        fprintf(to, "#define %s_%s(to, ...) ESI_WATCHED(%s_%s)(esi_lend(ESI_TO(to)), __VA_ARGS__)\n", name,
                request_name, name, request_name);
    else
        fprintf(to, "#define %s_%s(to) ESI_WATCHED(%s_%s)(esi_lend(ESI_TO(to)))\n", name, request_name, name,
                request_name);
    if (request->is_call) {
        esi_reply_head(to, interface, request, false);
        fputs(";\n", to);
        esi_reply_head(to, interface, request, true);
        fputs(";\n", to);
    }
    fputc('\n', to);
}

static bool has_requests(const struct esi_contract *interface, bool is_call)
{
    for (unsigned i = 0; i < interface->message_count; i++)
        if (interface->messages[i]->is_call == is_call)
            return true;
    return false;
}

static void put_example(FILE *to, const struct esi_contract *interface, bool is_call)
{
    fprintf(to, "/* %s:\n *\n *     %s_%s(%s, m)\n",
            is_call ? "For the server's call callback" : "For the server's cast and info callbacks",
            interface->name.text, is_call ? "CALL" : "CAST", is_call ? "request" : "message");
    for (unsigned i = 0; i < interface->message_count; i++) {
        const struct esi_message *request = interface->messages[i];
        if (request->is_call != is_call)
            continue;
        fprintf(to, " *         ES_ON(%s)", request->name.text);
        if (is_call)
            fprintf(to, " return %s_%s_reply(...);", interface->name.text, request->name.text);
        fputc('\n', to);
    }
    fprintf(to, " *         ES_ON(UNKNOWN) return es_unknown(%s);\n *     ES_ON_END */\n",
            is_call ? "request" : "message");
}

/* The macro that reads a request and goes to its handler. */
static void put_dispatch(FILE *to, const struct esi_contract *interface, bool is_call)
{
    const char *name = interface->name.text;
    struct esi_macro macro = {.to = to};
    if (!has_requests(interface, is_call))
        return;
    put_example(to, interface, is_call);
    ESI_MACRO_LINE(&macro, "#define %s_%s(term, m)", name, is_call ? "CALL" : "CAST");
    esi_macro_put(&macro, "    ESI_RECV(");
    for (unsigned i = 0; i < interface->message_count; i++)
        if (interface->messages[i]->is_call == is_call)
            esi_macro_put_label(&macro, interface->messages[i]->name.text, false);
    ESI_MACRO_LINE(&macro, "es_on_UNKNOWN)");
    ESI_MACRO_LINE(&macro, "    %s_request m __attribute__((unused));", name);
    ESI_MACRO_LINE(&macro, "    switch (%s_read_%s_((term), &m)) {", name, is_call ? "call" : "cast");
    for (unsigned i = 0; i < interface->message_count; i++)
        if (interface->messages[i]->is_call == is_call) {
            char number[16];
            snprintf(number, sizeof number, "%u", i);
            esi_macro_put_case(&macro, number, interface->messages[i]->name.text, NULL);
        }
    ESI_MACRO_LINE(&macro, "    default:");
    ESI_MACRO_LINE(&macro, "        goto es_on_UNKNOWN;");
    ESI_MACRO_LINE(&macro, "    }");
    fputs("    {\n\n", to);
}

/* Returns the tag that identifies a cast in its object; never 0. It stays the same when the interface grows,
 * and no other interface has it. */
static uint32_t tag_of(const struct esi_contract *interface, const struct esi_message *request)
{
    const struct esi_contract *owner = interface;
    uint32_t hash = UINT32_C(0x811c9dc5);
    while (owner->level > request->level)
        owner = owner->base;
    for (int part = 0; part < 2; part++)
        for (const char *c = part ? request->name.text : owner->name.text; *c; c++) /* FNV-1a */
            hash = (hash ^ (unsigned char)*c) * UINT32_C(0x01000193);
    return (hash & INT32_MAX) | 1;
}

/* Prints a constant for the tag of each cast that has one. */
static void put_tags(FILE *to, const struct esi_contract *interface)
{
    for (unsigned i = 0; i < interface->message_count; i++) {
        const struct esi_message *request = interface->messages[i];
        if (esi_object_of(request) && esi_object_of(request)->tag.text)
            fprintf(to, "enum { %s_%s_tag_ = 0x%08" PRIx32 " };\n", interface->name.text, request->name.text,
                    tag_of(interface, request));
    }
}

/* The macro that goes to a handler by the tag of an object that the program has taken itself. */
static void put_given(FILE *to, const struct esi_contract *interface, const struct esi_object *object)
{
    const char *name = interface->name.text;
    struct esi_macro macro = {.to = to};
    fprintf(to,
            "/* For an object that the program has already: as %s_CAST(), with the casts that move it. */\n",
            name);
    ESI_MACRO_LINE(&macro, "#define %s_GIVEN_%s(object)", name, object->name.text);
    esi_macro_put(&macro, "    ESI_RECV(");
    for (unsigned i = 0; i < interface->message_count; i++)
        if (esi_object_of(interface->messages[i]) == object)
            esi_macro_put_label(&macro, interface->messages[i]->name.text, false);
    ESI_MACRO_LINE(&macro, "es_on_UNKNOWN)");
    ESI_MACRO_LINE(&macro, "    switch ((object)->%s) {", object->tag.text);
    for (unsigned i = 0; i < interface->message_count; i++)
        if (esi_object_of(interface->messages[i]) == object) {
            char number[3 * ESI_NAME_BYTES];
            snprintf(number, sizeof number, "%s_%s_tag_", name, interface->messages[i]->name.text);
            esi_macro_put_case(&macro, number, interface->messages[i]->name.text, NULL);
        }
    ESI_MACRO_LINE(&macro, "    default:");
    ESI_MACRO_LINE(&macro, "        goto es_on_UNKNOWN;");
    ESI_MACRO_LINE(&macro, "    }");
    fputs("    {\n\n", to);
}

void esi_emit_interface_header(FILE *to, const struct esi_contract *interface)
{
    const char *name = interface->name.text;
    fprintf(to, "/* ------------------------ interface %s */\n\n", name);
    put_arguments(to, interface);
    fputs("/* A call returns the errors of es_try_call(), or ES_EPROTO: the answer is not as the interface "
          "says; or "
          "ES_ENOTFOUND:\n * the server does not know the request. A cast returns those of es_cast(). `to`: "
          "a pid, a local "
          "name, or ES_AT(). */\n",
          to);
    for (unsigned i = 0; i < interface->message_count; i++)
        put_declarations(to, interface, interface->messages[i]);
    put_tags(to, interface);
    fprintf(to,
            "int %s_read_call_(es_term term, %s_request *m);\nint %s_read_cast_(es_term term, %s_request "
            "*m);\n\n",
            name, name, name, name);
    put_dispatch(to, interface, true);
    put_dispatch(to, interface, false);
    for (unsigned i = 0; i < interface->message_count; i++)
        if (esi_is_first_with(interface, i) && esi_object_of(interface->messages[i])->tag.text)
            put_given(to, interface, esi_object_of(interface->messages[i]));
}
