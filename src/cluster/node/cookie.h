/* cluster/node/cookie.h - the secret that the nodes of a cluster share. */
#ifndef CLUSTER_NODE_COOKIE_H
#define CLUSTER_NODE_COOKIE_H

#include <engset/base.h>
#include <limits.h>

enum { ESI_COOKIE_MAX = 255 };

/* Reads the cookie from `path`; NULL: .erlang.cookie in the home directory, or in Erlang's folder of
 * settings. If neither exists, the first is made, with 256 random bits. White space at the end does not
 * count. Logs a warning if Erlang would read the file otherwise, or refuse it.
 *   ES_EAUTH   others can read the file; es_last_detail() has the command that repairs it
 *   ES_EINVAL  it is empty or too long, or has a zero byte within the cookie
 *   ES_EOS     it cannot be read or made */
ES_CHECKED es_err esi_cookie_read(const char *path, char out[ESI_COOKIE_MAX + 1]);

/* As esi_cookie_read(), for a regular file that exists. Logs nothing: `*difference` is the warning, or NULL. */
ES_CHECKED es_err esi_cookie_reread(const char *path, char out[ESI_COOKIE_MAX + 1], const char **difference);

/* Writes the path of the file that esi_cookie_read() reads for `path`, so that it does not depend on the working
 * directory. Symbolic links stay. "": the cookie is that of a simulated world. ES_EOS. */
ES_CHECKED es_err esi_cookie_locate(const char *path, char out[PATH_MAX]);

/* Returns true if another machine could find the cookie by brute force: it is short, or it has the 20 capital
 * letters of a cookie that Erlang has generated, of which there are at most 2^36. */
bool esi_cookie_is_weak(const char *cookie);

#endif
