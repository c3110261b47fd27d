/* html: builds the pages of the file browser. Names may have any bytes, and are always escaped. */
#ifndef TOYSTORE_FS_HTTP_HTML_H
#define TOYSTORE_FS_HTTP_HTML_H

#include "http/request_state.h"
#include "http/embedded_pages.h"

#include <time.h>

/* Appends trusted markup. */
/* Appends untrusted text. Invisible characters appear as [U+202E], and bytes that are not UTF-8 as
 * [0xFF], so that one name cannot pass for another. */
void html_add_text(struct buf *out, const char *text);
/* Appends `<a href="`, then `before`, the percent-encoded `name` and `after`. `after` is markup,
 * and must close the attribute. */
void html_add_link(struct buf *out, const char *before, const char *name, const char *after);
void html_add_size_cell(struct buf *out, uint64_t size);
void html_add_time_cell(struct buf *out, time_t at);
/* Appends breadcrumb links: one for each component of the path `directory`. The page's own URL must
 * be in that directory. */
void html_add_breadcrumbs(struct buf *out, const char *directory);

/* Appends `template` up to the placeholder text `mark`, and advances *template past it. */
void html_add_until(struct buf *out, struct slice *template, const char *mark);
/* Replies with the HTML `text`, under a Content-Security-Policy that allows only the scripts and
 * styles of `page`. */
void html_reply(struct exchange *exchange, const struct http_page *page, struct slice text);
/* Returns true if the request comes from a browser. */
bool html_is_wanted(const struct exchange *exchange);

#endif
