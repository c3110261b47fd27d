/* make_remove: mknod, mkdir, symlink, unlink and rmdir.
 *
 * A create is conditional on the name being absent, and a delete on the version that was read. So
 * of several concurrent operations exactly one succeeds. */
#include "fs/core/chunks/firm.h"
#include "fs/core/chunks/links.h"
#include "fs/core/entries/bucket_guard.h"
#include "fs/core/entries/bucket_watch.h"
#include "fs/core/store/bucket_mark.h"
#include "fs/core/entries/look.h"
#include "fs/core/entries/dir_seal.h"
#include "fs/core/entries/rename_intent.h"
#include "fs/core/listing/conflicts.h"
#include "fs/core/listing/control.h"
#include "fs/core/quotas/quotas.h"
#include "fs/core/requests/requests.h"
#include "fs/core/requests/rmdir_if.h"
#include "fs/core/store/delegation.h"
#include "fs/core/store/xattr_list.h"

#include <stdlib.h>

/* ---- creating ---- */

struct making {
    struct fs *fs;
    uint64_t parent;
    struct slice key; /* owned */
    struct seen seen;
    int64_t made_ns;
    bool settled;        /* has already waited for a rename at the name */
    bool apart;          /* a directory whose entries have a prefix of their own */
    struct inode *inode; /* held, once it is made */
    fs_done_fn *done;
    void *arg;
};

static void make_end(void *arg, int error)
{
    struct making *making = arg;
    if (error == 0)
        answer_entry(making->inode, making->done, making->arg);
    else
        answer_error(error, making->done, making->arg);
    if (making->inode)
        inode_release(making->inode);
    seen_free(&making->seen);
    slice_free(making->key);
    free(making);
}

static void is_made(struct making *making)
{
    quotas_count(making->fs, key_parent_of(making->key), 1, making->seen.attributes.size);
    parent_changed(making->fs, making->key, making->made_ns);
    parent_check(making->fs, making->key, make_end, making);
}

static void take_inode(struct making *making, const struct seen *seen)
{
    making->inode = inode_for(making->fs, making->parent, making->key, seen);
}

static void moved_seen(void *arg, int error, const struct seen *seen)
{
    struct making *making = arg;
    struct inode *inode = making->inode;
    if (error == 0)
        inode_cache_version(inode, seen);
    if (error == 0 || inode->removed)
        is_made(making);
    else
        make_end(making, error);
}

/* Continues a mkdir after reading the new directory back. Directory renames were enabled just now,
 * so only a get gives its prefix. The mkdir succeeds even if another mount has renamed or removed
 * the directory since, because a retry would create a second one. */
static void made_seen(void *arg, int error, const struct seen *seen)
{
    struct making *making = arg;
    bool other = error == -ENOENT || (error == 0 && !op_equal(&seen->file, &making->seen.file));
    if (other) {
        making->seen.attributes.flags |= TOYSTORE_FLAG_PREFIX; /* its prefix is not its key */
        blob_unref(&making->seen.value);
        take_inode(making, &making->seen);
        inode_revalidate(making->inode, moved_seen, making);
    } else if (error < 0) {
        make_end(making, error);
    } else {
        take_inode(making, seen);
        is_made(making);
    }
}

static void make_again(void *arg, int error);

static void make_done(void *arg, const struct toystore_result *result)
{
    struct making *making = arg;
    making->seen.op = result->op;
    if (result->status == TOYSTORE_OK && result->more && !making->apart) {
        dentry_read(making->fs, making->key, made_seen, making);
    } else if (result->status == TOYSTORE_CONFLICT && dir_renames_supported(making->fs) &&
               !making->settled) {
        rename_intent_wait(making->fs, making->key, make_again, making);
    } else if (result->status == TOYSTORE_OK) {
        making->seen.attributes.flags |= making->apart ? TOYSTORE_FLAG_APART : 0u;
        take_inode(making, &making->seen);
        is_made(making);
    } else {
        make_end(making, error_of(result));
    }
}

/* Lists the new, empty directory in parallel with its put. The node caches the listing, which saves
 * a round trip for each of the first names that are created in it. */
