/* Reopens a replaced object from the data file of its version; see stale_read_recovery.h. */
#include "s3/object/stale_read_recovery.h"

#include "s3/object/object_priv.h"
#include "s3/versions/versioning_and_object_lock.h"

/* A version that becomes current again moves to a new visible file, which may be replaced too. */
enum { REOPENS_MAX = 8 };

struct s3_reopen {
    struct s3_request *request;
    struct vfs_node *bucket;
    const char *key;
    struct vfs_file **file;
    struct version_id id;
    char etag[S3_ETAG_SIZE];
    off_t size;
    struct timespec mtime;

    unsigned count;
    struct object_version version;
    void (*retry)(void *arg);
    void *arg;
};

struct s3_reopen *s3_reopen_new(struct s3_request *request, struct vfs_node *bucket,
                                const char *key, const char *wanted, const struct vfs_result *found,
                                struct vfs_file **file)
{
    if (found->file == NULL || !bucket_is_marked(bucket))
        return NULL;
    struct s3_reopen *reopen = s3_alloc(request, sizeof *reopen);
    struct s3_object_info object;
    *reopen = (struct s3_reopen){.request = request,
                                 .bucket = bucket,
                                 .key = key,
                                 .file = file,
                                 .size = found->attr.st_size,
                                 .mtime = found->attr.st_mtim};
    s3_object_describe(found, &object);
    memcpy(reopen->etag, object.etag, S3_ETAG_SIZE);
    if (wanted == NULL || !s3_version_read(wanted, &reopen->id))
        reopen->id = versions_id_of_file(bucket, key, found->node);
    return reopen;
}

/* Returns true if `found` has the contents that were being read. The version ID does not suffice:
 * each upload to a suspended bucket, and each write in a mount, gives "null" other contents. */
static bool has_same_contents(const struct s3_reopen *reopen, const struct vfs_result *found)
{
    struct s3_object_info object;
    return s3_object_find(found, reopen->key, &object) == 0 &&
           strcmp(object.etag, reopen->etag) == 0 && found->attr.st_size == reopen->size &&
           (!version_id_is_null(&reopen->id) ||
            (found->attr.st_mtim.tv_sec == reopen->mtime.tv_sec &&
             found->attr.st_mtim.tv_nsec == reopen->mtime.tv_nsec));
}

static void reopen_on_version(void *arg, const struct vfs_result *found)
{
    struct s3_reopen *reopen = arg;
    if (has_same_contents(reopen, found)) {
        vfs_close(*reopen->file);
        *reopen->file = found->file;
        reopen->retry(reopen->arg);
        return;
    }
    vfs_close(found->file);
    if (found->error < 0 && found->error != -ENOENT && found->error != -ENODATA)
        s3_fail_vfs(reopen->request, found);
    else
        s3_fail_with(reopen->request, S3_SERVICE_UNAVAILABLE,
                     "The version was replaced or deleted while it was being read; try again.");
}

bool s3_reopen(struct s3_reopen *reopen, const struct vfs_result *failure, void (*retry)(void *arg),
               void *arg)
{
    if (reopen == NULL || failure->error != -ESTALE || ++reopen->count > REOPENS_MAX)
        return false;
    reopen->retry = retry;
    reopen->arg = arg;
    versions_open(reopen->bucket, reopen->key, &reopen->id, VERSIONS_OPEN, &reopen->version,
                  reopen_on_version, reopen);
    return true;
}
