/* mknod_mkdir_symlink: mknod, mkdir and symlink. The put is conditional on the name being absent,
 * so of several concurrent creates exactly one succeeds. */
#include "fs/core/chunks/firm.h"
#include "fs/core/entries/dentry_read.h"
#include "fs/core/entries/rename_intent.h"
#include "fs/core/listing/control_directory.h"
#include "fs/core/quotas/quotas.h"
#include "fs/core/requests/requests.h"
#include "fs/core/store/directory_delegation.h"
#include "fs/core/store/xattr_list.h"

#include <stdlib.h>

struct making {
    struct fs *fs;
    uint64_t parent;
    struct slice key; /* key of the new entry; owned */
    struct seen seen;
    int64_t made_ns;
    bool settled;        /* true if the request has already waited for a rename at the name */
    bool apart;          /* true for a directory whose entries get a key prefix of their own */
    struct inode *inode; /* reference to the new inode, once it is created */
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
    int error = missing_name_key(parent, name, &key);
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
