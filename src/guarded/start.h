/* guarded/start.h - starts the library when it is loaded, and takes in each guarded module. */
#ifndef GUARDED_START_H
#define GUARDED_START_H

/* Redirects the calls of the module that holds `address`. Call from: its first constructor. */
void esi_guarded_add_module(const void *address);

#endif