static void ask_for_names(struct making *making)
{
    struct file_key room;
    dirs_key(&room, &making->seen.file);
    struct toystore_request request = {
        .type = TOYSTORE_LIST, .key = bytes_of(file_key_slice(&room)), .limit = NAMES_AT_ONCE};
    fs_submit(making->fs, &request, NULL, NULL);
}

enum { ANCESTORS_MAX = 64 };

/* Submits a mkdir that may start a delegation, with the new directory's ancestors. The node needs
 * them to recreate a directory that another mount removes while this one is stalled. */
static void submit_with_ancestors(struct making *making, struct toystore_request request)
{
    struct toystore_bytes keys[ANCESTORS_MAX];
    struct toystore_op files[ANCESTORS_MAX];
    struct slice key = making->key;
    while (request.key_count < ANCESTORS_MAX && key_parent_of(key).size > 0) {
        const struct inode *parent = directory_at(making->fs, key_parent_of(key));
        if (parent == NULL)
            break;
        key = inode_key(parent);
        keys[request.key_count] = bytes_of(key);
        files[request.key_count++] = parent->seen.file;
    }
    request.keys = keys;
    request.key_ops = files;
    fs_submit(making->fs, &request, make_done, making);
}

static void put_made(struct making *making)
{
    const struct seen *seen = &making->seen;
    making->apart = seen->kind == TOYSTORE_DIRECTORY && dir_renames_supported(making->fs);
    bool delegates = making->apart && fs_delegates(making->fs);
    if (making->apart && !making->settled && !delegates)
        ask_for_names(making);
    struct toystore_request request = put_over(making->key, seen->kind, NULL);
    request.attributes = seen->attributes;
    request.value = bytes_of(blob_slice(seen->value));
    request.extra = bytes_of(blob_slice(seen->extra));
    if (delegates)
        submit_with_ancestors(making, request);
    else
        fs_submit(making->fs, &request, make_done, making);
}

/* Repeats the put after a conflict, which may have been only the intent record of a rename. */
static void make_again(void *arg, int error)
{
    struct making *making = arg;
    making->settled = true;
    if (error < 0)
        make_end(making, error);
    else
        put_made(making);
}

/* Puts the new entry, now that a rename by this mount has removed its intent record from the
 * name. */
static void make_behind(void *arg, int error)
{
    (void)error; /* the put shows what is left */
    put_made(arg);
}

/* Returns true for a directory whose key is so long that its entries need a prefix of their own. */
static bool is_deep(const struct making *making)
{
    return making->seen.kind == TOYSTORE_DIRECTORY &&
           making->key.size + 1 + TOYSTORE_COMPONENT_SIZE_MAX > TOYSTORE_KEY_SIZE_MAX;
}

static void place_wanted(void *arg, bool agreed)
{
    (void)agreed; /* else only short names fit into it */
    put_made(arg);
}

static void make_put(struct fs *fs, uint64_t parent_id, const char *name, mode_t mode,
                     enum toystore_kind kind, struct slice value, dev_t device,
                     struct fs_caller caller, fs_done_fn *done, void *arg)
{
    struct inode *parent = inode_get(fs, parent_id);
    struct slice key = {0};
    int error = new_name_key(parent, name, &key);
    if (error == 0)
        error = quotas_check(fs, inode_prefix(parent));
    if (error < 0) {
        slice_free(key);
        answer_error(error, done, arg);
        return;
    }
    struct making *making = base_alloc(sizeof *making);
    *making = (struct making){.fs = fs, .parent = parent_id, .key = key, .done = done, .arg = arg};
    struct seen *seen = &making->seen;
    seen->at_ns = fs_now_ns(fs);
    seen->kind = kind;
    struct blob *xattrs;
    seen->attributes = fresh_attributes(parent, mode, caller, &xattrs);
    seen->extra = xattr_to_extra(blob_slice(xattrs));
    blob_unref(&xattrs);
    making->made_ns = seen->attributes.ctime_ns;
    seen->attributes.rdev = device;
    seen->attributes.size = value.size;
    seen->file = seen->attributes.file;
    seen->value = blob_copy(value);
    if (is_deep(making))
        dir_renames_await_support(fs, place_wanted, making);
    else if (!firm_wait(fs, key, make_behind, making))
        put_made(making);
}

