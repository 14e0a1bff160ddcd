/* module.c - a guarded module with a red zone among its variables. */
#include <engset.h>

char module_array[10] = {1};
