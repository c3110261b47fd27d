/* The ACL and the policy of S3 buckets during a restore; see bucket_acl_and_policy.h. */
#include "backup/restore/bucket_acl_and_policy.h"

#include "backup/restore/implied_directories.h"
#include "buckets/public_access.h"
#include "s3/bucket/setting_names.h"

#include <stdlib.h>

static const char *const xattr_names[] = {S3_SETTING_ACL, S3_SETTING_POLICY};
enum { GRANTS = ARRAY_COUNT(xattr_names) };

/* A value of extraction->buckets, whose keys are the buckets' names. Any top-level directory can be
 * a bucket. In the map, the archived attributes follow. */
struct bucket {
    enum {
        BUCKET_CREATED, /* created by this restore, and has the archived ACL and policy */
        BUCKET_WAITING, /* has no ACL or policy until the end of the archive */
        BUCKET_EXISTED
    } state;
    bool differs; /* true if the bucket existed with another ACL or policy than the archived */
    bool is_public;
    bool is_set[GRANTS];
    struct slice archived[GRANTS]; /* the archived ACL and policy; borrowed */
};

static void bucket_store(struct extraction *extraction, const char *name,
                         const struct bucket *bucket)
{
    struct buf record = {0};
    buf_append(&record, bucket, sizeof *bucket);
    for (size_t i = 0; i < GRANTS; i++)
        buf_append(&record, bucket->archived[i].data, bucket->archived[i].size);
    path_map_put(&extraction->buckets, slice_str(name), buf_slice(&record));
    buf_free(&record);
}

/* Decodes a value of extraction->buckets. The result borrows from `record`. */
static struct bucket bucket_of(struct slice record)
{
    struct bucket bucket;
    const uint8_t *at = sorter_value_take(record, &bucket, sizeof bucket).data;
    for (size_t i = 0; i < GRANTS; i++) {
        bucket.archived[i].data = at;
        at += bucket.archived[i].size;
    }
    return bucket;
}

static const char *name_of(const struct job *job)
{
    if (*job->member->path == '\0')
        return bucket_name_at(job->extraction->top_path, "");
    /* The member's path does not tell, because a symbolic link can lead to the root. */
    bool is_in_root = job->path.at == NULL || vfs_node_prefix(job->path.at).size == 0;
    return is_in_root ? bucket_name_at("", job->path.text) : NULL;
}

bool bucket_access_applies(const struct job *job)
{
    return name_of(job) != NULL;
}

static bool differs_from(const struct bucket *bucket, const struct reply *old)
{
    for (size_t i = 0; i < GRANTS; i++) {
        const struct vfs_xattr *own = xattrs_find(old->xattrs, old->count, xattr_names[i]);
        if (!slice_equal(own ? own->value : slice_str(""), bucket->archived[i]))
            return true;
    }
    return false;
}

void bucket_access_prepare(struct job *job, const struct reply *old)
{
    const struct member *member = job->member;
    const char *name = name_of(job);
    struct bucket record = {.state = BUCKET_EXISTED}, *bucket = &record;
    bool is_new = old == NULL || xattrs_find(old->xattrs, old->count, IMPLIED_MARK);
    path_map_read(&job->extraction->buckets, slice_str(name), bucket, sizeof *bucket);
    for (size_t i = 0; i < GRANTS; i++) {
        const struct vfs_xattr *archived = member_xattr(member, xattr_names[i]);
        bucket->is_set[i] = archived != NULL;
        bucket->archived[i] = archived ? archived->value : slice_str("");
    }
    bucket->differs = !is_new && differs_from(bucket, old);
    if (is_new || bucket->state != BUCKET_EXISTED)
        bucket->state = bucket->differs ? BUCKET_WAITING : BUCKET_CREATED;
    if (bucket->state != BUCKET_CREATED)
        for (size_t i = 0; i < GRANTS; i++)
            job_drop_xattr(job, xattr_names[i]);
    for (size_t i = 0; old && bucket->state == BUCKET_EXISTED && i < old->count; i++)
        if (bucket_xattr_grants_access(old->xattrs[i].name))
            job_add_xattr(job, old->xattrs[i]);
    /* A program that archives no extended attributes does not say that the bucket was private. */
    bucket->differs &= member->xattrs_are_complete || bucket->is_set[0] || bucket->is_set[1];
    bucket->is_public = bucket_is_public(name, job->xattrs, job->attributes.xattr_count);
    bucket_store(job->extraction, name, bucket);
}