void fs_mknod(struct fs *fs, uint64_t parent_id, const char *name, mode_t mode, dev_t device,
              struct fs_caller caller, fs_done_fn *done, void *arg)
{
    struct inode *parent = inode_get(fs, parent_id);
    if (parent && S_ISREG(mode))
        make_closed_file(parent, name, mode, caller, done, arg);
    else
        make_put(fs, parent_id, name, mode, TOYSTORE_SPECIAL, slice_of(NULL, 0), device, caller,
                 done, arg);
}

void fs_mkdir(struct fs *fs, uint64_t parent, const char *name, mode_t mode,
              struct fs_caller caller, fs_done_fn *done, void *arg)
{
    make_put(fs, parent, name, S_IFDIR | (mode & 07777), TOYSTORE_DIRECTORY, slice_of(NULL, 0), 0,
             caller, done, arg);
}

void fs_symlink(struct fs *fs, uint64_t parent, const char *name, const char *target,
                struct fs_caller caller, fs_done_fn *done, void *arg)
{
    make_put(fs, parent, name, S_IFLNK | 0777, TOYSTORE_SYMLINK, slice_str(target), 0, caller, done,
             arg);
}

/* ---- deleting ---- */

struct burying {
    struct fs *fs;
    bool seemed_last;    /* the file had no other name when it was read, but its record lists one */
    struct slice key;    /* owned */
    struct seen seen;    /* the entry to delete */
    struct inode *inode; /* held: a file with several names */
    struct toystore_op only_version; /* none: any */
    bool seals;                      /* a file record is sealed first; see links_seal() */
    unsigned tries;
    const char *mark; /* rmdir: the directory must have this extended attribute; NULL: none */
    fs_rmdir_check_fn *check; /* rmdir: see fs_rmdir_if(); may be NULL */
    uint64_t shown;           /* rmdir: the kernel takes it for the directory */
    struct blob *prefix;      /* rmdir: of the directory whose times wait */
    fs_done_fn *done;
    void *arg;
};

static void bury_end(struct burying *burying, int error)
{
    struct fs_answer answer = {.error = error};
    if (burying->inode) {
        burying->inode->unlinked_ns = error == 0 ? fs_now_ns(burying->fs) : 0;
        inode_release(burying->inode);
    }
    if (burying->prefix && error < 0)
        dir_times_put_now(burying->fs, blob_slice(burying->prefix));
    burying->done(burying->arg, &answer);
    blob_unref(&burying->prefix);
    seen_free(&burying->seen);
    slice_free(burying->key);
    free(burying);
}

static struct burying *burying_new(struct fs *fs, uint64_t parent_id, const char *name,
                                   fs_done_fn *done, void *arg)
{
    struct inode *parent = inode_get(fs, parent_id);
    struct slice key = {0};
    int error = 0;
    if (parent == NULL)
        error = -ESTALE;
    else if (control_name(parent, name) && parent->control != CONTROL_CONFLICTS)
        error = -EPERM;
    else
        error = name_join(inode_prefix(parent), slice_str(name), &key);
    if (error < 0) {
        answer_error(error, done, arg);
        return NULL;
    }
    struct burying *burying = base_alloc(sizeof *burying);
    *burying = (struct burying){.fs = fs, .key = key, .done = done, .arg = arg};
    return burying;
}

/* Updates the local inode after the name `key` was deleted. A file with other names lives on, and a
 * lookup of one of them finds the inode by its FILEID. */
void fs_name_removed(struct fs *fs, struct slice key, const struct seen *seen)
{
    struct inode *inode = inode_at(fs, key);
    if (inode == NULL || inode == fs->root || !inode_is(inode, seen))
        return;
    unsigned others = seen->links > 1 ? seen->links - 1 : 0;
    if (others == 0 && !seen->sibling)
        quotas_count(fs, key_parent_of(key), -1, inode_stored(inode));
    else if (others > 0 && inode->seen.links > 1)
        quotas_count_link(inode, key, -1, others);
    struct toystore_attributes *attributes = &inode->seen.attributes;
    if (seen->kind == TOYSTORE_DIRECTORY) { /* a new one of that name has times of its own */
        struct slice prefix = inode_prefix(inode);
        attributes->mtime_ns = dir_times_effective(fs, prefix, attributes->mtime_ns);
        attributes->ctime_ns = dir_times_effective(fs, prefix, attributes->ctime_ns);
        inode->removed = true;
    }
    inode_remove_name(inode, key);
    inode_expire(inode);
    inode_names_changed(inode, fs_wall_ns(fs));
    inode->seen.links = others;
    struct content *content = inode->content;
    /* Another mount may be linking a file in a record just now, until that is deleted. */
    bool linkable = seen->kind == TOYSTORE_REFERENCE && !seen->sibling && !seen_lost(seen);
    if (content && inode->gone && others == 0 && !linkable)
        content_unlink(content);
    else if (content && inode->gone && others == 0)
        content_name_event(content, NAME_ON_LAST_REMOVED);
    else if (content && !inode->gone && slice_equal(content->key, key))
        content_rename(content, inode_key(inode));
    if (content)
        content_name_event(content, NAME_ON_REMOVED);
    if (inode->gone && others == 0)
        export_record_delete(inode);
}

