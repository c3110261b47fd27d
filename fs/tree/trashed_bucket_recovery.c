/* Moves an S3 bucket with object versions from the trash to lost+found; see
 * trashed_bucket_recovery.h. */
#include "tree/trashed_bucket_recovery.h"

#include "base/hash.h"
#include "tree/paths.h"
#include "vfs/vfs_snapshot_exclusion.h"
#include "vfs/vfs_rename_and_update.h"
#include "vfs/vfs_trash.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

struct rescue {
    struct vfs_path from;
    struct vfs_node *bucket;
    char path[sizeof LOST_FOUND + TOYSTORE_COMPONENT_SIZE_MAX + 1];
    vfs_done_fn *done;
    void *arg;
};

static void rescue_end(void *arg, const struct vfs_result *result)
{
    struct rescue *rescue = arg;
    struct vfs_result named = *result;
    named.bytes = slice_str(rescue->path);
    rescue->done(rescue->arg, &named);
    free(rescue);
}

/* The directories that protected the bucket are gone, so only root may enter its new one. */
static void rescue_on_home_found(void *arg, const struct vfs_result *home)
{
    static const struct vfs_result is_open = {
        .error = -EACCES,
        .why = "this bucket has object versions, and " LOST_FOUND
               " is not a directory that only root can enter; rename that"};
    struct rescue *rescue = arg;
    if (home->error < 0)
        rescue_end(rescue, home);
    else if (!S_ISDIR(home->attr.st_mode) || home->attr.st_uid != 0 ||
             (home->attr.st_mode & 077) != 0)
        rescue_end(rescue, &is_open);
    else
        vfs_rename_at_trash(
            vfs_of(rescue->bucket), rescue->from, vfs_node_identity(rescue->bucket).file,
            (struct vfs_path){.at = home->node, .text = rescue->path + sizeof LOST_FOUND},
            rescue_end, rescue);
}

static void rescue_on_home_made(void *arg, const struct vfs_result *result)
{
    struct rescue *rescue = arg;
    if (result->error < 0 && result->error != -EEXIST)
        rescue_end(rescue, result);
    else
        vfs_stat(vfs_of(rescue->bucket), (struct vfs_path){.text = LOST_FOUND},
                 rescue_on_home_found, rescue);
}

static void rescue_on_unflagged(void *arg, const struct vfs_result *result)
{
    static const struct vfs_attributes private = {.set = VFS_SET_MODE | VFS_SET_UID | VFS_SET_GID,
                                                  .attr.st_mode = S_IFDIR | 0700};
    struct rescue *rescue = arg;
    if (result->error < 0)
        rescue_end(rescue, result);
    else
        vfs_make(vfs_of(rescue->bucket), (struct vfs_path){.text = LOST_FOUND}, &private, NULL,
                 VFS_EXCLUSIVE, rescue_on_home_made, rescue);
}

/* An older reaper flags such a bucket before it fails to remove it. */
void bucket_rescue(struct vfs_node *parent, const char *name, struct vfs_node *bucket,
                   vfs_done_fn *done, void *arg)
{
    struct rescue *rescue = base_alloc(sizeof *rescue);
    struct toystore_op file = vfs_node_identity(bucket).file;
    *rescue = (struct rescue){
        .from = {.at = parent, .text = name}, .bucket = bucket, .done = done, .arg = arg};
    snprintf(rescue->path, sizeof rescue->path, LOST_FOUND "/%.200s.%016" PRIx64, name,
             hash64(slice_of(&file, sizeof file)));
    vfs_unflag_in_trash(parent, name, bucket, rescue_on_unflagged, rescue);
}
