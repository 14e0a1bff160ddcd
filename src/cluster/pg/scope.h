/* cluster/pg/scope.h - the process of a scope: it knows the members of all groups on all nodes.
 *
 * The scope processes with the same name on different nodes send each other their members. This is the
 * protocol of OTP's module pg. A peer gets the version that it has sent; OTP 29 has brought version 1.
 *
 *                     version 0                                 version 1
 *   asks for members  {discover, Scope}                         {discover, Scope, 1}
 *   all, as a cast    {sync, Scope, [{Group, [Pid]}]}           {local_data, Scope, 1, #{Group => [Pid]}}
 *   a change          {join, Scope, Group, PidOrPids}           {update, Scope, [{Group, Joined, Left}]}
 *                     {leave, Scope, PidOrPids, [Group]}
 *
 * Source: lib/kernel/src/pg.erl, data_publisher.erl. */
#ifndef CLUSTER_PG_SCOPE_H
#define CLUSTER_PG_SCOPE_H

#include <engset/term.h>

/* The main function of that process. `argument` is {Name, Keeper, [{Group, [Pid]}]}: the process that started
 * it, and members of this node. It sends `ready` to the keeper, and then {join, Group, Pid} and {leave,
 * Group, Pid} when a process of this node joins or leaves.
 *
 * Processes of this node call it with {join_local, Group, Pid} (`ok`) and {leave_local, Group, Pid} (`ok`,
 * `not_joined`). It writes all members to the replica Name (cluster/replica.h), before it replies. */
void esi_scope_main(es_term argument);

#endif