/* Deletes the version of the name that was read. The tombstone keeps its `extra`, and notes
 * the removal there. */
static void put_tombstone(struct burying *burying, toystore_done_fn *done)
{
    struct match match;
    match_of(&match, &burying->seen.op, burying->seen.equal);
    struct toystore_request request = put_over(burying->key, TOYSTORE_TOMBSTONE, &match);
    request.exclusive = burying->seen.kind == TOYSTORE_DIRECTORY ||
                        (burying->seals && burying->seen.kind == TOYSTORE_REFERENCE);
    struct blob *extra = moves_with_removal(&burying->seen);
    request.extra = bytes_of(blob_slice(extra));
    fs_submit(burying->fs, &request, done, burying);
    blob_unref(&extra);
}

static void bury_look(struct burying *burying);

static void unlink_buried(void *arg, const struct toystore_result *result)
{
    struct burying *burying = arg;
    struct fs *fs = burying->fs;
    const struct seen *seen = &burying->seen;
    if (result->status == TOYSTORE_CONFLICT && ++burying->tries < CONFLICTS_MAX) {
        bury_look(burying);
        return;
    }
    if (result->status != TOYSTORE_OK && result->status != TOYSTORE_NOT_FOUND) {
        bury_end(burying, error_of(result));
        return;
    }
    fs_name_removed(fs, burying->key, seen);
    if (burying->seemed_last && seen->links > 1) /* the other one has usually just been removed */
        quotas_count(fs, key_parent_of(burying->key), -1, seen->stored);
    if (seen_lost(seen))
        links_delete_lost_record(fs, &seen->file);
    else if (seen->kind == TOYSTORE_REFERENCE)
        links_settle(fs, &seen->file, burying->key, NULL, NULL);
    parent_changed(fs, burying->key, fs_wall_ns(fs));
    bury_end(burying, 0);
}

static void sibling_removed(void *arg, int error)
{
    struct burying *burying = arg;
    if (error == 0) {
        fs_name_removed(burying->fs, burying->key, &burying->seen);
        ++*directory_mark(burying->fs, key_parent_of(burying->key));
    }
    bury_end(burying, error);
}

static void unlink_unsure(void *arg, int error, const struct links_record *record)
{
    struct burying *burying = arg;
    burying->seemed_last = record && burying->seen.links <= 1;
    if (record) { /* it lists another one, which may have come since this was seen */
        seen_take_links(&burying->seen, record);
        burying->seen.links = burying->seen.links > 1 ? burying->seen.links : 2;
    }
    if (error < 0)
        bury_end(burying, error);
    else
        put_tombstone(burying, unlink_buried);
}

static void bury(struct burying *burying)
{
    if (burying->seen.sibling)
        sibling_resolve(burying->fs, burying->key, &burying->seen.op, SIBLING_REMOVE,
                        sibling_removed, burying);
    else if (burying->seen.kind == TOYSTORE_REFERENCE && !seen_lost(&burying->seen))
        links_mark_in_doubt(burying->fs, &burying->seen, burying->key, unlink_unsure, burying);
    else
        put_tombstone(burying, unlink_buried);
}

static void bury_on_sealed(void *arg, int error, const struct links_record *record)
{
    struct burying *burying = arg;
    seen_take_links(&burying->seen, record);
    if (error < 0)
        bury_end(burying, error);
    else
        bury(burying);
}

