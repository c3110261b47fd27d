/* readdir: readdir: a directory's entries in the order of their cookies, which are hashes of the
 * names, so that a name that comes or goes meanwhile moves no other.
 *
 * Enters from mount/fuse/ops.c; leaves to store/submit.c. */
#include "fs/core/entries/rename_intent.h"
#include "fs/core/entries/stale_dir_name.h"
#include "fs/core/listing/conflicts.h"
#include "fs/core/listing/control_directory.h"
#include "fs/core/listing/file_prefetch.h"
#include "fs/core/listing/snapshots.h"

#include <stdlib.h>

enum { LIST_LIMIT = 1024, LIST_LIMIT_LOOKED = 256, TOLD_US = 2000 };
enum { TOLD_MAX = 20 }; /* entries that a quick reader looks at while their attributes hold */
enum { RENAMES_MAX = 100 };
enum { COOKIE_DOT = 1, COOKIE_DOT_DOT = 2 };

struct listing {
    struct fs *fs;
    uint64_t handle, offset, asked_ns;
    unsigned plus; /* entries that are wanted with attributes */
    bool few;      /* TOLD_MAX of them are answered; it comes again for more */
    unsigned renames; /* that were waited for */
    fs_entry_fn *entry;
    fs_done_fn *done;
    void *arg;
};

static void dir_clear(struct dir *dir)
{
    for (size_t i = 0; i < dir->count; i++)
        free(dir->entries[i].name);
    free(dir->entries);
    dir->entries = NULL;
    dir->count = dir->ahead = dir->last_found = 0;
    dir->valid = dir->more = false;
}

void handle_free_dir(struct handle *handle)
{
    struct dir *dir = handle->dir;
    if (dir == NULL)
        return;
    handle->dir = NULL;
    dir_clear(dir);
    list_remove(&dir->link);
    free(dir);
}

static mode_t type_of(const struct seen *seen)
{
    mode_t type = seen->attributes.mode & S_IFMT;
    return seen->kind == TOYSTORE_DIRECTORY ? S_IFDIR : type ? type : S_IFREG;
}

static void dir_fill(struct dir *dir, const struct listing *listing,
                     const struct toystore_result *result, bool root)
{
    dir_clear(dir);
    dir->entries = base_alloc((result->entry_count + 1) * sizeof *dir->entries);
    for (size_t i = 0; i < result->entry_count; i++) {
        const struct toystore_entry *from = &result->entries[i];
        struct slice name = slice_from(from->name);
        if (from->kind == TOYSTORE_TOMBSTONE || name_check(name) < 0 ||
            (root && slice_equal(name, slice_str(NAMES_RESERVED))))
            continue;
        struct dir_entry *to = &dir->entries[dir->count++];
        to->name = base_string(name);
        to->siblings = from->siblings;
        to->cookie = from->cookie;
        to->seen = (struct seen){.at_ns = listing->asked_ns,
                                 .listed = true,
                                 .kind = from->kind,
                                 .op = from->op,
                                 .attributes = from->attributes};
        to->seen.file = op_none(&from->attributes.file) ? from->op : from->attributes.file;
    }
    dir->after = listing->offset;
    dir->at_ns = fs_now_ns(listing->fs);
    dir->more = result->more;
    dir->valid = true;
}

/* False: there was no room for it. */
static bool readdir_answer_one(struct listing *listing, struct handle *handle,
                               const struct dir_entry *from)
{
    struct fs_entry entry = {
        .attr = {.st_ino = ino_of(&from->seen.file), .st_mode = type_of(&from->seen)}};
    bool plus = listing->plus && !listing->fs->config.exports; /* a lookup notes the handle */
    struct inode *inode = plus ? dir_inode(handle->dir, from, FRESH_MS) : NULL;
    if (inode) {
        entry.node = inode->id;
        entry.valid_us = TOLD_US;
        inode_reply_attr(inode, &entry.attr);
    }
    bool taken = listing->entry(listing->arg, from->name, &entry, from->cookie);
    if (inode) {
        if (taken)
            inode_count_lookup(inode);
        inode_release(inode);
    }
    return taken;
}

static void answer_entries(void *arg)
{
    struct listing *listing = arg;
    struct handle *handle = handle_get(listing->fs, listing->handle);
    if (handle == NULL) {
        answer_error(-EBADF, listing->done, listing->arg);
        free(listing);
        return;
    }
    size_t left = listing->few ? TOLD_MAX : SIZE_MAX;
    for (size_t i = 0; i < handle->dir->count && left > 0; i++) {
        const struct dir_entry *entry = &handle->dir->entries[i];
        if (entry->cookie <= listing->offset)
            continue;
        if (!readdir_answer_one(listing, handle, entry))
            break;
        left--;
    }
    handle->dir->cut = left == 0;
    answer_ok(listing->done, listing->arg);
    free(listing);
}

