/* Parses the multipart/form-data body of a browser's upload as it arrives. The fields come first
 * and are collected; the part named "file" is passed through. Fields behind it are ignored, as in
 * Amazon S3, since browsers put the submit button there. */
#ifndef TOYSTORE_FS_S3_BUCKET_FORM_PARSER_H
#define TOYSTORE_FS_S3_BUCKET_FORM_PARSER_H

#include "base/arena.h"
#include "http/multipart.h"
#include "s3/request.h"

enum {
    S3_FORM_FIELDS_MAX = 128,
    S3_FORM_OVERHEAD_MAX = 64 * 1024 /* most bytes of the body outside the uploaded file */
};

enum s3_form_state { S3_FORM_PREAMBLE, S3_FORM_PARTS, S3_FORM_FILE, S3_FORM_EPILOGUE };

struct s3_form {
    /* Names are lowercase and unique. In values, ${filename} has not been replaced. */
    struct s3_field fields[S3_FORM_FIELDS_MAX];
    size_t count;
    /* The uploaded file's name without directories; set, perhaps to "", once `fields` is
     * complete. */
    const char *filename;
    const char *why; /* a static error message, set after an error */

    enum s3_form_state state;
    struct multipart multipart;
    struct buf input;
    /* Bytes of `input` that are consumed, and bytes of the body so far outside the file. */
    size_t taken, overhead;
    struct arena arena;
};

/* Initialises the parser with the boundary from `type`, the Content-Type header. Returns
 * S3_MALFORMED_POST unless that is multipart/form-data with a valid boundary. Call s3_form_free()
 * whatever the result. */
enum s3_error s3_form_begin(struct s3_form *form, struct slice type);
/* Parses the next piece of the body, and collects its fields. Sets *ret_file to the newly parsed
 * bytes of the file, valid until the next call. The file is complete only if the call with `last`
 * succeeds. */
enum s3_error s3_form_feed(struct s3_form *form, struct slice piece, bool last,
                           struct slice *ret_file);
void s3_form_free(struct s3_form *form);

#endif
