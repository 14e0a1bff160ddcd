/* dashboard/assets.h - the files of web/ and third_party/, which embed.py builds into the program. */
#ifndef CLI_DASHBOARD_ASSETS_H
#define CLI_DASHBOARD_ASSETS_H

#include <stddef.h>

struct esi_asset {
    const char *name; /* NULL ends the table */
    const char *content_type;
    size_t size_bytes;
    const unsigned char *bytes;
};

extern const struct esi_asset esi_assets[];

#endif
