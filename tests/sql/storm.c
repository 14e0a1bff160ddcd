/* storm.c - callers time out and are killed at random points, until that has happened COUNT times.
 * Its arguments are ADDRESS and COUNT.
 *
 * Each caller has a number. It must get only its own rows, and a patient one must never be cancelled. A transaction adds
 * its number and then subtracts it, so the table sums to 0 unless a caller has committed the transaction of another. */
#include <engset.h>
#include <engset/sql.h>

enum { LANES = 6, PATIENT_MS = 100000, SHORT_MS = 20 };

static char address[1024];
ES_SQL(database, .address = address, .size = 4, .transaction_idle_ms = PATIENT_MS,
       ES_MIGRATIONS({1, .sql = "CREATE TABLE storm (n BIGINT)"}));

static _Atomic(int64_t) serial, kills, timeouts, successes;
static int64_t goal;

static void require(bool holds, const char *what)
{
    if (holds)
        return;
    fprintf(stderr, "%s: %s\n", what, es_last_detail());
    es_halt(1);
}

static int64_t draw_ms(void)
{
    return (int64_t)(es_random() % SHORT_MS);
}

/* With `number` the statement must return that. */
static bool caller_query(bool is_patient, const char *sql, int64_t number)
{
    es_term rows;
    const es_err error = es_sql_run(&database, is_patient ? PATIENT_MS : draw_ms(), sql,
                                    number ? es_lend(ES_LIST(number)) : es_nil(), &rows);
    require(error == ES_OK ||
                (!is_patient && (error == ES_ETIMEOUT || error == ES_EFULL || error == ES_EBUSY)),
            sql);
    require(error != ES_OK || (number ? es_match(rows, ES_LIST(ES_MAP("n", number))) : es_is_nil(rows)),
            "the rows are another's");
    timeouts += error == ES_ETIMEOUT;
    return error == ES_OK;
}

static void caller_main(void)
{
    static const char insert[] =
        "INSERT INTO storm SELECT $1::int8 FROM pg_sleep(random() / 100) RETURNING n";
    const int64_t number = ++serial;
    const bool is_patient = es_random() % 2;
    if (es_random() % 2)
        successes += caller_query(
            is_patient,
            "SELECT $1::int8 AS n FROM pg_sleep(random() / 100) WHERE txid_current_if_assigned() IS NULL",
            number);
    else if (caller_query(is_patient, "BEGIN", 0) && caller_query(is_patient, insert, number) &&
             caller_query(is_patient, insert, -number))
        successes += caller_query(is_patient, "COMMIT", 0);
    else if (es_random() % 2)
        caller_query(true, "ROLLBACK", 0);
}

static void lane_main(es_term unused)
{
    (void)unused;
    while (kills + timeouts < goal) {
        const es_pid caller = es_spawn(caller_main);
        const es_ref monitor = es_monitor(caller);
        es_receive {
            es_case(ES_TUPLE(es_am_DOWN, monitor, ES_ANY, ES_ANY, ES_ANY)) {
            }
            es_after(es_random() % 2 ? draw_ms() : ES_INFINITY) {
                es_must(es_send_exit(caller, es_am_kill));
                es_demonitor(monitor, ES_DEMONITOR_FLUSH);
                kills++;
            }
        }
    }
}

ES_MAIN(args)
{
    snprintf(address, sizeof address, "%s", args.values[1]);
    goal = strtoll(args.values[2], NULL, 10);
    es_start_link(&database, 0);
    es_par {
        for (int i = 0; i < LANES; i++)
            es_branch(lane_main, i);
    }
    caller_query(true, "SELECT n FROM storm EXCEPT SELECT -n FROM storm", 0);
    require(successes > 0, "nothing has succeeded");
    printf("%lld kills, %lld timeouts, %lld successes\n", (long long)kills, (long long)timeouts,
           (long long)successes);
}
