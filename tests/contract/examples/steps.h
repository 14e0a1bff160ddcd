/* steps.h - takes each step of each state of all contracts in examples/contracts. */
#ifndef CONTRACT_EXAMPLES_STEPS_H
#define CONTRACT_EXAMPLES_STEPS_H

#include <engset.h>

/* The caller has both ends of each conversation, and exits if a message is wrong. Unless `proxies` is
 * ES_NO_PID, a proxy stands between the ends: it accepts the caller, connects to it, and passes on each
 * message. `proxies` answers the call {Caller, ContractName, TableAddress} with a new one. No step moves an
 * endpoint then. */
void example_steps(es_pid proxies);

#endif
