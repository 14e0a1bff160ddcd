/* teller.c - two processes that follow examples/contracts/teller.contract: a bank teller and a customer.
 *
 * `engset contract` writes teller.h and teller.c from the contract. A message at the wrong time, or one that is
 * not handled, does not compile. */
#include <engset.h>
#include <stdio.h>
#include "teller.h"

enum { PIN = 1234 };

/* The customer has shown the right number, and has `cents` in the bank. */
static void serve(teller_server_Menu *s, int64_t cents)
{
    while (s) {
        teller_server_Menu_RECV(s, m)
            ES_ON(Withdraw, next) {
                if (m.Withdraw.amount.cents <= cents) {
                    cents -= m.Withdraw.amount.cents;
                    s = teller_server_Paying_send_Pay(next, m.Withdraw.amount);
                } else {
                    s = teller_server_Paying_send_TooLittle(next, (teller_money){cents, "EUR"});
                }
            }
            ES_ON(Balance, next)
                s = teller_server_Showing_send_Shown(next, (teller_money){cents, "EUR"});
            ES_ON(Return)
                s = NULL;
            ES_ON(TIMEOUT)
                s = NULL;
            ES_ON(PEER_GONE)
                s = NULL;
        ES_ON_END
    }
}

static void ask_pin(teller_server_Pinpad *s)
{
    for (int tries_left = 2;; tries_left--) {
        teller_server_Pinpad_RECV(s, m)
            ES_ON(Pin, next) {
                if (m.Pin.pin == PIN) {
                    serve(teller_server_Proving_send_Welcome(next, "Ada"), 10000);
                    return;
                }
                if (tries_left == 0) {
                    teller_server_Proving_send_Keep(next);
                    return;
                }
                s = teller_server_Proving_send_WrongPin(next, (uint8_t)tries_left);
            }
            ES_ON(Return)
                return;
            ES_ON(TIMEOUT)
                return;
            ES_ON(PEER_GONE)
                return;
        ES_ON_END
    }
}

static void teller(teller_server_Waiting *s)
{
    teller_server_Waiting_RECV(s, m)
        ES_ON(Card, next)
            ask_pin(teller_server_Reading_send_AskPin(next));
        ES_ON(Return)
            return;
        ES_ON(PEER_GONE)
            return;
    ES_ON_END
}

/* Returns NULL if the conversation is over. */
static teller_client_Menu *withdraw(teller_client_Menu *s, int64_t cents)
{
    teller_client_Paying *asked = teller_client_Menu_send_Withdraw(s, (teller_money){cents, "EUR"});
    teller_client_Paying_RECV(asked, m)
        ES_ON(Pay, next) {
            printf("got %lld cents\n", (long long)m.Pay.amount.cents);
            return next;
        }
        ES_ON(TooLittle, next) {
            printf("only %lld cents are left\n", (long long)m.TooLittle.balance.cents);
            return next;
        }
        ES_ON(PEER_GONE)
            return NULL;
    ES_ON_END
}

static teller_client_Menu *enter_pin(teller_client_Pinpad *s, uint16_t pin)
{
    for (;; pin = PIN) {
        teller_client_Proving *asked = teller_client_Pinpad_send_Pin(s, pin);
        teller_client_Proving_RECV(asked, m)
            ES_ON(Welcome, next) {
                printf("welcome, %s\n", m.Welcome.name);
                return next;
            }
            ES_ON(WrongPin, next) {
                printf("wrong, %d more\n", m.WrongPin.tries_left);
                s = next;
            }
            ES_ON(Keep)
                return NULL;
            ES_ON(PEER_GONE)
                return NULL;
        ES_ON_END
    }
}

ES_MAIN(args)
{
    teller_client_Waiting *customer;
    teller_server_Waiting *counter;
    (void)args;
    teller_new(&customer, &counter);
    es_spawn(teller, counter);

    teller_client_Reading *asked = teller_client_Waiting_send_Card(customer, "4711");
    teller_client_Reading_RECV(asked, m)
        ES_ON(AskPin, next) {
            teller_client_Menu *s = enter_pin(next, 1);
            if (s)
                s = withdraw(s, 7000);
            if (s)
                s = withdraw(s, 7000);
            if (s)
                teller_client_Menu_send_Return(s);
        }
        ES_ON(Keep)
            puts("the card is gone");
        ES_ON(PEER_GONE)
            puts("the teller is gone");
    ES_ON_END
}

/* Prints
 *   wrong, 2 more
 *   welcome, Ada
 *   got 7000 cents
 *   only 3000 cents are left
 */
