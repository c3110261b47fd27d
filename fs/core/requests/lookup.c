/* lookup: LOOKUP, which resolves a name to an inode, and FORGET, which drops the kernel's
 * references to an inode. */
#include "fs/core/entries/committed_rename_cache.h"
#include "fs/core/entries/dentry_read.h"
#include "fs/core/inodes/trash_check.h"
#include "fs/core/listing/conflicts.h"
#include "fs/core/listing/control_directory.h"
#include "fs/core/listing/snapshots.h"
#include "fs/core/quotas/quotas.h"
#include "fs/core/requests/requests.h"

#include "base/hash.h"

#include <stdlib.h>

enum { RENAME_POLL_MS = 5, RENAME_WAIT_MS = 1000 };

struct lookup {
    uint8_t state;
    struct fs *fs;
    struct slice key;    /* key of the name being looked up; owned */
    struct inode *inode; /* reference to the inode that was found */
    int error;
    struct inode *parent; /* reference to the parent directory's inode */
    struct seen seen;     /* the entry that was found */
    uint64_t started_ns;
    uint32_t thread; /* the calling thread */
    bool whole;      /* reads the whole file, for a retried open: see open_retry_of() */
    /* true if the file was not found gone from the name at which this thread has just found it */
    bool first_name_exists;
    bool is_second; /* true if the inline file also exists under its other name */
    /* number of waits so far: first for the list of quotas, then for their usage */
    unsigned quota_waits;
    fs_done_fn *done;
    void *arg;
};

/* Most lookups go from READ to FOUND or ABSENT. The other states settle a race:
 *
 *   COMMITTED   this mount has just renamed a directory from or to this name
 *   PINNED      this mount is renaming the file; the name is read again afterwards
 *   PUBLISH     a new local file is being stored, or a stored entry has the same name
 *   FIRST_NAME  this thread has just found the file at another name, which is read again
 *   OLD_NAME    this mount knows the inline file under another name, which is read again
 *   PARENT      the name is missing, so its directory may have been removed, or be in the trash
 *   FAILED      the store could not answer */
#define STATE(name) LOOKUP_##name
#define TO(name)    (1u << LOOKUP_##name)
#define LOOKUP_STATES(S)                                                                           \
    S(NEW, NULL, TO(READ) | TO(COMMITTED) | TO(PUBLISH) | TO(END))                                 \
    S(COMMITTED, NULL, TO(READ) | TO(ABSENT) | TO(END))                                            \
    S(READ, lookup_read,                                                                           \
      TO(FOUND) | TO(READ) | TO(PINNED) | TO(PUBLISH) | TO(FIRST_NAME) | TO(OLD_NAME) |            \
          TO(PARENT) | TO(FAILED) | TO(END))                                                       \
    S(PINNED, NULL, TO(READ))                                                                      \
    S(PUBLISH, NULL, TO(READ))                                                                     \
    S(FIRST_NAME, NULL, TO(READ) | TO(END))                                                        \
    S(OLD_NAME, NULL, TO(FOUND) | TO(PINNED) | TO(END))                                            \
    S(PARENT, lookup_parent, TO(ABSENT))                                                           \
    S(FOUND, lookup_found, TO(END))                                                                \
    S(ABSENT, lookup_absent, TO(ABSENT) | TO(END))                                                 \
    S(FAILED, lookup_failed, TO(END))                                                              \
    S(END, lookup_reply, 0)
enum { LOOKUP_STATES(OPERATION_ENUM) };

typedef void lookup_step_fn(struct lookup *lookup);
static lookup_step_fn lookup_read, lookup_parent, lookup_found, lookup_absent, lookup_failed,
    lookup_reply;

/* Returns true if the lookup's state obeys these rules. The reply has an inode or an error, and no
 * inode is held before. A first name that is known to exist is not read again, so a lookup cannot
 * alternate between two names for ever. */
static bool lookup_invariant(const struct lookup *lookup)
{
    return (lookup->inode != NULL) == (lookup->state == LOOKUP_END && lookup->error == 0) &&
           (lookup->state != LOOKUP_FIRST_NAME || !lookup->first_name_exists);
}

FS_STATE_MACHINE(lookup, LOOKUP_STATES, lookup_invariant, key)

/* Ends the lookup and replies with `inode` or `error`. Takes over a hold on `inode`, which is NULL
 * if there is an error. */
