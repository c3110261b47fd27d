/* Finds the deleted versions of a key in the snapshots; see history_forget_s3_versions.h. A version
 * counts as deleted only if the key's list lacks it now, and its data file has no record any more.
 */
#include "cli/cmd/history_forget_s3_versions.h"

#include "client/files/clone_source_files.h"
#include "client/files/real_path.h"
#include "client/walks/object_version_walk.h"
#include "client/wait_messages.h"
#include "fs/core/store/keys.h"
#include "rules/key.h"
#include "vfs/versions/data_files.h"

#include <stdlib.h>

enum {
    POLL_MS = 300,
    /* Total polls for file records, which are deleted shortly after their last name. */
    DELETION_POLLS = 10
};

/* The bucket, key and object versions of the command's path, now or in one snapshot. */
struct path_view {
    struct store_io io;
    struct reply reply;
    /* The bucket that contains the path; NULL if none with S3 settings does. */
    struct vfs_node *bucket;
    ino_t bucket_number;
    char *bucket_path, *key;
    struct version_history history;
};

static struct reply *next_reply(struct path_view *view)
{
    reply_clear(&view->reply);
    return &view->reply;
}

static int view_wait(struct path_view *view)
{
    return store_io_wait(&view->io, &view->reply);
}

/* ---- from the path to a bucket and a key ---- */

/* Splits `path` into view->bucket and view->key. A restore or a mirror may have nested buckets; the
 * innermost one is used. */
static int find_bucket(struct path_view *view, const char *path)
{
    char *resolved, *slash;
    int error = real_path(&view->io, path, &view->reply, &resolved);
    for (char *at = resolved; error == 0 && (slash = strchr(at, '/')) != NULL; at = slash + 1) {
        *slash = '\0';
        vfs_stat(view->io.vfs, (struct vfs_path){.text = resolved}, reply_store, next_reply(view));
        *slash = '/';
        error = view_wait(view);
        if (error == 0 && slash[1] != '\0' && S_ISDIR(view->reply.attr.st_mode) &&
            bucket_is_marked(view->reply.node)) {
            vfs_node_unref(view->bucket);
            view->bucket = vfs_node_ref(view->reply.node);
            view->bucket_number = view->reply.attr.st_ino;
            free(view->bucket_path);
            free(view->key);
            view->bucket_path = base_string(slice_of(resolved, (size_t)(slash - resolved)));
            view->key = base_string(slice_str(slash + 1));
        }
    }
    free(resolved);
    return error == -ENOENT || error == -ENOTDIR ? 0 : error;
}

/* Frees the view, and prints the cause if its last call failed. Returns true if `error` is 0. */
static bool view_close(struct cli *cli, struct path_view *view, int error)
{
    if (error < 0 && view->reply.why != NULL) {
        client_complain(cli->argv[1], view->reply.why);
        cli->client.exit_status = view->reply.status != TOYSTORE_OK
                                      ? client_exit_of(view->reply.status)
                                      : client_exit_of_errno(error);
    }
    reply_clear(&view->reply);
    version_history_free(&view->history);
    vfs_node_unref(view->bucket);
    free(view->bucket_path);
    free(view->key);
    if (*remote_error(cli->client.remote) != '\0')
        view->io.state = STORE_IO_DISCONNECTED;
    store_io_close(&view->io); /* it has only read, and the next request finds a lost connection */
    return error == 0;
}

/* ---- the present ---- */

static struct slice text_of(const struct toystore_op *identity, char text[OP_TEXT_SIZE + 1])
{
    struct op_id id = op_from_public(*identity);
    op_text(text, &id);
    return slice_of(text, OP_TEXT_SIZE);
}

static void note_live(struct key_versions *versions, const struct toystore_op *identity)
{
    char text[OP_TEXT_SIZE + 1];
    map_put(&versions->live, text_of(identity, text), versions);
}

static bool is_live(const struct key_versions *versions, const struct toystore_op *identity)
{
    char text[OP_TEXT_SIZE + 1];
    return map_get(&versions->live, text_of(identity, text)) != NULL;
}

static void note_key(struct key_versions *versions, const struct path_view *view)
{
    if (versions->has_versions || (view->history.count == 0 && !view->history.is_untidy))
        return;
    versions->has_versions = true;
    versions->bucket = view->bucket_number;
    versions->bucket_path = base_string(slice_str(view->bucket_path));
    versions->key = base_string(slice_str(view->key));
}

