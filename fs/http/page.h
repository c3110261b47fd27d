/* page: page.html and files.html, compiled into the program by embed.py. */
#ifndef TOYSTORE_FS_HTTP_PAGE_H
#define TOYSTORE_FS_HTTP_PAGE_H

#include <stddef.h>

extern const unsigned char http_page[];
extern const size_t http_page_size;
extern const char http_page_policy[]; /* script-src and style-src */

extern const unsigned char http_files[]; /* with placeholders, which listing.c fills */
extern const size_t http_files_size;
extern const char http_files_policy[];

#endif
