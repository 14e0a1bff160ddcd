// expect-gcc: ES_STRUCT\(account\): a field after .?'limit.?' is missing
// expect-clang: missing-field-initializers
#include <engset.h>
typedef struct {
    int64_t balance;
    int32_t limit;
    bool is_frozen;
} account;
ES_STRUCT(account, balance, limit); /* here */