bool key_versions_read_live(struct cli *cli, struct key_versions *versions)
{
    struct path_view view = {0};
    const struct version_history *history = &view.history;
    store_io_open_durable(&view.io, cli->client.remote, VFS_QUOTAS_COUNT);
    int error = find_bucket(&view, cli->argv[1]);
    if (error == 0 && view.bucket) {
        versions_read_stored(view.bucket, view.key, &view.history, reply_store, next_reply(&view));
        error = view_wait(&view);
    }
    note_key(versions, &view);
    versions->is_untidy = history->is_untidy;
    for (size_t i = 0; i < history->count; i++) {
        const struct object_version *version = &history->versions[i];
        note_live(versions, &version->identity);
        if (version->is_marker || (i == 0 && !op_none(&history->file_version)))
            continue;
        versions->noncurrent++;
        versions->oldest = version->id;
    }
    return view_close(cli, &view, error);
}

/* ---- snapshots ---- */

/* Records the data file of an object version that is no longer in its key's version list. The file
 * still exists if the bucket has been renamed, or if the deletion is unfinished. */
static bool note_data_file(struct cli *cli, struct key_versions *versions,
                           const struct toystore_op *identity, struct op_id file, uint64_t time_us)
{
    struct file_version now;
    for (size_t i = 0; i < versions->deleted_count; i++) {
        struct op_id known = op_from_public(versions->deleted[i].data.attributes.file);
        if (op_id_equal(&known, &file))
            return true;
    }
    for (;; versions->polls++) {
        if (!file_record_at(&cli->client, &file, 0, &now))
            return false;
        if (now.state == VERSION_ABSENT || versions->polls == DELETION_POLLS)
            break;
        waiting_sleep(POLL_MS);
    }
    if (now.state != VERSION_ABSENT) {
        note_live(versions, identity);
        versions->unlisted++;
        return true;
    }
    struct deleted_version *deleted = &versions->deleted[versions->deleted_count++];
    deleted->identity = op_from_public(*identity);
    return file_record_at(&cli->client, &file, time_us, &deleted->data);
}

/* Returns 0 if `error` means that this snapshot has expired or lost data, and otherwise `error`. */
static int excuse(const struct path_view *view, struct key_versions *versions, int error)
{
    bool is_lost = error == -EIO && !reply_is_outage(&view->reply);
    versions->unreadable += is_lost;
    return is_lost || error == -ESTALE || view->reply.status == TOYSTORE_EXPIRED ? 0 : error;
}

static void note_origin(void *arg, struct op_id file)
{
    struct key_versions *versions = arg;
    for (size_t i = 0; i < versions->origin_count; i++)
        if (op_id_equal(&versions->origins[i], &file))
            return;
    if (versions->origin_count < ARRAY_COUNT(versions->origins))
        versions->origins[versions->origin_count++] = file;
}

static int collect_origins(struct key_versions *versions, struct path_view *view,
                           const struct object_version *version)
{
    versions_open_stored(view->bucket, view->key, version, VERSIONS_OPEN, reply_store,
                         next_reply(view));
    int error = view_wait(view);
    if (error < 0)
        return excuse(view, versions, error);
    enum toystore_status status =
        chunk_origins_visit(&view->io, view->reply.file, note_origin, versions);
    if (*remote_error(view->io.remote) == '\0')
        vfs_close(view->reply.file);
    if (status != TOYSTORE_OK)
        reply_store(next_reply(view), &(struct vfs_result){.error = -EIO,
                                                           .status = status,
                                                           .why = toystore_status_meaning(status)});
    return view->reply.error;
}

static int collect_version(struct cli *cli, struct key_versions *versions, struct path_view *view,
                           const struct object_version *version)
{
    if (version->is_marker || is_live(versions, &version->identity) ||
        versions->deleted_count == ARRAY_COUNT(versions->deleted))
        return 0;
    versions_open_stored(view->bucket, view->key, version, VERSIONS_INSPECT, reply_store,
                         next_reply(view));
    int error = view_wait(view);
    if (error < 0) /* a missing file is forgotten already, or was still being stored */
        return error == -ENOENT ? 0 : excuse(view, versions, error);
    struct op_id file = op_from_public(vfs_node_identity(view->reply.node).file);
    size_t known = versions->deleted_count;
    if (!note_data_file(cli, versions, &version->identity, file, view->io.snapshot.at_us))
        return -EIO;
    return versions->deleted_count > known ? collect_origins(versions, view, version) : 0;
}