static void bury_seen(void *arg, int error, const struct seen *seen)
{
    struct burying *burying = arg;
    if (error == 0 && seen->kind == TOYSTORE_DIRECTORY)
        error = -EISDIR;
    if (error == 0 && !op_none(&burying->only_version) &&
        !op_equal(&burying->only_version, op_none(&seen->record_op) ? &seen->op : &seen->record_op))
        error = -ECANCELED;
    if (error < 0) {
        bury_end(burying, error);
        return;
    }
    seen_take(&burying->seen, seen);
    if (burying->seals && seen->kind == TOYSTORE_REFERENCE && !seen->sibling && !seen_lost(seen))
        links_seal(burying->fs, &burying->seen, bury_on_sealed, burying);
    else
        bury(burying);
}

static void bury_look(struct burying *burying)
{
    dentry_stat(burying->fs, burying->key, 0, bury_seen, burying);
}

static void unlink_published(void *arg, int error)
{
    struct burying *burying = arg;
    (void)error; /* what could not be published is about to go anyway */
    bury_look(burying);
}

void fs_unlink(struct fs *fs, uint64_t parent, const char *name, fs_done_fn *done, void *arg)
{
    struct burying *burying = burying_new(fs, parent, name, done, arg);
    if (burying == NULL)
        return;
    struct inode *inode = inode_at(fs, burying->key);
    struct content *content = inode ? inode->content : NULL;
    if (inode && inode->seen.links > 1) {
        inode_hold(inode);
        inode->links_before = inode->seen.links;
        inode->unlinked_ns = UINT64_MAX;
        burying->inode = inode;
    }
    if (content && !content->base.born && !content->publication) { /* never left this mount */
        fs_name_removed(fs, burying->key, &inode->seen);
        parent_changed(fs, burying->key, fs_wall_ns(fs));
        bury_end(burying, 0);
    } else if (content && !content->base.born) {
        content_publish(content, unlink_published, burying);
    } else if (inode && inode_fresh(inode) && inode->seen.kind != TOYSTORE_DIRECTORY &&
               (inode->seen.value || inode->seen.kind != TOYSTORE_REFERENCE)) {
        seen_take(&burying->seen, &inode->seen);
        bury(burying);
    } else {
        bury_look(burying);
    }
}

static void unlink_version(struct burying *burying, const struct toystore_op *version, bool seals)
{
    if (burying == NULL)
        return;
    burying->only_version = *version;
    burying->seals = seals && fs_allows(burying->fs, PROTOCOL_SEALED_FILES);
    bury_look(burying);
}

void fs_unlink_version(struct fs *fs, uint64_t parent, const char *name,
                       const struct toystore_op *version, fs_done_fn *done, void *arg)
{
    unlink_version(burying_new(fs, parent, name, done, arg), version, false);
}

void fs_unlink_unwritten(struct fs *fs, uint64_t parent, const char *name,
                         const struct toystore_op *version, fs_done_fn *done, void *arg)
{
    unlink_version(burying_new(fs, parent, name, done, arg), version, true);
}

/* ---- rmdir ----
 *
 * Reads the directory, seals it (entries/dir_seal.c) and deletes it. It is listed again later, in
 * case another mount was creating an entry in it (inodes/second_look.c). */

static void rmdir_look(struct burying *burying);

/* A caller that asks for the mark of a bucket knows what it removes, so nobody is warned. */
static bool rmdir_means_bucket(const struct burying *burying)
{
    return burying->mark && strcmp(burying->mark, XATTR_BUCKET_MARK) == 0;
}

static void rmdir_on_watch_dropped(void *arg, int error)
{
    (void)error;
    bury_end(arg, 0);
}

static void rmdir_on_forgotten(void *arg, int error)
{
    struct burying *burying = arg;
    if (rmdir_means_bucket(burying))
        bucket_watch_drop(burying->fs, &burying->seen, rmdir_on_watch_dropped, burying);
    else
        bury_end(burying, error);
}

static void rmdir_after_conflict(void *arg, int error)
{
    struct burying *burying = arg;
    (void)error;
    if (++burying->tries < CONFLICTS_MAX)
        rmdir_look(burying);
    else
        bury_end(burying, -EEXIST);
}

