/* barber.c - Savina's sleeping barber: do customers who find the room full, and come again at once, swamp the rest? */
#include "savina.h"

ES_ATOMS(enter, full, sit, next, start, done, returned);

enum { CHAIRS = 1000, WORK_MAX = 1000, WORK_MIN = 10 };

static es_pid factory, room, barber;
static int64_t steps_per_unit;

/* The suite draws so many random numbers, of about 10 ns each. */
static void busy_wait(uint32_t *state)
{
    work((WORK_MIN + random_below(state, WORK_MAX)) * steps_per_unit);
}

static void customer_run(void)
{
    for (;;) {
        es_receive {
            es_case(full)
                es_send(factory, ES_TUPLE(returned, es_self()));
            es_case(sit) {
            }
            es_case(start) {
            }
            es_case(done) {
                es_send(factory, done);
                return;
            }
        }
    }
}

static void barber_run(void)
{
    es_pid customer;
    for (uint32_t state = 2;;) {
        es_receive
            es_case(ES_TUPLE(enter, &customer)) {
                es_send(customer, start);
                busy_wait(&state);
                es_send(customer, done);
                es_send(room, next);
            }
    }
}

static void room_run(void)
{
    static es_pid chairs[CHAIRS];
    int64_t came = 0, left = 0;
    bool barber_sleeps = true;
    for (es_pid customer;;) {
        es_receive {
            es_case(ES_TUPLE(enter, &customer)) {
                if (came - left == CHAIRS) {
                    es_send(customer, full);
                } else {
                    chairs[came++ % CHAIRS] = customer;
                    es_send(barber_sleeps ? room : customer, barber_sleeps ? next : sit);
                    barber_sleeps = false;
                }
            }
            es_case(next) {
                barber_sleeps = came == left;
                if (!barber_sleeps)
                    es_send(barber, ES_TUPLE(enter, chairs[left++ % CHAIRS]));
            }
        }
    }
}

double barber_shop(int64_t count)
{
    enum { UNITS_PER_MS = 100000 };
    work_calibrate();
    steps_per_unit = work_per_ms / UNITS_PER_MS + 1;
    const int64_t start_ns = es_now_ns();
    factory = es_self();
    barber = es_spawn(barber_run);
    room = es_spawn(room_run);
    uint32_t state = 1;
    for (int64_t i = 0; i < count; i++) {
        es_send(room, ES_TUPLE(enter, es_spawn(customer_run)));
        busy_wait(&state);
    }
    es_pid customer;
    for (int64_t left = count; left > 0;) {
        es_receive {
            es_case(ES_TUPLE(returned, &customer))
                es_send(room, ES_TUPLE(enter, customer));
            es_case(done)
                left--;
        }
    }
    return since(start_ns, count);
}
