/* form_fields: parses the fields `key` and `value` of a form, as a browser or curl sends it. The
 * parser depends only on the bytes, not on the request. */
#ifndef TOYSTORE_FS_HTTP_FORM_FIELDS_H
#define TOYSTORE_FS_HTTP_FORM_FIELDS_H

#include "base/buf.h"

struct fields {
    struct buf key, value;
    bool has_key, has_value;
    bool malformed; /* true if the form cannot be parsed, or has `key` or `value` twice */
};

/* Parses a URL-encoded or multipart form `body` into its fields `key` and `value`; other fields are
 * ignored. `type` is the Content-Type header. The caller frees *ret with fields_free(). */
void fields_read(struct slice type, struct slice body, struct fields *ret);
void fields_free(struct fields *fields);

#endif
