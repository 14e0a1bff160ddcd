/* cluster/static_link.h - makes a static link include the files that only register something before main():
 * the linker takes from libengset.a only what an object refers to. node/membership.c refers to these
 * functions, which do nothing. */
#ifndef CLUSTER_STATIC_LINK_H
#define CLUSTER_STATIC_LINK_H

void esi_remote_send_is_wanted(void);
void esi_builtin_is_wanted(void);
void esi_inspect_is_wanted(void);
void esi_statistics_is_wanted(void);
void esi_observer_is_wanted(void);
void esi_appmon_is_wanted(void);
void esi_dashboard_is_wanted(void);
void esi_tracing_is_wanted(void);
void esi_isolated_is_wanted(void);

#endif
