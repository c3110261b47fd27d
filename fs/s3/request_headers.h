/* request_headers: the request line and headers of an S3 request, decoded but not yet interpreted,
 * and the first reason found to refuse the request. */
#ifndef TOYSTORE_FS_S3_REQUEST_HEADERS_H
#define TOYSTORE_FS_S3_REQUEST_HEADERS_H

#include "base/arena.h"
#include "s3/request.h"

enum {
    S3_HEAD_MAX = 32768, /* bytes of the URL and all headers */
    S3_FIELDS_MAX = 400  /* parameters and headers together */
};

struct s3_fields {
    struct s3_field *items;
    size_t count, capacity;
};

/* Appends a header or query parameter to `fields`, without copying `name` and `value`. */
void s3_fields_add(struct s3_fields *fields, struct arena *arena, const char *name,
                   const char *value);
/* Returns the value of the first header or parameter in `fields` with this name, or NULL. */
const char *s3_field_find(const struct s3_field *fields, size_t count, const char *name);

/* The request line and headers of an S3 request. Start with the zero value. All texts are in
 * `arena`. */
struct s3_head {
    struct arena arena;
    const char *method;
    const char *raw_path; /* the URL's path as the client sent it */
    const char *path;     /* the URL's path, percent-decoded; starts with "/" */
    struct s3_fields query;
    struct s3_fields headers; /* the request's headers, with lowercase names and trimmed values */
    size_t size;

    enum s3_error error;
    const char *message; /* the message for `error`; NULL: the default in errors.def */
};

/* Parses the request's URL into the path and query of `head`. Call it first, then
 * s3_head_add_header() for each header, and last s3_head_finish(), which sets the method and
 * validates the headers that delimit the body. Each returns false once the request is refused. */
bool s3_head_set_target(struct s3_head *head, const char *target);
bool s3_head_add_header(struct s3_head *head, const char *name, const char *value);
bool s3_head_finish(struct s3_head *head, const char *method);
void s3_head_free(struct s3_head *head);

/* Returns the value of a request header, or NULL if it is absent. */
const char *s3_head_header(const struct s3_head *head, const char *lowercase_name);
/* Returns the value of a query parameter, or NULL if it is absent. */
const char *s3_head_query(const struct s3_head *head, const char *name);
/* Returns the value of a header, or else of the query parameter with that name, ignoring case; NULL
 * if there is neither. Presigned URLs carry x-amz-* headers in their query. */
const char *s3_head_value(const struct s3_head *head, const char *lowercase_name);

/* Returns `text` percent-decoded, in the head's arena; "+" becomes `plus`. Returns NULL if the text
 * is malformed or would contain a NUL byte. */
char *s3_head_decode(struct s3_head *head, struct slice text, char plus);
char *s3_head_lowercase(struct s3_head *head, const char *text);
/* Removes the next item from a list whose items are separated by `separator`, and trims it. Returns
 * false at the end. Empty items are skipped. */
bool s3_list_next(const char **list, char separator, struct slice *ret_item);

/* Marks the request as refused with `error`, unless it has been refused already. Always returns
 * false. */
bool s3_refuse(struct s3_head *head, enum s3_error error);
/* Like s3_refuse(), with a formatted error message. */
bool s3_refuse_with(struct s3_head *head, enum s3_error error, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

#endif