static void answer_all(void *arg, int error)
{
    struct listing *listing = arg;
    struct handle *handle = handle_get(listing->fs, listing->handle);
    if (handle && error < 0) {
        dir_clear(handle->dir);
        answer_error(error, listing->done, listing->arg);
        free(listing);
        return;
    }
    if (handle)
        handle->dir->valid = true;
    answer_entries(listing);
}

/* .toystore/conflicts: all of it at the first read, for all that follow. */
static void list_conflicts(struct listing *listing, struct dir *dir)
{
    if (listing->offset == 0 || !dir->valid) /* a handover does not pass the entries */
        conflicts_list(dir, answer_all, listing);
    else
        answer_entries(listing);
}

static void siblings_found(void *arg, int error)
{
    (void)error; /* a name whose siblings cannot be read has none to show */
    answer_entries(arg);
}

/* Whether the entry behind `offset` is in what was listed last, or known not to exist. */
static bool dir_has(const struct dir *dir, uint64_t offset)
{
    if (!dir->valid || offset < dir->after)
        return false;
    return !dir->more || (dir->count > 0 && dir->entries[dir->count - 1].cookie > offset);
}

/* All that the directory had was given. */
static bool dir_ends(const struct dir *dir, uint64_t offset)
{
    return dir_has(dir, offset) &&
           (dir->count == 0 || dir->entries[dir->count - 1].cookie <= offset);
}

static void list_more(struct listing *listing);

static void readdir_settled(void *arg, int error)
{
    struct listing *listing = arg;
    (void)error; /* then it is listed as it is */
    if (handle_get(listing->fs, listing->handle))
        list_more(listing);
    else
        answer_entries(listing); /* says that it is gone */
}

/* A name that is being renamed is no entry by itself: is it there, or not? */
static bool waits_for_rename(struct listing *listing, const struct dir *dir)
{
    for (size_t i = 0; i < dir->count && listing->renames < RENAMES_MAX; i++) {
        struct slice key;
        if (!(dir->entries[i].seen.attributes.flags & TOYSTORE_FLAG_MOVING) ||
            name_join(inode_prefix(dir->inode), slice_str(dir->entries[i].name), &key) < 0)
            continue;
        listing->renames++;
        rename_intent_wait(listing->fs, key, readdir_settled, listing);
        slice_free(key);
        return true;
    }
    return false;
}

static void readdir_listed(void *arg, const struct toystore_result *result)
{
    struct listing *listing = arg;
    struct handle *handle = handle_get(listing->fs, listing->handle);
    int error = handle ? error_of(result) : -EBADF;
    if (error < 0 && error != -ENOENT) {
        answer_error(error, listing->done, listing->arg);
        free(listing);
        return;
    }
    bool root = handle->inode == listing->fs->root;
    dir_fill(handle->dir, listing, result, root);
    if (handle->dir->count == 0 && result->entry_count > 0 && result->more) {
        /* nothing but what is never listed: go on behind it */
        listing->offset = result->entries[result->entry_count - 1].cookie;
        list_more(listing);
        return;
    }
    if (waits_for_rename(listing, handle->dir))
        return;
    file_prefetch_note_page(handle->dir);
    if (listing->fs->config.show_conflicts)
        conflicts_show(handle->dir, siblings_found, listing);
    else
        answer_entries(listing);
}

static void list_more(struct listing *listing)
{
    struct fs *fs = listing->fs;
    const struct handle *handle = handle_get(fs, listing->handle);
    listing->asked_ns = fs_now_ns(fs);
    handle->dir->valid = false;
    handle->dir->mark = *directory_mark(fs, inode_prefix(handle->inode));
    struct toystore_request request = {.type = TOYSTORE_LIST,
                                       .key = bytes_of(inode_prefix(handle->inode)),
                                       .after = listing->offset,
                                       .limit = listing->plus ? LIST_LIMIT_LOOKED : LIST_LIMIT};
    fs_submit(fs, &request, readdir_listed, listing);
}

/* ---- the requests ---- */