static void lookup_end(struct lookup *lookup, struct inode *inode, int error)
{
    lookup->inode = inode;
    lookup->error = error;
    lookup_move(lookup, LOOKUP_END);
}

static void lookup_on_timer(void *arg)
{
    lookup_move(arg, LOOKUP_READ);
}

static void lookup_on_woken(void *arg, int error)
{
    (void)error; /* of a publication, which is reported through the file's handles */
    lookup_move(arg, LOOKUP_READ);
}

/* If this mount is renaming `inode`, which may be NULL, makes the lookup wait for that rename and
 * read the name again, and returns true. */
static bool lookup_wait_if_pinned(struct lookup *lookup, struct inode *inode)
{
    if (!rename_pin_wait(inode, lookup_on_woken, lookup))
        return false;
    lookup_move(lookup, LOOKUP_PINNED);
    return true;
}

static void lookup_free(struct lookup *lookup)
{
    inode_release(lookup->parent);
    seen_free(&lookup->seen);
    slice_free(lookup->key);
    free(lookup);
}

static void lookup_reply(struct lookup *lookup)
{
    struct inode *inode = lookup->inode;
    dir_dentry_note_lookup(lookup->fs, lookup->parent->id, lookup->key, inode);
    path_prefetch_record(lookup->parent, inode);
    if (lookup->whole)
        open_retry_note_lookup(lookup->fs, lookup->thread, inode ? inode->id : 0);
    if (inode) {
        inode->found_by =
            (struct found_by){lookup->thread, hash64(lookup->key), fs_now_ns(lookup->fs)};
        inode_count_lookup(inode);
        struct fs_answer answer = {.node = inode->id, .unsure = !inode_grant_attr(inode)};
        inode_reply_attr_since(inode, lookup->started_ns, &answer.attr);
        lookup->done(lookup->arg, &answer);
        inode_release(inode);
    } else {
        answer_error(lookup->error, lookup->done, lookup->arg);
    }
    lookup_free(lookup);
}

/* Handles a lookup that the store could not answer. On an error the kernel drops the name and
 * unmounts whatever is mounted on or below it, so a name on the path to a mount point is answered
 * from the cached inode, like the root. The attributes of a covered file are invisible. Because a
 * file may merely share a mount point's name, its reply is marked `unsure`, so that its attributes
 * are requested again. */
static void lookup_failed(struct lookup *lookup)
{
    struct fs *fs = lookup->fs;
    struct inode *inode = dir_dentry_get(fs, lookup->parent->id, lookup->key);
    if (inode == NULL)
        inode = inode_at(fs, lookup->key);
    if (inode == NULL || inode->lookups == 0 || !name_mounted(fs, key_last_of(lookup->key))) {
        lookup_move(lookup, LOOKUP_END);
        return;
    }
    struct fs_answer answer = {.node = inode->id, .unsure = inode->seen.kind != TOYSTORE_DIRECTORY};
    inode_count_lookup(inode);
    inode_stat(inode, &answer.attr);
    lookup->done(lookup->arg, &answer);
    lookup_free(lookup);
}

static void lookup_on_refreshed(void *arg, int error)
{
    (void)error;
    lookup_move(arg, LOOKUP_END);
}

static void lookup_on_updated(void *arg, int error)
{
    struct lookup *lookup = arg;
    (void)error; /* the inode keeps its current version */
    inode_refresh_for_attr(lookup->inode, lookup_on_refreshed, lookup);
}

static void lookup_found(struct lookup *lookup)
{
    const struct seen *seen = &lookup->seen;
    lookup->inode = (lookup->is_second ? inode_for_second : inode_for)(
        lookup->fs, lookup->parent->id, lookup->key, seen);
    struct inode *inode = lookup->inode;
    if (lookup->is_second && inode->number == 0) {
        inode->number = ino_of(&seen->op);
        inode->is_second = true;
    } else if (!lookup->is_second &&
               inode->is_second) { /* another mount was renaming it just then */
        inode->number = 0;
        inode->is_second = false;
    }
    inode_switch_version(lookup->inode, seen, ASKER_STATS, lookup_on_updated, lookup);
}

/* Returns the inode of an inline file that this mount knows under another name, or NULL. The file
 * must still have had that name when it was last read. For a reference, only an open file matters,
 * because it would switch to the reference's record. */
