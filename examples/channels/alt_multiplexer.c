/* alt_multiplexer.c - one process receives from several channels, whichever has a value first.
 *
 * A channel whose sender has ended is always ready. So its guard gets the condition `is_open`. */
#include <engset.h>
#include <stdio.h>

typedef struct {
    const char *name;
    int step;
    es_chan(int) line;
    bool is_open;
    int sum;
} source;

static source sources[] = {
    {.name = "ones", .step = 1}, {.name = "tens", .step = 10}, {.name = "hundreds", .step = 100}};

enum { SOURCES = sizeof sources / sizeof *sources };

typedef struct {
    es_chan_out(int) line;
    int step;
} counter;

static void counts_to_five(const counter *s)
{
    for (int i = 1; i <= 5; i++)
        es_chan_send(s->line, i * s->step);
}

ES_MAIN(args)
{
    int open = SOURCES, value;
    (void)args;
    for (int i = 0; i < SOURCES; i++) {
        sources[i].line = es_chan_new(int, 0);
        sources[i].is_open = true;
        counter c = {es_out(sources[i].line), sources[i].step};
        es_spawn(counts_to_five, ES_WITH_ENDS(&c, line));
    }
    while (open > 0)
        es_alt {
            for (int i = 0; i < SOURCES; i++)
                es_alt_recv_if(sources[i].is_open, sources[i].line, &value)
                {
                    if (es_alt_error() == ES_OK) {
                        sources[i].sum += value;
                    } else {
                        sources[i].is_open = false;
                        open--;
                    }
                }
        }
    for (int i = 0; i < SOURCES; i++)
        printf("%s: %d\n", sources[i].name, sources[i].sum);
}

/* Prints:
 *   ones: 15
 *   tens: 150
 *   hundreds: 1500
 */
