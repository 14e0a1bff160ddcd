/* rendezvous.c - two processes meet: an unbuffered channel holds no value, so the sender goes on when the
 * receiver has it. */
#include <engset.h>
#include <stdio.h>

static void baker(es_chan_out(int) counter)
{
    for (int loaf = 1; loaf <= 3; loaf++) {
        printf("loaf %d is ready\n", loaf);
        es_chan_send(counter, loaf);
    }
}

ES_MAIN(args)
{
    es_chan(int) counter = es_chan_new(int, 0);
    int loaf;
    (void)args;
    es_spawn(baker, es_out(counter));
    while (es_chan_recv(counter, &loaf) == ES_OK) {
        es_sleep(10); /* the baker waits with the next one */
        printf("loaf %d is eaten\n", loaf);
    }
}

/* Prints:
 *   loaf 1 is ready
 *   loaf 2 is ready
 *   loaf 1 is eaten
 *   loaf 3 is ready
 *   loaf 2 is eaten
 *   loaf 3 is eaten
 */
