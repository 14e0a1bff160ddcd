/* port/child_arguments.h - removes the program's arguments and environment from the server of children. The node
 * may wipe a password in them later, and cannot reach the server's copy. */
#ifndef PORT_CHILD_ARGUMENTS_H
#define PORT_CHILD_ARGUMENTS_H

/* Overwrites the strings that the kernel shows in /proc, and puts `title` there, as much as fits. Bare
 * (platform/bare.h). Call from: the server. */
void esi_child_arguments_replace(const char *title);

#endif
