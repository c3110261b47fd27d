/* multipart: the syntax of a multipart/form-data body (RFC 7578), whole or as it arrives.
 *
 * A body has a preamble and then parts, each followed by the delimiter. A part has headers, an
 * empty line and its content. Two hyphens follow the last delimiter.
 *
 * The functions with a parameter `rest` consume the start of *rest. If too few bytes have arrived,
 * they return false and consume nothing. Their results point into the input. */
#ifndef TOYSTORE_FS_HTTP_MULTIPART_H
#define TOYSTORE_FS_HTTP_MULTIPART_H

#include "base/base.h"

enum { MULTIPART_BOUNDARY_MAX = 70 }; /* RFC 2046 */

struct multipart {
    uint8_t delimiter[4 + MULTIPART_BOUNDARY_MAX]; /* CR, LF, two hyphens and the boundary */
    size_t delimiter_size;
};

/* Sets up *ret with the boundary from the Content-Type `type`. Returns false unless that is
 * multipart/form-data with a valid boundary. */
bool multipart_begin(struct multipart *ret, struct slice type);
/* Consumes the start of the body, through the first delimiter. */
bool multipart_skip_preamble(const struct multipart *multipart, struct slice *rest);
/* Returns true if `text`, the bytes after a boundary delimiter, shows that no part follows. */
bool multipart_is_end(struct slice text);
/* After a delimiter, consumes the rest of its line, the part's headers and the empty line. */
bool multipart_take_headers(struct slice *rest, struct slice *ret_headers);
/* Finds the next Content-Disposition line in *headers, and advances *headers past it. */
bool multipart_next_disposition(struct slice *headers, struct slice *ret_line);
/* Sets *ret to the bytes before the next delimiter, and consumes them and the delimiter. */
bool multipart_take_content(const struct multipart *multipart, struct slice *rest,
                            struct slice *ret);

#endif