static void rmdir_buried(void *arg, const struct toystore_result *result)
{
    struct burying *burying = arg;
    if (result->status == TOYSTORE_CONFLICT) {
        bucket_watch_end(burying->fs, &burying->seen, burying->key, rmdir_after_conflict, burying);
        return;
    }
    if (result->status != TOYSTORE_OK) {
        bury_end(burying, error_of(result));
        return;
    }
    struct file_key room;
    second_look(burying->fs, burying->key, dir_prefix_of(&burying->seen, burying->key, &room),
                burying->mark || burying->check ? REMOVAL_STRICT : REMOVAL_MAYBE_SLOPPY);
    fs_name_removed(burying->fs, burying->key, &burying->seen);
    parent_changed(burying->fs, burying->key, fs_wall_ns(burying->fs));
    bucket_guard_forget(burying->fs, burying->key, &burying->seen, rmdir_on_forgotten, burying);
}

static void rmdir_on_watch_begun(void *arg, int error)
{
    if (error < 0)
        bury_end(arg, error);
    else
        put_tombstone(arg, rmdir_buried);
}

static void rmdir_closed(void *arg, int error)
{
    struct burying *burying = arg;
    if (error == -EAGAIN && ++burying->tries < CONFLICTS_MAX)
        rmdir_look(burying);
    else if (error < 0)
        bury_end(burying, error == -EAGAIN ? -EBUSY : error);
    else if (rmdir_means_bucket(burying))
        put_tombstone(burying, rmdir_buried);
    else
        bucket_watch_begin(burying->fs, &burying->seen, burying->key, slice_str(""),
                           rmdir_on_watch_begun, burying);
}

static bool rmdir_is_wanted(const struct burying *burying, const struct seen *seen)
{
    if (burying->check)
        return burying->check(burying->arg, seen);
    return !burying->mark || xattr_has(xattr_of_extra(blob_slice(seen->extra)), burying->mark);
}

static void rmdir_seen(void *arg, int error, const struct seen *seen)
{
    struct burying *burying = arg;
    if (error == 0 && seen->kind != TOYSTORE_DIRECTORY)
        error = -ENOTDIR;
    else if (error == 0 && dir_dentry_is_stale(burying->fs, burying->shown, seen))
        error = -ESTALE;
    else if (error == 0 && !rmdir_is_wanted(burying, seen))
        error = -ECANCELED;
    if (error < 0) {
        bury_end(burying, error);
        return;
    }
    seen_take(&burying->seen, seen);
    dir_seal(burying->fs, burying->key, &burying->seen, rmdir_closed, burying);
}

static void rmdir_look(struct burying *burying)
{
    dentry_stat(burying->fs, burying->key, 0, rmdir_seen, burying);
}

static void rmdir_untouched(void *arg, int error)
{
    (void)error; /* of its times */
    rmdir_look(arg);
}

static void rmdir_start(struct burying *burying, uint64_t parent, const char *mark,
                        fs_rmdir_check_fn *check)
{
    if (burying == NULL)
        return;
    struct fs *fs = burying->fs;
    burying->mark = mark;
    burying->check = check;
    burying->shown = dir_dentry_current_node(fs, parent, burying->key);
    const struct inode *inode = inode_at(fs, burying->key);
    struct slice prefix = inode ? inode_prefix(inode) : burying->key;
    if (content_made_in(fs, prefix)) {
        bury_end(burying, -ENOTEMPTY);
        return;
    }
    burying->prefix = blob_copy(prefix);
    dir_times_postpone(fs, prefix, rmdir_untouched, burying);
}

void fs_rmdir(struct fs *fs, uint64_t parent, const char *name, fs_done_fn *done, void *arg)
{
    rmdir_start(burying_new(fs, parent, name, done, arg), parent, NULL, NULL);
}

void fs_rmdir_marked(struct fs *fs, uint64_t parent, const char *name, const char *mark,
                     fs_done_fn *done, void *arg)
{
    rmdir_start(burying_new(fs, parent, name, done, arg), parent, mark, NULL);
}

void fs_rmdir_if(struct fs *fs, uint64_t parent, const char *name, fs_rmdir_check_fn *check,
                 fs_done_fn *done, void *arg)
{
    rmdir_start(burying_new(fs, parent, name, done, arg), parent, NULL, check);
}
