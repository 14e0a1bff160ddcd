// expect-gcc: ES_STRUCT\(account\): a field after .?'limits.?' is missing
// expect-clang: missing-field-initializers
#include <engset.h>
typedef struct {
    int16_t limits[3];
    bool is_frozen;
    es_term owner;
} account;
ES_STRUCT(account, limits, owner); /* here */
