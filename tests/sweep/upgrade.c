/* tests/sweep/upgrade.c - the functions of engset/code.h and engset/release.h without memory. The version is the
 * one that is linked into this program; tests/upgrade/trial.c changes versions while allocations fail. */
#include "sweep.h"

ES_ATOMS(engset_release);

ES_SUPERVISOR(top, .intensity = 1);
ES_APPLICATION(plain, .version = "1", .supervisor = &top);

static const es_release_options release = {.folder = "/", .builtin = &plain_application};

static void notifies(es_term to)
{
    es_send(to, answered);
}
ES_FUNCTION(notifies);

SWEEP(es_persistent, KEEPS_BLOCKS)
{
    static int count;
    char name[32];
    snprintf(name, sizeof name, "sweep %d", count++);
    const int *memory = TRY(esi_persistent(name, sizeof(int)));
    went_well(memory ? ES_OK : es_last_error());
    EXPECT(esi_persistent(name, sizeof(int)) && (!memory || memory == esi_persistent(name, sizeof(int))));
    EXPECT(!esi_persistent(name, 1) && es_last_error() == ES_EINVAL);
}

SWEEP(esi_part_add, TAKES_NOTHING)
{
    static struct esi_part parts[16];
    static int count;
    parts[count] = (struct esi_part){.kind = ESI_PART_FUNCTION, .name = "more"};
    TRY_VOID(esi_part_add(&parts[count++]));
    EXPECT(count < 16);
}

SWEEP(esi_part_current, TAKES_NOTHING)
{
    EXPECT(TRY(es_current(notifies)) == notifies);
}

static void ends(es_term argument)
{
    EXPECT(es_match(argument, ES_TUPLE(ask, "text")));
    es_exit(es_am_shutdown);
}

SWEEP(esi_become, MAY_END | ENDS_ITSELF)
{
    TRY_VOID(es_become(ends, ES_TUPLE(ask, "text")));
}

SWEEP(es_release_version, TAKES_NOTHING)
{
    (void)TRY(es_release_version());
}

SWEEP(es_release_count_failure, TAKES_NOTHING)
{
    TRY_VOID(es_release_count_failure(es_release_version(), es_am_timeout));
}

SWEEP(es_release_falls_back, TAKES_NOTHING)
{
    EXPECT(!TRY(es_release_falls_back()));
}

SWEEP(es_release_predecessor, TAKES_NOTHING)
{
    EXPECT(TRY(es_release_predecessor()).w == 0);
}

SWEEP(es_release_pass_fd, TAKES_NOTHING)
{
    EXPECT(TRY(es_release_pass_fd("socket", 0)) == ES_OK && es_release_pass_fd("socket", -1) == ES_OK);
}

SWEEP(es_release_take_fd, AT_TIMES)
{
    EXPECT(TRY(es_release_take_fd("socket")) == ES_ENOTFOUND);
}

SWEEP(es_release_do, MAY_END)
{
    const es_err error = TRY(es_release_do(&(es_release_command){.verb = ES_RELEASE_STATUS, .extra = "{1}"}));
    EXPECT(error == ES_ECLOSED || error == ES_ENOMEM);
}

SWEEP(es_release_open, MAY_END | KEEPS_BLOCKS)
{
    es_release_options missing = release;
    missing.folder = "/no such folder";
    const es_err error = TRY(es_release_open(&missing));
    EXPECT((error == ES_ENOTFOUND || (error == ES_ENOMEM && !had_memory())) &&
           es_pid_is_none(es_whereis(engset_release)));
}

SWEEP(es_release_run, OUTSIDE | KEEPS_BLOCKS)
{
    es_release_options missing = release;
    missing.folder = "/no such folder";
    EXPECT(TRY(es_release_run(&missing, (es_args){0, NULL}, &(es_options){.schedulers = 1})) != 0);
}

int main(int argc, char **argv)
{
    return sweep_all(argc, argv);
}
