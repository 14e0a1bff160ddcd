/* payment.h - the struct that payments.c passes around, in the form that -DLAYOUT selects. */
#ifndef TESTS_UPGRADE_PAYMENT_H
#define TESTS_UPGRADE_PAYMENT_H

#include <engset.h>

#if !defined(LAYOUT) || LAYOUT == 1
typedef struct payment {
    uint32_t cents, account;
} payment;
ES_STRUCT(payment, cents, account);
typedef int32_t plain;
#define FEE(p) (*&(uint32_t){0})
#else
typedef struct payment {
    uint64_t account;
    uint32_t fee;
#if LAYOUT == 2
    uint32_t cents;
#else
    int8_t cents; /* 250 does not fit */
#endif
} payment;
ES_STRUCT(payment, account, fee, cents);
typedef int64_t plain;
#define FEE(p) ((p)->fee)
#endif

#endif
