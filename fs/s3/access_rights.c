/* What an identity may do. For each of its directories, the rule is that of restricted passwords
 * and certificates (rules/credential_access_scope.h): everything below the directory, and only
 * reading of the directory itself. A key for a bucket can therefore neither delete it nor make it
 * public. */
#include "s3/route.h"

#include "base/hash.h"

#include <inttypes.h>
#include <stdio.h>

static bool is_within(const char *directory, bool changes, struct slice path)
{
    struct access_scope scope = {.writes = true, .size = (uint16_t)strlen(directory)};
    assert(strlen(directory) <= sizeof scope.below);
    memcpy(scope.below, directory, scope.size);
    return access_scope_allows(&scope, changes, path);
}

static bool is_within_any(const struct s3_directories *directories, bool changes, struct slice path)
{
    S3_DIRECTORIES_EACH(directory, directories)
    {
        if (is_within(directory, changes, path))
            return true;
    }
    return false;
}

/* Appends BUCKET/KEY to `out`, without a final slash. Returns true if the key had one. */
static bool join_path(const char *bucket, struct slice key, struct buf *out)
{
    bool is_directory = key.size > 0 && key.data[key.size - 1] == '/';
    key.size -= is_directory;
    buf_append(out, bucket, strlen(bucket));
    buf_append(out, "/", key.size > 0);
    buf_append(out, key.data, key.size);
    return is_directory;
}

static bool identity_allows(const struct s3_identity *identity, enum s3_right right,
                            const char *bucket, struct slice key)
{
    const struct s3_grant *grant = &identity->grant;
    struct buf text = {0};
    if (identity->name == NULL || (right != S3_READ && grant->read_only))
        return false;
    bool is_directory = join_path(bucket, key, &text);
    struct slice path = buf_slice(&text);
    /* Clients create the directory object of their prefix before they write below it. */
    bool changes = right == S3_WRITE || (right == S3_CREATE && !is_directory);
    bool allowed = grant->below.text[0] == '\0' ? is_within("", changes, path)
                                                : is_within_any(&grant->below, changes, path);
    if (right == S3_WRITE && grant->append_only)
        allowed = allowed && is_within_any(&grant->except, true, path);
    buf_free(&text);
    return allowed;
}

bool s3_allows(const struct s3_request *request, enum s3_right right, const char *bucket,
               const char *key)
{
    return identity_allows(&request->identity, right, bucket, slice_str(key ? key : ""));
}

bool s3_may_replace(const struct s3_request *request)
{
    return !request->identity.grant.append_only ||
           s3_allows(request, S3_WRITE, request->bucket, request->key);
}

void s3_initiator_digest(const struct s3_request *request, char ret[S3_INITIATOR_DIGEST_SIZE + 1])
{
    assert(request->identity.name != NULL);
    snprintf(ret, S3_INITIATOR_DIGEST_SIZE + 1, "%08" PRIx32,
             (uint32_t)hash64(slice_str(request->identity.name)));
}

/* A key that may not replace the object may not change or end another key's upload to it either. */
static bool allows_upload(const struct s3_request *request)
{
    const char *id = s3_query(request, "uploadId");
    char digest[S3_INITIATOR_DIGEST_SIZE + 1];
    if (id == NULL || s3_may_replace(request))
        return true;
    s3_initiator_digest(request, digest);
    size_t size = strlen(id);
    return size >= S3_INITIATOR_DIGEST_SIZE &&
           strcmp(id + size - S3_INITIATOR_DIGEST_SIZE, digest) == 0;
}

bool s3_sees_bucket(const struct s3_request *request, const char *bucket)
{
    const struct s3_directories *below = &request->identity.grant.below;
    if (request->identity.name == NULL)
        return false;
    S3_DIRECTORIES_EACH(directory, below)
    {
        if (slice_equal(slice_of(directory, strcspn(directory, "/")), slice_str(bucket)))
            return true;
    }
    return below->text[0] == '\0';
}

/* Returns true if the identity may read every key that starts with the "prefix" parameter. All such
 * keys are below the directory that ends at the prefix's last slash. If that is no valid path, no
 * key has the prefix, and only an identity that may read the whole bucket learns this. */
static bool allows_prefix(const struct s3_request *request)
{
    const char *prefix = s3_query(request, "prefix");
    const char *slash = prefix ? strrchr(prefix, '/') : NULL;
    return s3_allows(request, S3_READ, request->bucket, NULL) ||
           (slash && identity_allows(&request->identity, S3_READ, request->bucket,
                                     slice_of(prefix, (size_t)(slash + 1 - prefix))));
}

bool s3_rights_suffice(const struct s3_request *request)
{
    const char *bucket = request->bucket;
    switch (s3_route_of(request->operation)->needs) {
    case S3_NEEDS_NOTHING:
        return true;
    case S3_NEEDS_IDENTITY:
        return request->identity.name != NULL;
    case S3_NEEDS_BUCKET:
        return s3_sees_bucket(request, bucket);
    case S3_NEEDS_SOME_WRITE:
        return s3_sees_bucket(request, bucket) && !request->identity.grant.read_only;
    case S3_NEEDS_PREFIX:
        return allows_prefix(request);
    case S3_NEEDS_BUCKET_READ:
    case S3_NEEDS_OBJECT_READ:
        return s3_allows(request, S3_READ, bucket, request->key);
    case S3_NEEDS_OBJECT_CREATE:
        return s3_allows(request, S3_CREATE, bucket, request->key) && allows_upload(request);
    case S3_NEEDS_BUCKET_WRITE:
    case S3_NEEDS_OBJECT_WRITE:
        return s3_allows(request, S3_WRITE, bucket, request->key);
    }
    return false;
}