bool key_versions_collect(struct cli *cli, struct key_versions *versions, const char *path,
                          uint64_t time_us, bool *ret_shows_live)
{
    struct path_view view = {0};
    struct toystore_op shown = {0};
    store_io_open_at(&view.io, cli->client.remote, time_us);
    int error = find_bucket(&view, path);
    if (error == 0 && view.bucket) {
        versions_read_entries(view.bucket, view.key, &view.history, reply_store, next_reply(&view));
        error = view_wait(&view);
        shown = view.reply.version;
        note_key(versions, &view);
    }
    if (error < 0)
        error = excuse(&view, versions, error);
    for (size_t i = 0; error == 0 && i < view.history.count; i++)
        error = collect_version(cli, versions, &view, &view.history.versions[i]);
    *ret_shows_live = !op_none(&shown) && is_live(versions, &shown);
    return view_close(cli, &view, error);
}

/* Finds the renamed bucket in the root directory, and sets *ret to the key's path in it. */
static int find_renamed(struct path_view *view, const struct key_versions *versions, char **ret)
{
    uint64_t after = 0;
    do {
        vfs_list(view->io.vfs, (struct vfs_path){0}, after, VFS_LIST_NAMES, reply_store,
                 next_reply(view));
        int error = view_wait(view);
        if (error < 0)
            return error;
        for (size_t i = 0; *ret == NULL && i < view->reply.count; i++)
            if (view->reply.entries[i].attr.st_ino == versions->bucket)
                *ret = path_join(view->reply.entries[i].name, versions->key);
        after = view->reply.next;
    } while (*ret == NULL && after != 0);
    return 0;
}

bool key_versions_find_path(struct cli *cli, struct key_versions *versions, uint64_t time_us,
                            char **ret)
{
    struct path_view view = {0};
    *ret = NULL;
    if (!versions->has_versions)
        return true;
    store_io_open_at(&view.io, cli->client.remote, time_us);
    vfs_stat(view.io.vfs, (struct vfs_path){.text = versions->bucket_path}, reply_store,
             next_reply(&view));
    int error = view_wait(&view);
    if (error == 0 && view.reply.attr.st_ino == versions->bucket)
        *ret = path_join(versions->bucket_path, versions->key);
    else if (error == 0 || error == -ENOENT || error == -ENOTDIR)
        error = find_renamed(&view, versions, ret);
    return view_close(cli, &view, error < 0 ? excuse(&view, versions, error) : 0);
}

/* ---- the end ---- */

bool key_versions_report_remains(const struct cli *cli, const struct key_versions *versions)
{
    const char *path = quote_name(cli->argv[1]);
    char id[VERSION_ID_TEXT_SIZE];
    version_id_format(&versions->oldest, id);
    if (versions->noncurrent > 0)
        client_say(
            "%s: the contents of noncurrent S3 versions stay (%zu, the oldest with the ID %s); "
            "to erase one, delete it by its ID, and repeat this command",
            path, versions->noncurrent, id);
    if (versions->unlisted > 0)
        client_say(
            "%s: the contents of S3 versions that still exist elsewhere stay (%zu); if the bucket "
            "was renamed, delete them there, or else run toystore repair; then repeat this "
            "command",
            path, versions->unlisted);
    else if (versions->is_untidy)
        client_say("%s: an unfinished change of the key may still hold a deleted S3 version; run "
                   "toystore repair, and repeat this command",
                   path);
    if (versions->unreadable > 0)
        client_say(
            "%s: a snapshot that has lost data may still hold deleted S3 versions; `toystore "
            "config history off` erases all snapshots",
            path);
    return versions->noncurrent + versions->unlisted + versions->unreadable > 0 ||
           versions->is_untidy;
}

void key_versions_free(struct key_versions *versions)
{
    map_free(&versions->live);
    free(versions->bucket_path);
    free(versions->key);
}
