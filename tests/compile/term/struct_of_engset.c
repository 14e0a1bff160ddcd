// expect: clean
/* A struct of Engset has reserved bytes, which ES_STRUCT() does not name. */
#include <engset.h>

typedef es_child_counts counts;
ES_STRUCT(counts, specs, active, supervisors, workers);
