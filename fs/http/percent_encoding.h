/* percent_encoding: percent-encoding (%XX) in URLs and form fields. */
#ifndef TOYSTORE_FS_HTTP_PERCENT_ENCODING_H
#define TOYSTORE_FS_HTTP_PERCENT_ENCODING_H

#include "base/buf.h"

/* Appends the text with each %XX decoded, and each + replaced by `plus` (a space in forms,
 * otherwise '+'). Returns false if an escape is malformed. */
bool escape_decode(struct slice text, char plus, struct buf *out);
/* Decodes a path, or a query's name or value, in place, and returns the new length. A text that is
 * malformed or would contain a NUL byte becomes empty: cut off at the NUL, it would name another
 * file. */
size_t escape_decode_text(char *text);
/* Appends `name`, percent-encoded as one component of a URL. */
void escape_encode(struct slice name, struct buf *out);

#endif
