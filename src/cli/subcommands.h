/* cli/subcommands.h - the table of the subcommands of `engset`. The help, the man page and the completions
 * follow it.
 *
 *   LOCAL(name, summary)                         esi_verb_NAME() runs it, in `engset` itself
 *   NODE(name, summary, command, operands, help)  engset-node runs it. `command` is what it asks of a node */
#ifndef CLI_SUBCOMMANDS_H
#define CLI_SUBCOMMANDS_H

/* clang-format off */
#define ESI_SUBCOMMANDS(LOCAL, NODE) \
    NODE(admit, "readmit a peer that was rejected for too many atoms", 0, "NODE PEER", \
         "Lets NODE accept PEER again, after rejecting it because it sent too many new\n" \
         "atoms. The atoms stay, and PEER may send as many again.") \
    LOCAL(certs, "create certificates for encrypted connections") \
    LOCAL(contract, "write the C files of a contract between two processes") \
    NODE(load, "check and load a version from a node's release directory", ES_RELEASE_LOAD, "NODE VERSION", \
         "Checks a version in the release directory, and loads it. Nothing runs it yet.") \
    LOCAL(new, "create a project: a supervised server with its test and Makefile") \
    NODE(promote, "mark a node's running version as known good", ES_RELEASE_PROMOTE, \
         "NODE [VERSION]", \
         "Ends the trial: the running version becomes known good, and the node starts in it.") \
    NODE(purge, "unload a node's old versions, or list what uses them", ES_RELEASE_PURGE, "NODE [VERSION]", \
         "Unloads old and retired versions, or lists what still uses them. Make sure that no thread,\n" \
         "signal handler, library or malloc() block still refers to their code or variables.") \
    NODE(reload, "apply a node's changed configuration files while it runs", ES_RELEASE_RELOAD, "NODE", \
         "Reads the files of --config and the secret files again, checks the values, applies all or none,\n" \
         "and runs each .configure. It is rejected if a listener, database or service would need a restart,\n" \
         "and while a version is on trial. The environment is read only at a start.\n\n" \
         "With --all it checks on each node first, reloads them one by one, and stops if one fails.") \
    NODE(rollback, "roll a node back to its known good version", ES_RELEASE_ROLLBACK, "NODE [VERSION]", \
         "Rolls the node back to its known good version, or from that to the one before. The version that\n" \
         "it leaves is refused from then on. With VERSION it leaves only that one: if another one runs,\n" \
         "that one stays, and the status is 0.") \
    NODE(run, "start an application from its release directory", 0, "FOLDER", \
         "Starts the application of a release in its known good version. Each version is a directory\n" \
         "in FOLDER, with its module and a file SHA256SUMS:\n\n" \
         "  cc -o release/1/app.so app.c $(pkg-config --cflags --libs engset-module)\n" \
         "  (cd release/1 && sha256sum app.so > SHA256SUMS)\n\n" \
         "If there is no cookie and none can be created, the node joins no cluster; with peers it fails.") \
    NODE(status, "show the versions of a node", ES_RELEASE_STATUS, "NODE", \
         "Shows which versions the node has loaded, and which are good or refused.") \
    LOCAL(test, "run a program under many seeds, and find the faults that break it") \
    NODE(upgrade, "change a node to another version while it runs", ES_RELEASE_UPGRADE, "NODE VERSION", \
         "Changes all processes, or none, to a version in the node's release directory. The version is on\n" \
         "trial then: if it crashes, hangs or fails its health check, the node rolls back by itself.\n" \
         "More 5xx responses than before keep it on trial, and engset status says so.\n\n" \
         "With --all it checks on each node first, changes them one by one, and rolls all back if one\n" \
         "fails. It ends with the version of each node. No node promotes the version before all run it.")

/* X(name, summary, operands, example, help): esi_run_NAME() runs it, in engset-observe. Its options are in
 * observe/options.c. */
#define ESI_OBSERVE_SUBCOMMANDS(X) ESI_LOOK_SUBCOMMANDS(X) ESI_ACTION_SUBCOMMANDS(X)

