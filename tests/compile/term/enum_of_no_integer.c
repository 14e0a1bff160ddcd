// expect: ES_ENUM\(order\): .?'price.?' is neither an enum nor an integer
#include <engset.h>
enum { OPEN, PAID };
typedef struct {
    double price;
} order;
ES_STRUCT(order, price);
ES_ENUM(order, price, OPEN, PAID); /* here */