static struct inode *inode_under_other_name(struct lookup *lookup, const struct seen *seen)
{
    struct inode *inode = inode_of_file(lookup->fs, &seen->file);
    if (inode == NULL || seen->sibling || inode_at(lookup->fs, lookup->key) == inode)
        return NULL;
    bool is_open_inline = inode->content != NULL && inode->seen.kind == TOYSTORE_FILE;
    if (seen->kind != TOYSTORE_FILE && !(seen->kind == TOYSTORE_REFERENCE && is_open_inline))
        return NULL;
    bool gone = inode->content ? content_is_unlinked(inode->content) : inode->gone;
    return gone ? NULL : inode;
}

/* Fails with ESTALE, so that the kernel restarts the call: the file has left the name at which this
 * thread has just found it. See name_found_before(). The kernel restarts a call only once, so an
 * open that follows must not fail in this way too. */
static void lookup_restart_call(struct lookup *lookup)
{
    struct inode *inode = inode_of_file(lookup->fs, &lookup->seen.file);
    if (inode)
        inode->found_by = (struct found_by){0};
    open_retry_begin(lookup->fs, lookup->thread, inode ? inode->id : 0);
    lookup_end(lookup, NULL, -ESTALE);
}

/* Handles the entry at an inline file's previously known name. If the file has left that name,
 * another mount renamed it, and the inode follows. Otherwise an interrupted rename left two files.
 * The new name then gets its own inode number while both are known, because mv, cp and diff take
 * two names with one number for the same file. */
static void lookup_on_old_name_read(void *arg, int error, const struct seen *seen)
{
    struct lookup *lookup = arg;
    struct inode *inode = inode_under_other_name(lookup, &lookup->seen);
    if (lookup_wait_if_pinned(lookup, inode))
        return;
    bool moved = error == -ENOENT || (error == 0 && !op_equal(&seen->file, &lookup->seen.file));
    if (lookup->seen.kind == TOYSTORE_REFERENCE) { /* a promotion changes the old name first */
        lookup->is_second = error == 0 && !moved && seen->kind == TOYSTORE_FILE;
        lookup_move(lookup, LOOKUP_FOUND);
        return;
    }
    if (moved && lookup->first_name_exists) {
        lookup_restart_call(lookup);
        return;
    }
    if (moved && inode) {
        inode_remove_name(inode, inode_key(inode));
        inode_add_name(inode, lookup->key);
        if (inode->content)
            content_rename(inode->content, lookup->key);
    }
    lookup->is_second = error == 0 && !moved;
    lookup_move(lookup, LOOKUP_FOUND);
}

static void lookup_on_known(void *arg, int error)
{
    (void)error;
    lookup_move(arg, LOOKUP_ABSENT);
}

/* Replies ENOENT once the quota usage is known. A create may follow, and cannot wait for the usage
 * itself. */
static void lookup_absent(struct lookup *lookup)
{
    if (lookup->quota_waits++ >= 2 ||
        !quotas_wait_to_create(lookup->fs, key_parent_of(lookup->key), lookup_on_known, lookup))
        lookup_end(lookup, NULL, -ENOENT);
}

/* Records whether another mount has removed the parent, so that a create which follows the failed
 * lookup is refused. */
static void lookup_parent(struct lookup *lookup)
{
    if (!trash_check_wait(lookup->parent, lookup_on_known, lookup))
        lookup_move(lookup, LOOKUP_ABSENT);
}

/* Handles an entry that is missing, or belongs to another file than the local `inode`. If another
 * mount changed it, removes the name from the inode and returns true. If the local file is about to
 * be created there, or got the name after the read began, takes over the lookup and returns
 * false. */
static bool reconcile_name(struct lookup *lookup, struct inode *inode, int error,
                           const struct seen *seen)
{
    struct content *content = inode->content;
    bool is_new = inode_has_local_state(inode) && !content->base.born;
    if (seen->at_ns <= inode->named_ns) {
        lookup_move(lookup, LOOKUP_READ);
    } else if (is_new && error < 0) {
        inode_hold(inode);
        lookup_end(lookup, inode, 0);
    } else if (is_new) { /* the two files merge, or the local one was replaced */
        lookup_move(lookup, LOOKUP_PUBLISH);
        content_publish(content, lookup_on_woken, lookup);
    } else {
        inode_remove_name(inode, lookup->key);
        return true;
    }
    return false;
}

