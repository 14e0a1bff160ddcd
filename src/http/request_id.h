/* http/request_id.h - the key from which es_http_identify() derives its IDs. */
#ifndef HTTP_REQUEST_ID_H
#define HTTP_REQUEST_ID_H

/* Draws a new key, unless the world is simulated. Call from: a listener, before it accepts a connection. */
void esi_http_request_id_seed(void);

#endif
