/* contract/compiler/emit/dot.c - writes a picture of the states, for Graphviz. */
#include <inttypes.h>
#include "contract/compiler/emit/emit.h"

static void put_contract(FILE *to, const struct esi_contract *contract, unsigned number)
{
    fprintf(to, "  subgraph cluster_%u {\n    label=\"%s\";\n", number, contract->name.text);
    fprintf(to, "    \"%s end\" [label=\"end\" shape=doublecircle];\n", contract->name.text);
    for (unsigned i = 0; i < contract->state_count; i++)
        fprintf(to, "    \"%s %s\" [label=\"%s\"%s];\n", contract->name.text, contract->states[i]->name.text,
                contract->states[i]->name.text, i == 0 || contract->states[i]->is_start ? " style=bold" : "");
    for (unsigned i = 0; i < contract->state_count; i++) {
        const struct esi_state *state = contract->states[i];
        for (unsigned j = 0; j < state->step_count; j++)
            fprintf(to, "    \"%s %s\" -> \"%s %s\" [label=\"%s%c\"];\n", contract->name.text,
                    state->name.text, contract->name.text, state->steps[j].next_name.text,
                    state->steps[j].name.text, state->steps[j].sender == ESI_SIDE_SERVER ? '!' : '?');
        if (state->timeout.text)
            fprintf(to, "    \"%s %s\" -> \"%s %s\" [label=\"%" PRId64 " ms\" style=dashed];\n",
                    contract->name.text, state->name.text, contract->name.text, state->timeout_name.text,
                    state->timeout_ms);
    }
    fputs("  }\n", to);
}

void esi_emit_dot(FILE *to, const struct esi_file *file)
{
    fputs("// Written by: engset contract --dot\n"
          "// ? the server receives, ! the server sends\ndigraph contracts {\n  node [shape=box];\n",
          to);
    for (unsigned i = 0; i < file->contract_count; i++)
        if (!file->contracts[i]->is_interface)
            put_contract(to, file->contracts[i], i);
    fputs("}\n", to);
}