/* ---- concurrent renames ----
 *
 * Before a rename the kernel looks up both names. If they are one file, it returns 0 without
 * sending a request, so two mounts that make the same rename would both succeed. If the first name
 * is gone by the second lookup, ESTALE makes the kernel restart the call. */

/* If a rename brought the file to this key, returns the other name at which this thread has just
 * found it. Otherwise returns NULL. */
static const struct name *name_found_before(const struct lookup *lookup, const struct seen *seen)
{
    const struct inode *inode = inode_of_file(lookup->fs, &seen->file);
    if (inode == NULL || lookup->whole || lookup->first_name_exists || lookup->fs->config.exports ||
        inode->found_by.thread != lookup->thread || inode->found_by.key == hash64(lookup->key) ||
        lookup->started_ns > inode->found_by.at_ns + FRESH_MS * 1000000ull ||
        !came_by_replacing(seen))
        return NULL;
    LIST_ITEMS (const struct name, name, &inode->names, link)
        if (hash64(name->key) == inode->found_by.key)
            return name;
    return NULL;
}

static void lookup_on_first_name_read(void *arg, int error, const struct seen *seen)
{
    struct lookup *lookup = arg;
    struct fs *fs = lookup->fs;
    if (error == -ENOENT || (error == 0 && !op_equal(&seen->file, &lookup->seen.file))) {
        lookup_restart_call(lookup);
        return;
    }
    /* Wait for the rename to remove the old name, but not for ever: it may have been interrupted.
     * An inline file needs no wait, because it counts as two files meanwhile. */
    struct toystore_op original = copied_from(lookup->seen.extra);
    bool being_renamed =
        error == 0 && seen->kind == TOYSTORE_REFERENCE && op_equal(&original, &seen->op);
    if (being_renamed && fs_now_ns(fs) - lookup->started_ns < RENAME_WAIT_MS * 1000000ull) {
        fs->face.after(fs->face.arg, RENAME_POLL_MS, lookup_on_timer, lookup);
        return;
    }
    lookup->first_name_exists = true;
    lookup_move(lookup, LOOKUP_READ);
}

static void lookup_on_read(void *arg, int error, const struct seen *seen)
{
    struct lookup *lookup = arg;
    struct fs *fs = lookup->fs;
    struct inode *inode = inode_at(fs, lookup->key);
    bool answered = error == 0 || error == -ENOENT;
    bool matches = inode && error == 0 && inode_is(inode, seen);
    if (inode && inode_has_local_state(inode) &&
        (matches || !answered)) { /* the local state is newer */
        if (matches && seen->links > 0)
            inode->seen.links = seen->links; /* except for links changed by other mounts */
        inode_hold(inode);
        lookup->inode = inode;
        if (matches)
            inode_switch_version(inode, seen, ASKER_STATS, lookup_on_updated, lookup);
        else
            lookup_move(lookup, LOOKUP_END);
        return;
    }
    struct inode *found = error == 0 ? inode_of_file(fs, &seen->file) : NULL;
    if (answered && !matches &&
        (lookup_wait_if_pinned(lookup, inode) || lookup_wait_if_pinned(lookup, found)))
        return;
    if (inode && answered && !matches && !reconcile_name(lookup, inode, error, seen))
        return;
    if (!answered) {
        lookup->error = error;
        lookup_move(lookup, LOOKUP_FAILED);
        return;
    }
    if (error < 0) {
        lookup_move(lookup, LOOKUP_PARENT);
        return;
    }
    seen_take(&lookup->seen, seen);
    const struct name *first = name_found_before(lookup, seen);
    const struct inode *known = inode_under_other_name(lookup, seen);
    if (first) {
        lookup_move(lookup, LOOKUP_FIRST_NAME);
        dentry_stat(fs, first->key, 0, lookup_on_first_name_read, lookup);
    } else if (known) {
        lookup_move(lookup, LOOKUP_OLD_NAME);
        dentry_stat(fs, inode_key(known), 0, lookup_on_old_name_read, lookup);
    } else {
        lookup_move(lookup, LOOKUP_FOUND);
    }
}

static void lookup_read(struct lookup *lookup)
{
    if (lookup->whole)
        dentry_read(lookup->fs, lookup->key, lookup_on_read, lookup);
    else
        dentry_stat(lookup->fs, lookup->key, 0, lookup_on_read, lookup);
}

