/* page: the HTML pages in pages/, compiled into the program by embed.py. */
#ifndef TOYSTORE_FS_HTTP_PAGE_H
#define TOYSTORE_FS_HTTP_PAGE_H

#include "base/base.h"

struct http_page {
    struct slice text;
    const char *policy; /* script-src and style-src */
};

extern const struct http_page http_status_page;
extern const struct http_page http_files_page;    /* with placeholders, which listing.c fills */
extern const struct http_page http_versions_page; /* with placeholders, which versions.c fills */

#endif
