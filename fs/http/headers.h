/* headers: what the headers of a request say, by RFC 9110. Text in, meaning out: nothing here knows
 * the request, and no text is longer than it says. */
#ifndef TOYSTORE_FS_HTTP_HEADERS_H
#define TOYSTORE_FS_HTTP_HEADERS_H

#include <toystore/toystore.h>

#include "base/buf.h"

/* ---- Range ---- */

struct range {
    uint64_t first, count;
};
enum range_wants {
    RANGE_WHOLE, /* the header is malformed, has another unit, or wants several parts: ignore it */
    RANGE_PART,
    RANGE_NOTHING /* the file has none of the bytes that are wanted: 416 */
};
/* `size` is the file's. Writes *ret for RANGE_PART alone; its count is never 0 then. */
enum range_wants range_read(struct slice header, uint64_t size, struct range *ret);

/* ---- ETag, If-Match, If-None-Match ---- */

enum { TAG_SIZE = 64 };
/* The tag of a version, quotes and all. */
void tag_write(const struct toystore_op *version, char ret[TAG_SIZE]);
/* Does the header list the tag, or `*`? A weak tag of the list counts where `weakly`. */
bool tags_have(struct slice header, struct slice tag, bool weakly);

enum tags_name {
    TAGS_MALFORMED, /* or they name several versions */
    TAGS_VERSION,
    TAGS_STRANGE /* no version of any file has one of these tags */
};
/* The one version that may stand there. Writes *ret for TAGS_VERSION alone. */
enum tags_name tags_read(struct slice header, struct toystore_op *ret);

/* Is the header `*`, a list of tags, or one version without its quotes? */
bool tags_well_formed(struct slice header);

/* ---- Last-Modified, If-Modified-Since, If-Unmodified-Since ---- */

enum { DATE_SIZE = 40 };
void date_write(int64_t seconds, char ret[DATE_SIZE]);
/* Accepts the three formats of RFC 9110, section 5.6.7. */
bool date_read(struct slice header, int64_t *ret_seconds);

/* ---- the request target ---- */

/* If the target is in absolute form (http://HOST/PATH), advances it to its path. */
bool target_read(const char **target, struct slice *ret_authority);

/* ---- Host, Origin, Authorization ---- */

enum { HOST_SIZE = 256 };
/* HOST[:PORT] without the port, and without the brackets of an IPv6 address. False: malformed. */
bool host_read(struct slice header, char ret[HOST_SIZE]);
/* SCHEME://HOST[:PORT]: is that the server which `host`, the header Host, names? */
bool origin_is(struct slice header, struct slice host);
/* Appends the password of the scheme Basic. False: there is none. */
bool password_read(struct slice header, struct buf *ret_name, struct buf *ret_password);

/* ---- Content-Type, Content-Disposition ---- */

/* `multipart/form-data; boundary="x"` has the type multipart/form-data, in any case. */
bool header_is(struct slice header, const char *type);
/* And the parameter boundary: without its quotes, escapes as they are. False: it has none. */
bool header_parameter(struct slice header, const char *name, struct slice *ret);

/* ---- the query ---- */

/* A decimal number of 64 bits, and nothing else. */
bool number_read(struct slice text, uint64_t *ret);

#endif
