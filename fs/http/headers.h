/* headers: parsers for request headers (RFC 9110). They depend only on the text, not on the
 * request, and never read beyond the size of a slice. */
#ifndef TOYSTORE_FS_HTTP_HEADERS_H
#define TOYSTORE_FS_HTTP_HEADERS_H

#include <toystore/toystore.h>

#include "base/buf.h"

/* ---- Range ---- */

struct range {
    uint64_t first, count;
};
enum range_wants {
    /* Send the whole file: the Range header is malformed, has another unit, or names several
     * ranges. */
    RANGE_WHOLE,
    RANGE_PART,
    RANGE_NOTHING /* the file has none of the requested bytes: reply with status 416 */
};
/* Parses a Range header for a file of `size` bytes. Sets *ret only for RANGE_PART, and then to a
 * non-empty range. */
enum range_wants range_read(struct slice header, uint64_t size, struct range *ret);

/* ---- ETag, If-Match, If-None-Match ---- */

enum { TAG_SIZE = 64 };
/* Formats a file's version as its ETag, including the quotes. */
void tag_write(const struct toystore_op *version, char ret[TAG_SIZE]);
/* Returns true if the header lists the ETag `tag` or is `*`. A weak tag matches only with
 * `weakly`. */
bool tags_have(struct slice header, struct slice tag, bool weakly);

enum tags_name {
    TAGS_MALFORMED, /* the header is malformed, or its ETags name several versions */
    TAGS_VERSION,
    TAGS_UNKNOWN /* none of the header's ETags can be the version of any file */
};
/* Extracts the single file version that the header's ETags name. Sets *ret only for
 * TAGS_VERSION. */
enum tags_name tags_read(struct slice header, struct toystore_op *ret);

/* Returns true if an If-Match or If-None-Match header is `*`, a list of ETags, or one file version
 * written as an ETag without quotes. */
bool tags_well_formed(struct slice header);

/* ---- Last-Modified, If-Modified-Since, If-Unmodified-Since ---- */

enum { DATE_SIZE = 40 };
void date_write(int64_t seconds, char ret[DATE_SIZE]);
/* Parses an HTTP date into Unix time. Accepts the three formats of RFC 9110, section 5.6.7, and
 * returns false for any other text. */
bool date_read(struct slice header, int64_t *ret_seconds);

/* ---- the request target ---- */

/* If the request target is in absolute form (http://HOST/PATH), sets *ret_authority to HOST,
 * advances *target to the path and returns true. Otherwise returns false. */
bool target_read(const char **target, struct slice *ret_authority);

/* ---- Host, Origin, Authorization ---- */

enum { HOST_SIZE = 256 };
/* Extracts the host from HOST[:PORT], without the brackets of an IPv6 address. Returns false if the
 * header is malformed. */
bool host_read(struct slice header, char ret[HOST_SIZE]);
/* Returns true if the Origin header, SCHEME://HOST[:PORT], names the same server as the Host header
 * `host`. */
bool origin_is(struct slice header, struct slice host);
/* Decodes an Authorization header of the Basic scheme, and appends its user name and password to
 * the buffers. Returns false if the header has no such credentials. */
bool password_read(struct slice header, struct buf *ret_name, struct buf *ret_password);

/* ---- Content-Type, Content-Disposition ---- */

/* Returns the content type that the file name's extension implies, or application/octet-stream. */
const char *files_content_type(const char *path);
/* Returns true if the header's media type is `type`, ignoring case and parameters. */
bool header_is(struct slice header, const char *type);
/* Finds a parameter, such as `boundary`, and gives its value without quotes but with escapes
 * unchanged. Returns false if it is missing. */
bool header_parameter(struct slice header, const char *name, struct slice *ret);

/* ---- queries and forms ---- */

/* Parses the whole text as a decimal number below UINT64_MAX. Returns false if it is not one. */
bool number_read(struct slice text, uint64_t *ret);
/* Splits *text at the first `mark`: sets *ret to the part before it, and advances *text past the
 * mark. Returns false if there is no such mark. */
bool text_take_before(struct slice *text, struct slice mark, struct slice *ret);

#endif