#define ESI_LOOK_SUBCOMMANDS(X) \
    X(doctor, "show which process is in trouble, and why", "NODE", \
      "4711", \
      "Watches the node, and names what is wrong: deadlocks, growing mailboxes or\n" \
      "memory, spinning, blocked or stranded processes, crash loops, limits that are\n" \
      "near, services at risk, leaks, and the process for which others wait too long.\n" \
      "The status is 0 only if it finds nothing. A suspicion is only a note.") \
    X(observe, "serve a dashboard for the browser", "NODE", \
      "4711", \
      "Serves a dashboard at 127.0.0.1 until Ctrl-C, and prints its address. The token\n" \
      "in the address is a password.") \
    X(top, "watch the processes, live", "NODE [FILTER]", \
      "4711 --sort cpu", \
      "Shows the processes as ps does, and refreshes them. Keys sort, filter and open\n" \
      "details: ? lists them, and q quits. Without a terminal it prints once.") \
    X(ps, "list processes by mailbox, memory or processor time", "NODE [FILTER]", \
      "4711 --sort memory", \
      "Lists processes, the largest first. FILTER is a part of a name, label, function\n" \
      "or pid, or a whole state such as waiting.") \
    X(inspect, "show the stack, state and messages of one process", "NODE PROCESS", \
      "4711 router", \
      "Shows where a process runs or waits, its state, messages, memory and links. In\n" \
      "the stack, > marks the program's own functions. PROCESS is a registered name, or\n" \
      "a pid such as 0.5.1.") \
    X(tree, "show supervisors, their children and restarts", "NODE [SUPERVISOR]", \
      "4711", \
      "Shows the supervision trees, or that of SUPERVISOR. Identical children share one\n" \
      "line. After a strategy, 3/5s means at most 3 restarts in 5 seconds.") \
    X(tables, "list tables with their sizes and owners", "NODE [FILTER]", \
      "4711 --sort size", \
      "Lists tables, the largest first, without their entries. FILTER is a part of a\n" \
      "table's name, or matches its owner as in ps.") \
    X(sockets, "list sockets with their queues and owners", "NODE [FILTER]", \
      "4711 :8080", \
      "Lists sockets, those with the longest queues first. The queues are in bytes; for\n" \
      "a TCP listener, in connections. FILTER is a part of an address, a protocol, or a\n" \
      "state such as close_wait, or it matches the owner as in ps.") \
    X(crashes, "list the last crashes, or show the report of one", "NODE [ID]", \
      "4711 3", \
      "Lists the last crashes, the newest first. With an ID from that list, it prints\n" \
      "the report.") \
    X(log, "print the log, and follow it", "NODE", \
      "4711 -f --level warning", \
      "Prints the last events that the node's own log level has let through.\n" \
      "engset loglevel changes that level.") \
    X(nodes, "list peers, their traffic, and why connections failed", "NODE", \
      "shop@10.0.0.5 --certs certs", \
      "Lists the peers with their traffic and queues, and why a connection last failed.") \
    X(services, "list services with their holders, votes and moves", "NODE", \
      "a@10.0.0.5 --wait", \
      "Lists the services as this node sees them. A number after a holder counts its\n" \
      "shards. With --wait the node may start later, and the status is 1 if the time\n" \
      "runs out. Use that between the steps of a rolling restart.") \
    X(entities, "list the keys and stored states of a service", "NODE SERVICE [KEY]", \
      "4711 accounts", \
      "Prints each key and its stored state, and starts no entity. With KEY, in\n" \
      "Erlang's syntax, it also asks that entity for its alarm and its unsent messages.\n" \
      "A watcher that may not act sees only the keys.") \
    X(trace, "record messages, spawns, links and exits", "NODE [PROCESS...]", \
      "4711 counter --for 10s --format svg > trace.svg", \
      "Records the events of the processes, or of all, until its time or its count is\n" \
      "reached. PROCESS is a registered name, or a pid such as 0.5.0.") \
    X(profile, "sample stacks for a flame graph", "NODE [PROCESS]", \
      "4711 --for 10s > stacks.folded", \
      "Samples the processes that use the processor, and prints folded stacks with the\n" \
      "process as their root. PROCESS is a registered name, or a pid such as 0.5.1.") \
    X(metrics, "print metrics for Prometheus", "NODE", \
      "4711 > engset.prom", \
      "Prints the node's counters and limits in the text format of Prometheus.")

#define ESI_ACTION_SUBCOMMANDS(X) \
    X(call, "call a server, and print its reply", "NODE PROCESS TERM", \
      "4711 counter '{add, 2}'", \
      "Calls a server with TERM, in Erlang's syntax, and prints the reply. PROCESS is a\n" \
      "registered name, or a pid such as 0.5.1.") \
    X(send, "send a message to a process", "NODE PROCESS TERM", \
      "4711 cache '{expire, 60}'", \
      "Sends TERM, in Erlang's syntax, and does not wait for a reply. PROCESS is a\n" \
      "registered name, or a pid such as 0.5.1.") \
    X(kill, "send an exit signal to a process", "NODE PROCESS [REASON]", \
      "4711 0.42.1", \
      "Sends an exit signal. REASON is a term; the default, kill, cannot be trapped.\n" \
      "PROCESS is a registered name, or a pid such as 0.5.1.") \
    X(loglevel, "show the log level, or change it for a time", "NODE [LEVEL]", \
      "4711 debug --for 5m", \
      "Sets the node's log level: debug, info, notice, warning, error, critical, alert\n" \
      "or emergency. The node returns to its own level after that time, or when\n" \
      "LEVEL is reset. Without LEVEL it only prints the level.") \
    X(drain, "move all services and entities away from a node", "NODE", \
      "4711", \
      "Moves all services and shards to other nodes, and waits until they run there.\n" \
      "The node still votes, and holds nothing until --undo or its next start. The\n" \
      "status is 1 if a service cannot move, or if the time runs out.") \
    X(stop, "stop a node gracefully", "NODE", \
      "4711", \
      "Asks the node to stop, as SIGTERM does, and waits until it has exited.")
/* clang-format on */

/* For LOCAL or NODE, to leave those rows out. */
#define ESI_NO_ROW(...)

#endif
