/* exchange/registrar_server.h - the state and the callbacks of the registrar.
 *
 * Each version of the exchange makes its registrar_server of them: see application.c and application_2.c. */
#ifndef EXCHANGE_REGISTRAR_SERVER_H
#define EXCHANGE_REGISTRAR_SERVER_H

#include "exchange.h"
#include "registrar.h"

typedef struct {
    struct registrar table;
} clerk;

es_answer registrar_start(clerk *self, es_term args);
es_answer registrar_continued(clerk *self, es_term what);
es_answer registrar_info(clerk *self, es_term message);
es_answer registrar_cast(clerk *self, es_term message);
es_answer registrar_call(clerk *self, es_term request, es_from from);

#endif
