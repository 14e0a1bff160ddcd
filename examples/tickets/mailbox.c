/* mailbox.c - a ticket office, with mailboxes. docs/coming-from/models.md compares it with the other three.
 *
 * Three seats, and five customers. Each reserves a seat; the odd ones change their mind, and their seat is free
 * again. Who comes while all seats are reserved waits. */
#include <engset.h>
#include <stdio.h>

ES_ATOMS(reserve, sold_out, buy, cancel);

enum { SEATS = 3, CUSTOMERS = 5 };

/* A request that finds no free seat stays in the mailbox. A customer who has a seat and ends without a word
 * gives it back: the monitor tells. */
static void office(void)
{
    int unreserved = SEATS, sold = 0;
    es_term from;
    es_pid customer;
    while (sold < SEATS)
        es_receive {
            es_case_when(ES_TUPLE(es_am_gen_call, &from, ES_TUPLE(reserve, &customer)), unreserved > 0) {
                unreserved--;
                es_monitor(customer);
                es_reply_to(from, es_am_ok);
            }
            es_case(buy)
                sold++;
            es_case(cancel)
                unreserved++;
            es_case(ES_TUPLE(es_am_DOWN, ES_ANY, ES_ANY, ES_ANY, es_am_normal)) {
            }
            es_case(ES_TUPLE(es_am_DOWN, ES_ANY, ES_ANY, ES_ANY, ES_ANY))
                unreserved++;
        }
    for (;;)
        es_receive
            es_case_call(from, ES_ANY)
                es_reply_to(from, sold_out);
}

static es_pid the_office;

static void customer(int *number)
{
    es_term answer = es_call(the_office, ES_TUPLE(reserve, es_self()), ES_INFINITY);
    if (es_is(answer, es_am_ok))
        es_send(the_office, *number % 2 ? cancel : buy);
}

ES_MAIN(args)
{
    int numbers[CUSTOMERS];
    (void)args;
    the_office = es_spawn(office);
    es_par {
        for (int i = 0; i < CUSTOMERS; i++) {
            numbers[i] = i;
            es_branch(customer, &numbers[i]);
        }
    }
    es_term answer = es_call(the_office, ES_TUPLE(reserve, es_self()), ES_INFINITY);
    printf("%s\n", es_is(answer, sold_out) ? "all seats are sold" : "a seat is left");
}

/* Prints: all seats are sold */
