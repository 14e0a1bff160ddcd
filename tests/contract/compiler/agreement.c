/* agreement.c - proves that both sides of a contract always agree: all orders in which their messages can
 * arrive are explored. */
#include "compiled.h"
#include <glob.h>
#include "contract/compiler/explore.h"

enum { SEEDS = 20000 };

/* Compiles a text of which no error is shown. */
static struct esi_file *compile_quietly(struct esi_compiler *compiler, const char *text)
{
    compiler->report.to = fopen("/dev/null", "w");
    assert_non_null(compiler->report.to);
    struct esi_file *file = esi_compile_text(compiler, "t.contract", text, strlen(text));
    assert_int_equal(fclose(compiler->report.to), 0);
    return file;
}

TEST(test_the_sides_of_each_example_agree)
{
    glob_t found;
    assert_int_equal(glob(EXAMPLES "/*.contract", 0, NULL, &found), 0);
    assert_true(found.gl_pathc >= 12);
    for (size_t i = 0; i < found.gl_pathc; i++) {
        struct esi_compiler compiler = {.report = {.to = stderr}};
        struct esi_file *file = esi_compile_file(&compiler, found.gl_pathv[i]);
        assert_non_null(file);
        for (unsigned j = 0; j < file->contract_count; j++) {
            const struct esi_contract *contract = file->contracts[j];
            struct esi_exploration exploration = esi_explore_contract(contract, &compiler.arena);
            assert_int_equal(exploration.fault, ESI_EXPLORE_OK);
            assert_int_equal(exploration.capacity[ESI_SIDE_CLIENT], contract->capacity[ESI_SIDE_CLIENT]);
            assert_int_equal(exploration.capacity[ESI_SIDE_SERVER], contract->capacity[ESI_SIDE_SERVER]);
        }
        esi_compiler_fini(&compiler);
    }
    globfree(&found);
}

static uint64_t hash_of(const char *text)
{
    struct esi_compiler compiler = {0};
    struct esi_file *file = compile_quietly(&compiler, text);
    assert_non_null(file);
    uint64_t hash = file->contracts[0]->hash;
    esi_compiler_fini(&compiler);
    return hash;
}

TEST(test_another_length_in_a_struct_makes_another_contract)
{
    const char *four = "struct s { string[4] name; } contract t { in X(s x); state A { X? -> end; } }";
    const char *five = "struct s { string[5] name; } contract t { in X(s x); state A { X? -> end; } }";
    assert_int_equal(hash_of(four), hash_of(four));
    assert_int_not_equal(hash_of(four), hash_of(five));
}

struct dice {
    unsigned bits;
};

static unsigned roll(struct dice *dice, unsigned sides)
{
    dice->bits = dice->bits * 1103515245U + 12345U;
    return (dice->bits >> 16) % sides;
}

static const char *some_state(struct dice *dice)
{
    static const char *const names[] = {"S0", "S1", "S2", "S3", "end"};
    return names[roll(dice, 5)];
}

/* The states of a contract with up to 3 messages a side, and races in the first state. Most are refused. */
static void random_states(FILE *to, unsigned seed)
{
    struct dice dice = {seed * 2654435761U + 12345};
    const char *rule = roll(&dice, 2) ? "A wins -> drain X" : "X wins -> drain A";
    fprintf(to, "state S0 { A? -> S1; X! -> %s; ", roll(&dice, 4) ? "S2" : some_state(&dice));
    fprintf(to, "race A? | X! : %s; ", rule);
    if (roll(&dice, 2)) {
        fprintf(to, "B? -> %s; ", some_state(&dice));
        fprintf(to, "race B? | X! : %s; ", roll(&dice, 2) ? "B wins -> drain X" : "X wins -> drain B");
    }
    fputs("}\n", to);
    for (unsigned i = 1; i < 4; i++) {
        bool is_in = roll(&dice, 2);
        fprintf(to, "state S%u { ", i);
        for (unsigned j = 0; j < 3; j++)
            if (j == i - 1)
                fprintf(to, "%c%c -> %s; ", (is_in ? "ABC" : "XYZ")[j], is_in ? '?' : '!',
                        i == 1 ? "S3" : some_state(&dice));
            else if (roll(&dice, 3) == 0)
                fprintf(to, "%c%c -> %s; ", (is_in ? "ABC" : "XYZ")[j], is_in ? '?' : '!', some_state(&dice));
        fputs("}\n", to);
    }
}

static void random_contract(char *text, size_t size, unsigned seed)
{
    static const char messages[] = "ABCXYZ";
    char states[1024];
    FILE *to = fmemopen(states, sizeof states, "w");
    assert_non_null(to);
    random_states(to, seed);
    assert_int_equal(fclose(to), 0);
    to = fmemopen(text, size, "w");
    assert_non_null(to);
    fputs("forever contract t {", to);
    for (int i = 0; messages[i]; i++) {
        const char step[] = {messages[i], i < 3 ? '?' : '!', ' ', '-', '\0'};
        if (strstr(states, step))
            fprintf(to, " %s %c();", i < 3 ? "in" : "out", messages[i]);
    }
    fprintf(to, "\n%s}\n", states);
    assert_int_equal(fclose(to), 0);
}

/* The rules of projection.c refuse all contracts whose exploration would find a fault, so their reason is
 * shown. */
TEST(test_the_rules_for_races_are_enough)
{
    char text[2048];
    unsigned accepted = 0;
    for (unsigned seed = 0; seed < SEEDS; seed++) {
        struct esi_compiler compiler = {0};
        random_contract(text, sizeof text, seed);
        accepted += compile_quietly(&compiler, text) != NULL;
        const struct esi_contract *contract = compiler.files[0]->contracts[0];
        if (contract->is_explored && compiler.report.errors)
            fail_msg("the rules accept\n%s", text);
        esi_compiler_fini(&compiler);
    }
    printf("%u contracts with races were accepted\n", accepted);
    assert_true(accepted > 100);
}

/* Without the steps that a race adds, the exploration finds the fault. */
TEST(test_a_race_without_its_steps_is_found)
{
    const char *text =
        "contract t { in A(); in C(); out X(); out Y(); state S0 { A? -> S1; X! -> S2; "
        "race A? | X! : A wins -> drain X; } state S1 { Y! -> end; } state S2 { C? -> end; } }";
    struct esi_compiler compiler = {0};
    for (int side = 0; side < 2; side++) {
        struct esi_file *file = compile_quietly(&compiler, text);
        assert_non_null(file);
        file->contracts[0]->sides[side][side == ESI_SIDE_CLIENT ? 1 : 2].step_count--;
        struct esi_exploration exploration = esi_explore_contract(file->contracts[0], &compiler.arena);
        assert_int_equal(exploration.fault, ESI_EXPLORE_UNKNOWN);
        assert_int_equal(exploration.side, side);
    }
    esi_compiler_fini(&compiler);
}
