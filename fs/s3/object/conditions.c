/* The If-* headers of reads, writes and copy sources. */
#include "http/headers.h"
#include "s3/object/object_priv.h"

#include <stdio.h>

static const char *condition_header(struct s3_request *request, const char *prefix,
                                    const char *suffix)
{
    char name[64];
    snprintf(name, sizeof name, "%s%s", prefix, suffix);
    return s3_header(request, name);
}

struct s3_conditions s3_conditions_of(struct s3_request *request, const char *prefix)
{
    return (struct s3_conditions){
        .match = condition_header(request, prefix, "match"),
        .none_match = condition_header(request, prefix, "none-match"),
        .modified_since = condition_header(request, prefix, "modified-since"),
        .unmodified_since = condition_header(request, prefix, "unmodified-since")};
}

const char *s3_etag_quoted(struct s3_request *request, const char *etag)
{
    return s3_format(request, "\"%s\"", etag);
}

/* Returns true if the header is "*" or lists `etag`. Weak ETags match too: a proxy that compresses
 * a response makes its ETag weak, but the ETag still names one version. */
bool s3_etag_matches(const char *header, const char *etag)
{
    char quoted[S3_ETAG_SIZE + 2];
    snprintf(quoted, sizeof quoted, "\"%s\"", etag);
    return strcmp(header, etag) == 0 || tags_have(slice_str(header), slice_str(quoted), true);
}

/* Parses the HTTP date in `header`. Returns false if it is absent or malformed; HTTP then ignores
 * the condition. */
static bool read_date(const char *header, int64_t *ret_seconds)
{
    return header && date_read(slice_str(header), ret_seconds);
}

enum s3_verdict s3_conditions_check(const struct s3_conditions *conditions,
                                    const struct s3_object_info *object)
{
    int64_t date, modified = object->modified.tv_sec;
    if (conditions->match ? !s3_etag_matches(conditions->match, object->etag)
                          : read_date(conditions->unmodified_since, &date) && modified > date)
        return S3_FAILS;
    if (conditions->none_match ? s3_etag_matches(conditions->none_match, object->etag)
                               : read_date(conditions->modified_since, &date) && modified <= date)
        return S3_UNMODIFIED;
    return S3_HOLDS;
}