static void opendir_answer(struct fs *fs, struct inode *inode, struct fs_caller caller,
                           fs_done_fn *done, void *arg)
{
    struct handle *handle = inode ? handle_new(inode, 0) : NULL;
    if (handle == NULL) {
        answer_error(inode ? -ENFILE : -ESTALE, done, arg);
        return;
    }
    handle->dir = base_alloc(sizeof *handle->dir);
    *handle->dir = (struct dir){.handle = handle->id, .inode = inode, .pid = caller.pid};
    list_push_back(&fs->dirs, &handle->dir->link);
    dir_times_on_listing(inode, caller.pid);
    struct fs_answer answer = {.handle = handle->id};
    done(arg, &answer);
}

struct opening {
    struct inode *inode; /* held */
    struct fs_caller caller;
    fs_done_fn *done;
    void *arg;
};

static void opendir_on_name_checked(void *arg, int error)
{
    struct opening opening = *(struct opening *)arg;
    free(arg);
    if (error == 0) {
        opendir_answer(opening.inode->fs, opening.inode, opening.caller, opening.done, opening.arg);
    } else {
        inode_expire(opening.inode);
        answer_error(error, opening.done, opening.arg);
    }
    inode_release(opening.inode);
}

/* A program opens a directory before it removes the entries, so a stale name is refused here. */
void fs_opendir(struct fs *fs, uint64_t id, struct fs_caller caller, fs_done_fn *done, void *arg)
{
    struct inode *inode = inode_get(fs, id);
    if (inode == NULL || !stale_name_is_possible(&inode->seen) || fs->config.is_snapshot ||
        store_is_silent(fs)) {
        opendir_answer(fs, inode, caller, done, arg);
        return;
    }
    struct opening opening = {inode, caller, done, arg};
    inode_hold(inode);
    stale_name_check(fs, inode_key(inode), &inode->seen.file, opendir_on_name_checked,
                     base_copy(&opening, sizeof opening));
}

static bool dots(const struct handle *handle, uint64_t *offset, fs_entry_fn *entry, void *arg)
{
    struct fs_entry dot = {0};
    inode_stat(handle->inode, &dot.attr);
    if (*offset < COOKIE_DOT) {
        if (!entry(arg, ".", &dot, COOKIE_DOT))
            return false;
        *offset = COOKIE_DOT;
    }
    if (*offset < COOKIE_DOT_DOT) {
        if (!entry(arg, "..", &dot, COOKIE_DOT_DOT))
            return false;
        *offset = COOKIE_DOT_DOT;
    }
    return true;
}

void fs_readdir(struct fs *fs, uint64_t id, uint64_t offset, unsigned plus, fs_entry_fn *entry,
                fs_done_fn *done, void *arg)
{
    struct handle *handle = handle_get(fs, id);
    if (handle == NULL || handle->dir == NULL) {
        answer_error(-EBADF, done, arg);
        return;
    }
    bool from_begin = offset == 0;
    if (!dots(handle, &offset, entry, arg)) {
        answer_ok(done, arg);
        return;
    }
    if (handle->inode->control == CONTROL_AT) {
        snapshots_readdir(handle, offset, from_begin, entry, done, arg);
        return;
    }
    if (handle->inode->control && handle->inode->control != CONTROL_CONFLICTS) {
        control_list(handle->inode, offset, entry, arg);
        answer_ok(done, arg);
        return;
    }
    struct listing *listing = base_alloc(sizeof *listing);
    *listing = (struct listing){
        .fs = fs, .handle = id, .plus = plus, .entry = entry, .done = done, .arg = arg};
    listing->offset = offset <= COOKIE_DOT_DOT ? 0 : offset;
    if (!handle->dir->looked)
        listing->plus = 0;
    /* The first few show whether it looks at them. Who is slow, or changes what it reads, gets the
     * rest of a bufferful as it was listed: on a disk, too, a small directory is read at once. */
    bool slow = listing->plus && !dir_holds(handle->dir, FRESH_MS);
    listing->few = from_begin ? plus > 0 : listing->plus && !slow;
    if (from_begin || (slow && !handle->dir->cut && !dir_ends(handle->dir, listing->offset)))
        dir_clear(handle->dir);
    if (handle->inode->control)
        list_conflicts(listing, handle->dir);
    else if (dir_has(handle->dir, listing->offset))
        answer_entries(listing);
    else if (from_begin)
        new_files_publish(fs, inode_prefix(handle->inode), readdir_settled, listing);
    else
        list_more(listing);
}

void fs_releasedir(struct fs *fs, uint64_t id)
{
    struct handle *handle = handle_get(fs, id);
    if (handle == NULL)
        return;
    handle_free_dir(handle);
    handle_free(fs, handle);
}
