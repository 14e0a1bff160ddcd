/* owns.h - in the guarded build each request owns its allocations, as we recommend for a server. */
#ifndef BENCH_HTTP_OWNS_H
#define BENCH_HTTP_OWNS_H

#ifdef ES_GUARDED
#define OWNS_ALLOCATIONS true
#else
#define OWNS_ALLOCATIONS false
#endif

#endif
