/* nfs_handles: resolves NFS file handles (-o export). An NFS client may present a handle long after
 * the kernel has forgotten the file, or after a reboot. A handle is a node id and its generation,
 * both derived from the FILEID (store/keys.h). The handle record .toystore/handles/NODE holds that
 * FILEID and the key that the file had at its last lookup.
 *
 * The record is put before the node is returned to the kernel, so that every handle can be
 * resolved. */
#include "fs/core/identity/find_by_id.h"
#include "fs/core/requests/requests.h"

#include "base/hash.h"

#include <stdlib.h>

enum { RECORD_TRIES = 10 };

uint32_t fs_generation(struct fs *fs, uint64_t node)
{
    const struct inode *inode = inode_get(fs, node);
    return inode ? inode->generation : 0;
}

/* ---- writing handle records ---- */

struct record_op {
    struct inode *inode; /* reference to the inode whose NFS handle record is stored */
    unsigned tries;
    void (*done)(void *arg);
    void *arg;
};

/* Returns true if the inode can be found from any of its former names. */
static bool is_found_by_id(const struct inode *inode)
{
    return inode->seen.kind == TOYSTORE_REFERENCE || inode->seen.kind == TOYSTORE_DIRECTORY;
}

static bool is_recorded(const struct inode *inode)
{
    return inode->noted != 0 &&
           (is_found_by_id(inode) || inode->noted == (hash64(inode_key(inode)) | 1));
}

static void record_end(struct record_op *recording)
{
    recording->done(recording->arg);
    inode_release(recording->inode);
    free(recording);
}

static void record_get(struct record_op *recording);

static void record_on_put(void *arg, const struct toystore_result *result)
{
    struct record_op *recording = arg;
    if (result->status == TOYSTORE_CONFLICT && ++recording->tries < RECORD_TRIES) {
        record_get(recording);
        return;
    }
    if (result->status != TOYSTORE_OK)
        recording->inode->noted = 0; /* the next lookup tries again */
    record_end(recording);
}

static void record_put(struct record_op *recording, const struct toystore_op *over)
{
    struct inode *inode = recording->inode;
    struct slice name = inode_key(inode);
    struct file_key key;
    struct match match;
    handle_key(&key, inode->id);
    if (over)
        match_of(&match, over, NULL);
    struct toystore_request request =
        put_over(file_key_slice(&key), TOYSTORE_INTERNAL, over ? &match : NULL);
    request.attributes.file = inode->seen.file;
    request.attributes.ctime_ns = fs_wall_ns(inode->fs);
    request.value = bytes_of(name);
    inode->noted = hash64(name) | 1;
    fs_submit(inode->fs, &request, record_on_put, recording);
}

static void record_on_get(void *arg, const struct toystore_result *result)
{
    struct record_op *recording = arg;
    struct inode *inode = recording->inode;
    const struct toystore_version *stored =
        result->status == TOYSTORE_OK && result->version_count > 0 ? &result->versions[0] : NULL;
    bool same_file = stored && op_equal(&stored->attributes.file, &inode->seen.file);
    if (same_file)
        inode->noted = hash64(slice_from(stored->value)) | 1;
    if (inode->gone || is_recorded(inode) || (stored && !same_file) ||
        (stored == NULL && result->status != TOYSTORE_NOT_FOUND))
        record_end(recording);
    else
        record_put(recording, stored ? &stored->op : NULL);
}

static void record_get(struct record_op *recording)
{
    struct file_key key;
    handle_key(&key, recording->inode->id);
    fs_get(recording->inode->fs, file_key_slice(&key), 0, record_on_get, recording);
}

void fs_export_node(struct fs *fs, uint64_t node, void (*done)(void *arg), void *arg)
{
    struct inode *inode = inode_get(fs, node);
    if (inode == NULL || !node_lasts(node) || inode->gone || is_recorded(inode)) {
        done(arg);
        return;
    }
    struct record_op *recording = base_alloc(sizeof *recording);
    *recording = (struct record_op){.inode = inode, .done = done, .arg = arg};
    inode_hold(inode);
    if (inode->noted == 0 && created_by_this_session(fs, &inode->seen.file))
        record_put(recording, NULL); /* no record can exist yet */
    else
        record_get(recording);
}

static void record_on_done(void *arg)
{
    (void)arg;
}

void export_record_update(struct inode *inode)
{
    if (inode->noted != 0)
        fs_export_node(inode->fs, inode->id, record_on_done, NULL);
}

void export_record_delete(struct inode *inode)
{
    if (inode->noted == 0)
        return;
    inode->noted = 0;
    struct file_key key;
    handle_key(&key, inode->id);
    struct toystore_request request = {.type = TOYSTORE_PUT,
                                       .key = bytes_of(file_key_slice(&key)),
                                       .change = TOYSTORE_DELETE,
                                       .exclusive = true};
    fs_submit(inode->fs, &request, NULL, NULL);
}

/* ---- resolving a handle record ---- */

struct resolve_op {
    struct fs *fs;
    uint64_t node;           /* the required node id; 0: any */
    struct toystore_op file; /* FILEID of the file being resolved; zero until known */
    fs_done_fn *done;
    void *arg;
};

static void resolve_end(struct resolve_op *resolve, int error)
{
    if (error < 0)
        answer_error(error == -ENOENT || error == -EBUSY ? -ESTALE : error, resolve->done,
                     resolve->arg);
    free(resolve);
}

