/* http/thread_queue.h - lets the requests of a route wait for a thread, in the order of their arrival.
 * See proc/affinity/thread_gate.h. Call from: a handler. */
#ifndef HTTP_THREAD_QUEUE_H
#define HTTP_THREAD_QUEUE_H

#include <stdatomic.h>
#include <engset/http.h>

/* The requests that wait, of all routes. While there are some, a new one must call the next function even if threads
 * are free, or it would overtake them. */
extern _Atomic(int) esi_http_queued_count;

/* Waits until the handler may start. That counts toward its time limit. False: late handlers hold the threads, or
 * the request's time is nearly over. `*holder` then gets a handler that holds one. */
bool esi_http_await_thread(es_http *request, es_pid *holder);

#endif
