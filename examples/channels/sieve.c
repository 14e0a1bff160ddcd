/* sieve.c - prime numbers by a chain of processes. Each has one prime number, and passes on what that does
 * not divide.
 *
 * The channels between them are rendezvous: a process sends a number when the next one is ready for it. So
 * the chain needs no more memory, however fast the numbers come. */
#include <engset.h>
#include <stdio.h>

enum { LAST = 50 };

static void filter(es_chan_in(int) in)
{
    int prime, number;
    if (es_chan_recv(in, &prime) != ES_OK)
        return; /* the process before this one has ended: there are no more numbers */
    printf("%d\n", prime);
    es_chan(int) rest = es_chan_new(int, 0);
    es_pid next = es_spawn(filter, es_in(rest));
    es_ref end = es_monitor(next);
    while (es_chan_recv(in, &number) == ES_OK)
        if (number % prime != 0)
            es_chan_send(rest, number);
    es_chan_close(es_out(rest));
    es_receive
        es_case(ES_TUPLE(es_am_DOWN, end, ES_ANY, ES_ANY, ES_ANY)) {
        }
}

ES_MAIN(args)
{
    es_chan(int) numbers = es_chan_new(int, 0);
    es_ref end;
    (void)args;
    es_spawn_monitor(&end, filter, es_in(numbers));
    for (int i = 2; i <= LAST; i++)
        es_chan_send(numbers, i);
    es_chan_close(es_out(numbers));
    es_receive
        es_case(ES_TUPLE(es_am_DOWN, end, ES_ANY, ES_ANY, ES_ANY)) {
        }
}

/* Prints:
 *   2
 *   3
 *   5
 *   7
 *   11
 *   13
 *   17
 *   19
 *   23
 *   29
 *   31
 *   37
 *   41
 *   43
 *   47
 */