/* ---- committed directory renames ----
 *
 * This mount has just renamed a directory, and both names still carry intent records. The lookup
 * returns the final state, which the kernel already has. */

static const struct committed_name *cached_committed_rename(const struct lookup *lookup)
{
    const struct committed_name *decided = rename_committed_at(lookup->fs, lookup->key);
    const struct inode *inode = inode_at(lookup->fs, lookup->key);
    if (decided == NULL || inode != dir_dentry_get(lookup->fs, lookup->parent->id, lookup->key))
        return NULL;
    bool known = inode ? op_equal(&inode->seen.file, &decided->comes->attributes.file)
                       : decided->comes->kind == TOYSTORE_TOMBSTONE;
    return known ? decided : NULL;
}

static void lookup_on_rename_checked(void *arg, bool matches)
{
    struct lookup *lookup = arg;
    struct inode *inode = inode_at(lookup->fs, lookup->key);
    const struct committed_name *decided = matches ? cached_committed_rename(lookup) : NULL;
    if (decided == NULL) {
        lookup_move(lookup, LOOKUP_READ);
    } else if (inode) {
        rename_committed_entry(decided, &lookup->seen);
        inode_cache_version(inode, &lookup->seen);
        inode_hold(inode);
        lookup_end(lookup, inode, 0);
    } else {
        lookup_move(lookup, LOOKUP_ABSENT);
    }
}

/* Returns the content at the key if it is new and empty, and its entry is being put. A close does
 * not wait for that put. A get that overlaps it may find the replicas in disagreement, and their
 * repair would recall this mount's lease on the directory. */
static struct content *empty_file_in_creation(const struct lookup *lookup)
{
    const struct inode *inode = inode_at(lookup->fs, lookup->key);
    struct content *content = inode ? inode->content : NULL;
    bool is_being_put = content && content->publication && !content->base.born;
    return is_being_put && content->view.attributes.size == 0 ? content : NULL;
}

void fs_lookup(struct fs *fs, uint64_t parent_id, const char *name, struct fs_caller caller,
               fs_done_fn *done, void *arg)
{
    struct inode *parent = inode_get(fs, parent_id);
    if (parent == NULL) {
        answer_error(-ESTALE, done, arg);
        return;
    }
    struct inode *control = control_lookup(fs, parent, name);
    if (control) {
        answer_entry(control, done, arg);
        inode_release(control);
        return;
    }
    if (parent->control == CONTROL_AT) {
        snapshots_lookup(parent, name, done, arg);
        return;
    }
    if (parent->control == CONTROL_CONFLICTS) {
        conflicts_lookup(fs, parent, name, done, arg);
        return;
    }
    struct slice key;
    int error = parent->control ? -ENOENT : name_join(inode_prefix(parent), slice_str(name), &key);
    if (error < 0) {
        answer_error(error, done, arg);
        return;
    }
    struct lookup *lookup = base_alloc(sizeof *lookup);
    *lookup = (struct lookup){.fs = fs, .key = key, .parent = parent, .done = done, .arg = arg};
    inode_hold(parent);
    struct inode *inode = inode_at(fs, key);
    if (inode)
        path_prefetch_start(inode);
    lookup->started_ns = fs_now_ns(fs);
    lookup->thread = caller.pid;
    lookup->whole = open_retry_of(fs, caller.pid) != NULL;
    inode = lookup->whole ? NULL : dirs_lookup(parent, key, caller.pid);
    const struct committed_name *decided = cached_committed_rename(lookup);
    struct content *created = empty_file_in_creation(lookup);
    if (inode) {
        lookup_end(lookup, inode, 0);
    } else if (decided) {
        lookup_move(lookup, LOOKUP_COMMITTED);
        rename_committed_check(fs, decided, lookup_on_rename_checked, lookup);
    } else if (created) {
        lookup_move(lookup, LOOKUP_PUBLISH);
        content_wait_published(created, lookup_on_woken, lookup);
    } else {
        lookup_move(lookup, LOOKUP_READ);
    }
}

void fs_forget(struct fs *fs, uint64_t id, uint64_t count)
{
    struct inode *inode = inode_get(fs, id);
    if (inode == NULL || inode == fs->root)
        return;
    inode->lookups -= min_u64(count, inode->lookups);
    inode_hold(inode);
    inode_release(inode);
}
