/* things.h - how a handler runs one of things.c. */
#ifndef TESTS_CLI_THINGS_H
#define TESTS_CLI_THINGS_H

enum { THINGS = 30 };

/* Sends "right" or "wrong" to the client. */
typedef void things_respond(void *context, const char *text);

/* Runs the thing with that index, which responds once. The index THINGS checks that all others have returned. */
void things_run(int thing, int number, things_respond *respond, void *context);

#endif
