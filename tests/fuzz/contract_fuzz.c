/* tests/fuzz/contract_fuzz.c - the contract compiler gives an answer for any text: errors, or C files.
 *
 * With clang: -fsanitize=fuzzer,address,undefined, and src/contract/compiler. */
#include <stdint.h>
#include <stdlib.h>
#include "contract/compiler/compile.h"
#include "contract/compiler/emit/emit.h"

/* Writes all files to nowhere, and finds out whether the contract has one meaning. */
static void check_right(struct esi_file *file, FILE *nowhere)
{
    esi_emit_header(nowhere, file, "fuzz");
    esi_emit_source(nowhere, file, "fuzz");
    esi_emit_dot(nowhere, file);
    for (unsigned i = 0; i < file->contract_count; i++) {
        const struct esi_contract *contract = file->contracts[i];
        bool has_states = contract->state_count > 0 && contract->sides[ESI_SIDE_SERVER];
        if (has_states == contract->is_interface)
            abort();
        esi_emit_erlang(nowhere, contract, "fuzz");
        if (contract->is_interface)
            esi_emit_elixir(nowhere, contract, "fuzz");
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static FILE *nowhere;
    if (!nowhere)
        nowhere = fopen("/dev/null", "w");
    if (!nowhere)
        abort();
    struct esi_compiler compiler = {.report = {.to = nowhere}, .refuses_imports = true};
    struct esi_file *file = esi_compile_text(&compiler, "fuzz.contract", (const char *)data, size);
    if ((file == NULL) != (compiler.report.errors != 0))
        abort();
    if (file)
        check_right(file, nowhere);
    esi_compiler_fini(&compiler);
    return 0;
}