static void grant(struct extraction *extraction, const char *name, struct bucket *bucket)
{
    for (size_t i = 0; i < GRANTS; i++) {
        if (!bucket->is_set[i])
            continue;
        struct reply reply = {0};
        struct vfs_xattr xattr = {xattr_names[i], bucket->archived[i]};
        struct vfs_attributes attributes = {.set = VFS_SET_XATTRS_BELOW,
                                            .xattrs = &xattr,
                                            .xattr_count = 1,
                                            .xattr_prefix = xattr.name};
        vfs_set(extraction->io->vfs, (struct vfs_path){.text = name}, &attributes, reply_store,
                &reply);
        int error = store_io_wait(extraction->io, &reply);
        if (error < 0 || reply.xattr_error < 0) {
            report_path(name, error < 0 ? reply.why : "cannot set its ACL or policy");
            extraction->failures++;
        } else {
            bucket->is_public |= bucket_is_public(name, &xattr, 1);
        }
        reply_clear(&reply);
    }
    bucket->state = BUCKET_CREATED;
    bucket_store(extraction, name, bucket);
}

void bucket_access_finish(struct extraction *extraction, bool all_done)
{
    struct path_sorter buckets;
    path_map_sort(&extraction->buckets, PATHS_PARENTS_FIRST, &buckets);
    while (all_done && !store_io_failed(extraction->io) && path_sorter_next(&buckets)) {
        struct bucket bucket = bucket_of(buckets.value);
        if (bucket.state == BUCKET_WAITING)
            grant(extraction, buckets.path, &bucket);
    }
    path_sorter_clear(&buckets);
}

static bool exists(struct extraction *extraction, const char *name)
{
    struct reply reply = {0};
    if (store_io_failed(extraction->io))
        return true;
    vfs_stat(extraction->io->vfs, (struct vfs_path){.text = name}, reply_store, &reply);
    int error = store_io_wait(extraction->io, &reply);
    bool is_gone = error == -ENOENT || (error == 0 && !S_ISDIR(reply.attr.st_mode));
    reply_clear(&reply);
    return !is_gone;
}

void bucket_access_report(struct extraction *extraction)
{
    struct path_sorter buckets;
    path_map_sort(&extraction->buckets, PATHS_PARENTS_FIRST, &buckets);
    while (path_sorter_next(&buckets)) {
        const char *name = buckets.path;
        const struct bucket record = bucket_of(buckets.value), *bucket = &record;
        bool has_grants = bucket->is_set[0] || bucket->is_set[1];
        if (bucket->state == BUCKET_EXISTED && bucket->differs)
            report_path(name,
                        bucket->is_public
                            ? "this S3 bucket keeps its own ACL and policy, which differ from "
                              "the archived ones; it is public, and so may be the restored files"
                            : "this S3 bucket keeps its own ACL and policy, which differ from "
                              "the archived ones; it stays private");
        else if (bucket->state == BUCKET_WAITING && has_grants)
            report_path(name, "this S3 bucket did not get its ACL and policy, because not all of "
                              "the archive was restored");
        else if (bucket->state == BUCKET_CREATED && bucket->is_public && exists(extraction, name))
            bucket_announce_public(name);
    }
    path_sorter_clear(&buckets);
    path_map_free(&extraction->buckets);
}
