/* cli/subcommands.h - the table of the subcommands of `engset`. The help, the man page and the completions
 * follow it.
 *
 *   LOCAL(name, summary)                         esi_verb_NAME() runs it, in `engset` itself
 *   NODE(name, summary, command, operands, help)  engset-node runs it. `command` is what it asks of a node */
#ifndef CLI_SUBCOMMANDS_H
#define CLI_SUBCOMMANDS_H

/* clang-format off */
#define ESI_SUBCOMMANDS(LOCAL, NODE) \
    NODE(admit, "let a node take a peer again that has made too many atoms", 0, "NODE PEER", \
         "Lets NODE take connections of PEER again, which it refuses since PEER has sent too many new\n" \
         "atoms. The atoms stay, and PEER may send as many again.") \
    LOCAL(certs, "make the certificates of nodes with encrypted connections") \
    LOCAL(contract, "write the C files of a contract between two processes") \
    NODE(load, "check a version of a node's release folder, and load it", ES_RELEASE_LOAD, "NODE VERSION", \
         "Checks a version in the node's release folder, and loads it. Nothing runs it yet.") \
    NODE(promote, "make the version that a node runs its known good one", ES_RELEASE_PROMOTE, \
         "NODE [VERSION]", \
         "Ends the trial: the version that runs is the known good one, in which the node starts.") \
    NODE(purge, "unload a node's old versions, or list what holds them", ES_RELEASE_PURGE, "NODE [VERSION]", \
         "Unloads old and retired versions, or lists what still holds them. You vouch that no thread,\n" \
         "signal handler, library or memory of malloc() still refers to their code or variables.") \
    NODE(rollback, "take a node back to its known good version", ES_RELEASE_ROLLBACK, "NODE [VERSION]", \
         "Takes the node back to its known good version, or from that to the one before. The version that\n" \
         "it leaves is refused from then on. With VERSION it leaves only that one: if another one runs,\n" \
         "that one stays, and the status is 0.") \
    NODE(run, "start an application from its release folder", 0, "FOLDER", \
         "Starts the application of a release folder in its known good version. Each version is a folder\n" \
         "in FOLDER, with its module and a file SHA256SUMS:\n\n" \
         "  cc -o release/1/app.so app.c $(pkg-config --cflags --libs engset-module)\n" \
         "  (cd release/1 && sha256sum app.so > SHA256SUMS)") \
    NODE(status, "show the versions of a node", ES_RELEASE_STATUS, "NODE", \
         "Shows which versions the node has loaded, and which are good or refused.") \
    LOCAL(test, "run a program under many seeds, and find the few faults that make one fail") \
    NODE(upgrade, "change a node to another version while it runs", ES_RELEASE_UPGRADE, "NODE VERSION", \
         "Changes the node to a version in its release folder: all processes, or none. The version is on\n" \
         "trial then: if it crashes, hangs or fails its health check, the node goes back by itself.")
/* clang-format on */

/* For LOCAL or NODE, to leave those rows out. */
#define ESI_NO_ROW(...)

#endif
