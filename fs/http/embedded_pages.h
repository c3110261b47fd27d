/* embedded_pages: the HTML pages in pages/, compiled into the program by embed.py. */
#ifndef TOYSTORE_FS_HTTP_EMBEDDED_PAGES_H
#define TOYSTORE_FS_HTTP_EMBEDDED_PAGES_H

#include "base/base.h"

struct http_page {
    struct slice text;
    /* The script-src and style-src directives of the page's Content-Security-Policy. */
    const char *policy;
};

extern const struct http_page http_status_page;
/* The HTML template of a directory listing; listing.c fills its placeholders. */
extern const struct http_page http_files_page;
/* The HTML template of a file's list of versions; file_versions.c fills its placeholders. */
extern const struct http_page http_versions_page;

#endif
