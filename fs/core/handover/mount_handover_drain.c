/* mount_handover_drain: quiesces a file system for a handover; see mount_handover.h. Unlike after
 * fs_drain(), the file system can resume serving. */
#include "fs/core/handover/mount_handover.h"

#include "fs/core/chunks/hard_links.h"
#include "fs/core/chunks/reclaim.h"
#include "fs/core/content/open_file_mount_handover.h"
#include "fs/core/inodes/inode_mount_handover.h"
#include "fs/core/locks/locks_during_mount_handover.h"
#include "fs/core/quotas/quotas.h"
#include "fs/core/requests/fs.h"
#include "fs/core/store/directory_delegation.h"

#include <stdio.h>
#include <stdlib.h>

enum { FAILURE_SIZE = 400, KEY_SHOWN_MAX = 200 };

void fs_handover_begin(struct fs *fs)
{
    locks_set_mode(fs, LOCKS_LISTED, (struct toystore_op){0});
}

/* ---- publishing ---- */

struct publishing {
    struct fs *fs;
    size_t pending;
    char failure[FAILURE_SIZE]; /* description of the first failure; "": none */
    fs_handover_done_fn *done;
    void *arg;
};

struct published_file {
    struct publishing *publishing;
    struct content *content; /* reference to the open file being published */
};

static const char *describe_error(int error)
{
    if (error == -ENOSPC)
        return "a storage node's disk is full; see toystore status";
    if (error == -EIO || error == -ETIMEDOUT || error == -EHOSTUNREACH)
        return "too few replicas answered; see toystore status";
    return strerror(-error);
}

static void publishing_end(void *arg)
{
    struct publishing *publishing = arg;
    publishing->done(publishing->arg, publishing->failure[0] ? publishing->failure : NULL);
    free(publishing);
}

/* Returns true if the get was answered. Otherwise reports "cannot WHAT" and frees `publishing`. */
static bool publishing_check(struct publishing *publishing, const struct toystore_result *result,
                             const char *what)
{
    if (result->status == TOYSTORE_OK || result->status == TOYSTORE_NOT_FOUND)
        return true;
    snprintf(publishing->failure, sizeof publishing->failure, "cannot %s: %s", what,
             describe_error(error_of(result)));
    publishing_end(publishing);
    return false;
}

static void publishing_on_quorum(void *arg, const struct toystore_result *result)
{
    if (publishing_check(arg, result, "reach the cluster"))
        publishing_end(arg);
}

/* Checks that a quorum answers, since no worker could start without one. Reads an unused key, which
 * no lease can have cached. */
static void publishing_check_quorum(struct publishing *publishing)
{
    struct fs *fs = publishing->fs;
    struct toystore_op unused = fs->face.op_new(fs->face.arg);
    struct file_key key;
    file_lock_key(&key, &unused);
    fs_get(fs, file_key_slice(&key), 1, publishing_on_quorum, publishing);
}

static void publishing_on_delegations_ended(void *arg, const struct toystore_result *result)
{
    if (publishing_check(arg, result, "publish the delegated directories"))
        publishing_check_quorum(arg);
}

static void publishing_count_down(struct publishing *publishing)
{
    struct fs *fs = publishing->fs;
    if (--publishing->pending > 0)
        return;
    parents_flush(fs);
    dir_times_flush(fs);
    quotas_flush(fs);
    if (publishing->failure[0])
        fs_pause(fs, 0, publishing_end, publishing);
    else if (fs_delegates(fs))
        delegation_get(fs, KEY_DELEGATION_END, NULL, publishing_on_delegations_ended, publishing);
    else
        publishing_check_quorum(publishing);
}

static void file_on_published(void *arg, int error)
{
    struct published_file file = *(struct published_file *)arg;
    struct publishing *publishing = file.publishing;
    struct slice name = key_last_of(file.content->key);
    free(arg);
    if (error < 0 && publishing->failure[0] == '\0')
        snprintf(publishing->failure, sizeof publishing->failure,
                 "cannot publish the open file %.*s: %s", (int)min_size(name.size, KEY_SHOWN_MAX),
                 (const char *)name.data, describe_error(error));
    content_unref(file.content);
    publishing_count_down(publishing);
}

