/* What an identity may do. The rule is that of restricted passwords and certificates
 * (rules/access_scope.h): everything below the directory, and only reading of the directory itself.
 * A key for one bucket can therefore neither delete that bucket nor make it public. */
#include "s3/route.h"

#include "rules/access_scope.h"

static bool scope_allows(const struct s3_identity *identity, enum s3_right right,
                         const char *bucket, struct slice key)
{
    struct access_scope scope = {.writes = !identity->read_only};
    struct buf path = {0};
    if (identity->name == NULL)
        return false;
    assert(strlen(identity->below) <= sizeof scope.below);
    scope.size = (uint16_t)strlen(identity->below);
    memcpy(scope.below, identity->below, scope.size);
    buf_append(&path, bucket, strlen(bucket));
    buf_append(&path, "/", key.size > 0);
    buf_append(&path, key.data, key.size);
    bool allowed = access_scope_allows(&scope, right == S3_WRITE, buf_slice(&path));
    buf_free(&path);
    return allowed;
}

bool s3_allows(const struct s3_request *request, enum s3_right right, const char *bucket,
               const char *key)
{
    struct slice text = slice_str(key ? key : "");
    if (text.size > 0 && text.data[text.size - 1] == '/')
        text.size--;
    return scope_allows(&request->identity, right, bucket, text);
}

bool s3_sees_bucket(const struct s3_request *request, const char *bucket)
{
    const char *below = request->identity.below;
    if (request->identity.name == NULL)
        return false;
    return below[0] == '\0' || slice_equal(slice_of(below, strcspn(below, "/")), slice_str(bucket));
}

/* Returns true if the identity may read every key that starts with the "prefix" parameter. All such
 * keys are below the directory that ends at the prefix's last slash. If that is no valid path, no
 * key has the prefix, and only an identity that may read the whole bucket learns this. */
static bool allows_prefix(const struct s3_request *request)
{
    const char *prefix = s3_query(request, "prefix");
    const char *slash = prefix ? strrchr(prefix, '/') : NULL;
    return s3_allows(request, S3_READ, request->bucket, NULL) ||
           (slash && scope_allows(&request->identity, S3_READ, request->bucket,
                                  slice_of(prefix, (size_t)(slash - prefix))));
}

bool s3_rights_suffice(const struct s3_request *request)
{
    const char *bucket = request->bucket;
    if (request->source_key &&
        !s3_allows(request, S3_READ, request->source_bucket, request->source_key))
        return false;
    switch (s3_route_of(request->operation)->needs) {
    case S3_NEEDS_NOTHING:
        return true;
    case S3_NEEDS_IDENTITY:
        return request->identity.name != NULL;
    case S3_NEEDS_BUCKET:
        return s3_sees_bucket(request, bucket);
    case S3_NEEDS_SOME_WRITE:
        return s3_sees_bucket(request, bucket) && !request->identity.read_only;
    case S3_NEEDS_PREFIX:
        return allows_prefix(request);
    case S3_NEEDS_BUCKET_READ:
    case S3_NEEDS_OBJECT_READ:
        return s3_allows(request, S3_READ, bucket, request->key);
    case S3_NEEDS_BUCKET_WRITE:
    case S3_NEEDS_OBJECT_WRITE:
        return s3_allows(request, S3_WRITE, bucket, request->key);
    }
    return false;
}
