/* Restores the settings of an undeleted S3 bucket. Snapshots do not cover a bucket's settings,
 * which are deleted with it. If they still exist, the new bucket gets them, but its lifecycle rules
 * stay disabled, as after a restore. Object versions are not restored. The command names whatever
 * is missing, and fails. */
#include "cli/cmd/undelete.h"

#include "buckets/import.h"
#include "buckets/public_access.h"

#include <inttypes.h>
#include <stdlib.h>

static bool store_settings(struct bucket *source, struct store_io *present, struct vfs_node *target,
                           struct bucket_settings settings)
{
    struct import_outcome outcome = {0};
    struct import import = {.bucket = {.io = present, .node = target, .path = source->path},
                            .outcome = &outcome};
    bool is_restored = import_settings(&import, &settings, IMPORT_ADDS, false);
    if (!is_restored && reply_is_outage(&import.bucket.call))
        store_io_give_up(present);
    if (is_restored && settings.lifecycle.size > 0)
        bucket_report(source, NULL, NULL,
                      "its lifecycle rules are restored, but disabled; to let them delete objects, "
                      "put the lifecycle configuration again");
    bucket_close(&import.bucket);
    refusals_free(&outcome.refusals);
    return is_restored;
}

/* A bucket that has versions gets at least versioning, without which no restore could add them. */
static bool restore_settings(struct bucket *source, struct store_io *present,
                             struct vfs_node *target, bool has_versions)
{
    struct bucket_settings settings;
    if (bucket_read_settings(source, &settings) < 0) {
        bucket_report(source, NULL, NULL, source->call.why);
        return false;
    }
    if (settings.versioning != BUCKET_UNVERSIONED || settings.lifecycle.size > 0)
        return store_settings(source, present, target, settings);
    if (!bucket_lacks_settings(source))
        return true;
    bucket_report(source, NULL, NULL,
                  "its S3 settings were deleted with it; set its versioning, object lock and "
                  "lifecycle rules again");
    if (has_versions)
        store_settings(source, present, target,
                       (struct bucket_settings){.versioning = BUCKET_VERSIONING_ENABLED});
    return false;
}

/* Prints how to get the bucket's versions, if it has any. Returns the number of their keys, or a
 * negative errno. */
static int64_t report_versions(const struct undeletion *undeletion, struct bucket *source)
{
    int64_t count = 0;
    char *key;
    int error;
    while ((error = bucket_next_key(source, &key)) == 0 && key != NULL) {
        count++;
        free(key);
    }
    if (error < 0)
        client_say("%s: cannot list its object versions: %s", quote_name(source->path),
                   source->call.why);
    if (count > 0)
        client_say("%s: the S3 versions and object locks of %s%" PRId64 " key%s were not restored; "
                   "to get them: toystore backup --at %s FILE %s, then toystore restore FILE %s",
                   quote_name(source->path), error < 0 ? "at least " : "", count,
                   count == 1 ? "" : "s", undeletion->time, quote_shell(source->path),
                   quote_shell(source->path));
    return error < 0 ? error : count;
}

bool undelete_bucket(const struct undeletion *undeletion, struct store_io *snapshot,
                     struct store_io *present, const struct clone_directory *directory)
{
    const struct reply *old = directory->source;
    if (bucket_name_at("", directory->path) != NULL &&
        bucket_is_public(directory->path, old->xattrs, old->count))
        bucket_announce_public(directory->path);
    if (!bucket_is_marked(old->node))
        return true;
    struct bucket source = {.io = snapshot, .node = old->node, .path = directory->path};
    int64_t keys = report_versions(undeletion, &source);
    bool is_complete = !store_io_failed(snapshot) &&
                       restore_settings(&source, present, directory->target, keys > 0) && keys == 0;
    bucket_close(&source);
    return is_complete;
}
