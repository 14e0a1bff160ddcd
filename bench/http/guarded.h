/* guarded.h - in the guarded build each request counts its malloc(), as in a new project. */
#ifndef BENCH_HTTP_GUARDED_H
#define BENCH_HTTP_GUARDED_H

#ifdef ES_GUARDED
#define COUNTS_MALLOC true
#else
#define COUNTS_MALLOC false
#endif

#endif
