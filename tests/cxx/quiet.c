/* quiet.c - be_quiet() for as_cxx.cpp. */
#include "quiet.h"

void be_quiet_in_c(void);

void be_quiet_in_c(void)
{
    be_quiet();
}