static void resolve_on_found(void *arg, int error, struct slice key, const struct seen *seen)
{
    struct resolve_op *resolve = arg;
    if (error < 0 || key.size == 0) {
        resolve_end(resolve, error < 0 ? error : -ESTALE);
        return;
    }
    struct inode *inode = inode_for(resolve->fs, 0, key, seen);
    bool other = resolve->node != 0 && inode->lookups > 0 && inode->id != resolve->node;
    if (!other)
        answer_entry(inode, resolve->done, resolve->arg);
    resolve_end(resolve, other ? -ESTALE : 0);
    inode_release(inode);
}

static void resolve_on_record(void *arg, const struct toystore_result *result)
{
    struct resolve_op *resolve = arg;
    bool recorded = result->status == TOYSTORE_OK && result->version_count > 0;
    bool answered = recorded || result->status == TOYSTORE_NOT_FOUND;
    if (recorded && op_none(&resolve->file))
        resolve->file = result->versions[0].attributes.file;
    bool same_file = recorded && op_equal(&resolve->file, &result->versions[0].attributes.file);
    struct slice last_key = same_file ? slice_from(result->versions[0].value) : slice_of(NULL, 0);
    if (!answered)
        resolve_end(resolve, error_of(result));
    else if (op_none(&resolve->file))
        resolve_end(resolve, result->sloppy ? -EIO : -ESTALE);
    else
        find_by_id(resolve->fs, &resolve->file, last_key, FIND_BRIEF, resolve_on_found, resolve);
}

/* Finds the file of `node` through its handle record. `file` is its FILEID, or NULL if unknown. */
static void resolve_node(struct fs *fs, uint64_t node, const struct toystore_op *file,
                         fs_done_fn *done, void *arg)
{
    struct resolve_op *resolve = base_alloc(sizeof *resolve);
    *resolve = (struct resolve_op){.fs = fs, .node = file ? 0 : node, .done = done, .arg = arg};
    if (file)
        resolve->file = *file;
    struct file_key key;
    handle_key(&key, node);
    fs_get(fs, file_key_slice(&key), 0, resolve_on_record, resolve);
}

/* ---- lookups of "." and ".." ---- */

struct node_lookup {
    struct fs *fs;
    uint64_t node;
    bool wants_parent;
    struct slice prefix; /* owned: the key prefix of the parent's entries */
    fs_done_fn *done;
    void *arg;
};

static void node_lookup_end(struct node_lookup *lookup, struct inode *inode, int error)
{
    if (inode)
        answer_entry(inode, lookup->done, lookup->arg);
    else
        answer_error(error == -ENOENT ? -ESTALE : error, lookup->done, lookup->arg);
    slice_free(lookup->prefix);
    free(lookup);
}

static void node_lookup_on_parent(void *arg, int error, const struct seen *seen)
{
    struct node_lookup *lookup = arg;
    if (error == 0 && seen->kind != TOYSTORE_DIRECTORY)
        error = -ESTALE;
    struct inode *inode = error == 0 ? inode_for(lookup->fs, 0, lookup->prefix, seen) : NULL;
    node_lookup_end(lookup, inode, error);
    if (inode)
        inode_release(inode);
}

void export_find_directory(struct fs *fs, struct slice prefix, fs_done_fn *done, void *arg)
{
    struct toystore_op file;
    if (dirs_file(prefix, &file)) {
        resolve_node(fs, lasting_node(&file), &file, done, arg);
        return;
    }
    struct node_lookup *lookup = base_alloc(sizeof *lookup);
    *lookup = (struct node_lookup){.fs = fs, .done = done, .arg = arg};
    slice_replace(&lookup->prefix, prefix); /* it is also the directory's key */
    dentry_stat(fs, lookup->prefix, 0, node_lookup_on_parent, lookup);
}

/* Continues a lookup of "." or ".." after the inode was revalidated: replies with the inode, or
 * goes on to find its parent. */
static void node_lookup_on_getattr(void *arg, const struct fs_answer *answer)
{
    struct node_lookup *lookup = arg;
    struct fs *fs = lookup->fs;
    struct inode *inode = answer->error == 0 ? inode_get(fs, lookup->node) : NULL;
    if (inode == NULL || !lookup->wants_parent || inode == fs->root) {
        node_lookup_end(lookup, inode, answer->error);
        return;
    }
    struct slice prefix = key_parent_of(inode_key(inode));
    struct inode *parent = inode->control ? inode_at(fs, prefix) : directory_at(fs, prefix);
    if (parent || inode->control || inode->gone) {
        node_lookup_end(lookup, parent, -ESTALE);
        return;
    }
    export_find_directory(fs, prefix, lookup->done, lookup->arg);
    free(lookup);
}

static void node_lookup_start(struct fs *fs, uint64_t node, bool wants_parent, fs_done_fn *done,
                              void *arg)
{
    struct node_lookup *lookup = base_alloc(sizeof *lookup);
    *lookup = (struct node_lookup){
        .fs = fs, .node = node, .wants_parent = wants_parent, .done = done, .arg = arg};
    fs_getattr(fs, node, 0, node_lookup_on_getattr, lookup);
}

void fs_lookup_node(struct fs *fs, uint64_t node, fs_done_fn *done, void *arg)
{
    if (inode_get(fs, node) == NULL && node_lasts(node))
        resolve_node(fs, node, NULL, done, arg);
    else
        node_lookup_start(fs, node, false, done, arg);
}

void fs_lookup_parent(struct fs *fs, uint64_t node, fs_done_fn *done, void *arg)
{
    node_lookup_start(fs, node, true, done, arg);
}
