/* cli/observe/transport/codec.h - converts JSON to requests, and untrusted replies to JSON or an error. */
#ifndef CLI_OBSERVE_TRANSPORT_CODEC_H
#define CLI_OBSERVE_TRANSPORT_CODEC_H

#include "cli/observe/target.h"
#include "observe/etf.h"

/* The caller frees `*out`, also after a failure. */
bool esi_request_encode(const char *query, json_t *arguments, struct esi_etf_packet *out,
                        struct esi_target_error *error);

/* U+FFFD replaces NUL, and bytes that are not UTF-8. */
json_t *esi_reply_decode(const void *bytes, size_t size, struct esi_target_error *error);

/* Fills `*error` for a node that was not reached. Returns false. */
bool esi_target_lost(struct esi_target_error *error, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

/* Fills `*error` for a wrong use of the command. Returns false. */
bool esi_target_misused(struct esi_target_error *error, const char *text);

#endif