void fs_handover_publish(struct fs *fs, fs_handover_done_fn *done, void *arg)
{
    struct publishing *publishing = base_alloc(sizeof *publishing);
    *publishing = (struct publishing){.fs = fs, .pending = 1, .done = done, .arg = arg};
    struct list *link = fs->contents->all.next;
    while (link != &fs->contents->all) {
        struct content *content = content_ref(container_of(link, struct content, link));
        if (content_dirty(content)) {
            struct published_file file = {publishing, content_ref(content)};
            publishing->pending++;
            content_publish(content, file_on_published, base_copy(&file, sizeof file));
        }
        link = content->link.next;
        content_unref(content);
    }
    publishing_count_down(publishing);
}

/* ---- waiting ---- */

const char *fs_handover_describe_publishing(const struct fs *fs)
{
    LIST_ITEMS (const struct content, content, &fs->contents->all, link)
        if (content->publication != NULL)
            return "the publication of open files";
    return "a quorum of the storage nodes";
}

void fs_handover_hold_deletions(struct fs *fs, bool is_held)
{
    reclaim_hold(fs, is_held);
}

const char *fs_handover_unfinished(const struct fs *fs)
{
    if (!locks_are_settled(fs))
        return "the update of lock records";
    if (announcer_is_parking(fs->face.announcer))
        return "the announcement of open files";
    if (fs->store.under_way != locks_watch_count(fs) || fs->store.pauses > 0 ||
        fs->chunks->link_cleanups > 0 || !list_empty(&fs->chunks->send_queue) ||
        !list_empty(&fs->decided))
        return "requests to the storage nodes";
    if (dir_times_are_pending(fs))
        return "the update of directory times";
    LIST_ITEMS (struct content, content, &fs->contents->all, link)
        if (!content_is_at_rest(content))
            return "the publication of open files";
    return NULL;
}

/* No record refers to the chunks of an unlinked file. Older members cannot be asked for their open
 * files, so the sweep would delete those chunks once the old worker's session has ended. */
const char *fs_handover_obstacle(struct fs *fs)
{
    if (fs_allows(fs, PROTOCOL_IN_USE))
        return NULL;
    LIST_ITEMS (const struct content, content, &fs->contents->all, link)
        if ((content_nameless(content) || content->doomed_ns != 0) &&
            !extent_map_in_memory(&content->view.extents))
            return "a large file is open but unlinked, and the cluster can keep its data only with "
                   "protocol version 6; upgrade all members first, or close the file";
    return NULL;
}

bool fs_handover_park_locks(struct fs *fs, struct toystore_op placeholder)
{
    announcer_park(fs->face.announcer, placeholder);
    locks_set_mode(fs, LOCKS_PARKED, placeholder);
    return locks_are_held(fs);
}

bool fs_handover_is_adopting_locks(const struct fs *fs)
{
    return locks_are_busy(fs);
}

void fs_handover_release_leftovers(struct fs *fs)
{
    struct leftovers *leftovers = fs->face.leftovers;
    if (leftovers == NULL)
        return;
    LIST_ITEMS (struct leftover, leftover, &leftovers->queue, link) {
        struct toystore_op file = links_file(&leftover->file);
        if (!fs_has_file_open(fs, &file))
            continue;
        leftovers_remove(leftovers, leftover);
        leftovers->has_forgotten = true;
    }
    list_remove(&fs->sibling);
    fs->face.leftovers = NULL;
}

void fs_handover_resume(struct fs *fs)
{
    leftovers_join(fs); /* a new worker has open files before its first request */
    announcer_resume(fs->face.announcer);
    reclaim_hold(fs, false);
    locks_set_mode(fs, LOCKS_SERVING, (struct toystore_op){0});
}
