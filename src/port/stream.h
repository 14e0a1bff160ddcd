/* port/stream.h - functions that the files about streams share, and data that few descriptors need: framing,
 * active mode, a path.
 *
 * Data that was read ahead for packets is in a buffer. es_read() takes from this buffer first. */
#ifndef PORT_STREAM_H
#define PORT_STREAM_H

#include <sys/stat.h>
#include <sys/uio.h>
#include "port/descriptor.h"
#include "port/edge.h"

enum { ESI_PACKET_MAX_DEFAULT = 1 << 20 };

/* The descriptor's lock guards all fields. */
struct esi_stream {
    /* Called when there may be data, with the lock held. Set by the first es_active(); NULL: data waits until
     * the owner reads it. */
    void (*receive)(struct esi_descriptor *d, struct esi_stream *stream);
    int64_t credit; /* messages that may still be sent in active mode; ES_INFINITY: unlimited; 0: passive */
    es_packet_type packet;
    size_t packet_max;
    bool has_partial_packet; /* a writer waits within a packet, or has given up there */
    char *bytes;             /* data that was read ahead: [start, end) of `room` bytes; NULL: none */
    size_t start, end, room;
    /* id of the process that is giving it away, during which active mode reads nothing; 0: none */
    uint64_t holder;
    bool is_told; /* the end was reported in active mode */
    /* of a listener: removed when it is closed, if it is still the file that the listener created */
    char *path;
    dev_t device; /* of that file; or of the stream itself, if it was not tracked */
    ino_t inode;
};

/* ---- the state of a stream (stream_state.c) ---- */

/* The stream data of `d`, created if it has none. NULL: no memory. The caller holds the lock. */
struct esi_stream *esi_stream_of(struct esi_descriptor *d);

/* Frees the stream data of `d` with its buffer, and removes a listener's path. The caller holds the lock. */
void esi_stream_free(struct esi_descriptor *d);

/* Called when there may be data: reads it if the descriptor is in active mode. Any worker thread. */
void esi_stream_ready(struct esi_descriptor *d);

/* Reads without waiting. Returns the system call's result, or -1 with errno. Tries again on EINTR. */
ssize_t esi_stream_read_now(struct esi_descriptor *d, void *buffer, size_t size);

/* ---- packets in the buffer; all under the lock ---- */

/* The bytes of the length that precedes a packet. */
static inline size_t esi_packet_header_size(es_packet_type type)
{
    return type == ES_PACKET_LINE ? 0 : (size_t)type;
}

/* Finds the first complete packet in the buffer: its start, its length, and the bytes that it takes with its
 * header.
 *   ES_ENOTFOUND  no packet is complete; at least `*missing` more bytes are needed
 *   ES_ERANGE     the packet is longer than the limit */
struct esi_packet {
    const char *data;
    size_t size, whole;
};
ES_CHECKED es_err esi_packet_find(const struct esi_stream *s, struct esi_packet *out, size_t *missing);

/* Reads more data into the buffer, with room for `missing` bytes if the buffer may grow that much. Returns as
 * esi_stream_read_now(); also fails with ENOMEM. */
ssize_t esi_packet_read(struct esi_descriptor *d, struct esi_stream *s, size_t missing);

/* Removes the first `size` bytes from the buffer. */
void esi_packet_drop(struct esi_stream *s, size_t size);

/* ---- shared by the calls (stream.c) ---- */

/* Closes `fd`, which `self` owns, after an error. Call on behalf of `self`, in the runtime. */
void esi_stream_give_up(struct esi_process *self, int fd);

/* Enters the runtime, and returns the calling process and the record of `fd`. Errors as for esi_fd_enter()
 * and esi_adopt_stream(). */
ES_CHECKED es_err esi_stream_enter(const char *call, int fd, struct esi_process **self,
                                   struct esi_descriptor **out);

/* Sets the error text for a system call that failed in `call` for `d`; `code` is its errno. `said` (may be
 * "") comes before the reason. Returns ES_ECLOSED if the connection is closed, otherwise ES_EOS. */
es_err esi_stream_refused(struct esi_process *self, const char *call, struct esi_descriptor *d,
                          const char *said, int code);

/* Writes the header of `type` and then all of `data`, in as few system calls as possible. Returns `size`. */
int64_t esi_stream_write(struct esi_process *self, struct esi_descriptor *d, es_packet_type type,
                         const void *data, size_t size, int64_t deadline_ns);

/* As es_write(), for `count` pieces one after the other, of which the last has bytes. Begins behind the first
 * `*done` bytes and adds what it writes, so that a second call can go on after ES_ETIMEOUT. */
enum { ESI_PIECES_MOST = 37 };
es_err esi_stream_write_pieces(int fd, const struct iovec *pieces, size_t count, size_t *done,
                               int64_t deadline_ns);

/* Has a read taken all data, with no event since? In the runtime or outside. */
bool esi_stream_is_drained(struct esi_descriptor *d);

/* Reads without waiting, and without a system call if the stream is drained. The poller must watch `d`. Returns
 * as es_read(); ES_EEXIST: there are no data. In the runtime. */
int64_t esi_stream_try_read(struct esi_process *self, struct esi_descriptor *d, void *buffer, size_t size);

/* Accepts without waiting (listen.c). ES_EEXIST: no connection waits. ES_ELIMIT, ES_ENOMEM: no descriptor or
 * memory is left; with `was_paused` waiting connections are then closed, as by es_accept(). In the runtime. */
int esi_stream_try_accept(struct esi_process *self, int listener, bool was_paused);

/* As es_accept() without a deadline, for a listener at which operators arrive: reserve.h. */
int64_t esi_stream_accept_with_reserve(int listener, es_address *peer);

#endif
