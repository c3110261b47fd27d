/* by_handle: from a handle of the kernel's to its file (-o export). An NFS server gives handles to
 * its clients, who come back with them when the kernel has long forgotten the file, or was started
 * anew. A handle is a node and its generation, which follow from the FILEID (store/keys.h), and
 * .toystore/handles/NODE says whose they are, and where that stood when it was last looked up.
 *
 * The record is put before the kernel is told of the node, so none is given away that leads
 * nowhere.
 *
 * Enters from mount/request.c and mount/ops.c; leaves to store/submit.c and
 * entries/seek.c. */
#include "entries/seek.h"
#include "requests/own.h"
#include "requests/requests.h"

#include "base/hash.h"

#include <stdlib.h>

enum { NOTE_TRIES = 10 };

uint32_t fs_generation(struct fs *fs, uint64_t node)
{
    const struct inode *inode = inode_get(fs, node);
    return inode ? inode->generation : 0;
}

/* ---- what is noted ---- */

struct noting {
    struct inode *inode; /* held */
    unsigned tries;
    void (*done)(void *arg);
    void *arg;
};

/* Found from any name that it had. */
static bool finds_itself(const struct inode *inode)
{
    return inode->seen.kind == TOYSTORE_REFERENCE || inode->seen.kind == TOYSTORE_DIRECTORY;
}

static bool is_noted(const struct inode *inode)
{
    return inode->noted != 0 &&
           (finds_itself(inode) || inode->noted == (hash64(inode_key(inode)) | 1));
}

static void note_end(struct noting *noting)
{
    noting->done(noting->arg);
    inode_release(noting->inode);
    free(noting);
}

static void note_ask(struct noting *noting);

static void note_put_done(void *arg, const struct toystore_result *result)
{
    struct noting *noting = arg;
    if (result->status == TOYSTORE_CONFLICT && ++noting->tries < NOTE_TRIES) {
        note_ask(noting);
        return;
    }
    if (result->status != TOYSTORE_OK)
        noting->inode->noted = 0; /* the next lookup tries again */
    note_end(noting);
}

static void note_put(struct noting *noting, const struct toystore_op *over)
{
    struct inode *inode = noting->inode;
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
    fs_submit(inode->fs, &request, note_put_done, noting);
}

static void note_read(void *arg, const struct toystore_result *result)
{
    struct noting *noting = arg;
    struct inode *inode = noting->inode;
    const struct toystore_version *shown =
        result->status == TOYSTORE_OK && result->version_count > 0 ? &result->versions[0] : NULL;
    bool its = shown && op_equal(&shown->attributes.file, &inode->seen.file);
    if (its)
        inode->noted = hash64(slice_from(shown->value)) | 1;
    if (inode->gone || is_noted(inode) || (shown && !its) ||
        (shown == NULL && result->status != TOYSTORE_NOT_FOUND))
        note_end(noting);
    else
        note_put(noting, shown ? &shown->op : NULL);
}

static void note_ask(struct noting *noting)
{
    struct file_key key;
    handle_key(&key, noting->inode->id);
    struct toystore_request request = {.type = TOYSTORE_GET, .key = bytes_of(file_key_slice(&key))};
    fs_submit(noting->inode->fs, &request, note_read, noting);
}

void fs_note_node(struct fs *fs, uint64_t node, void (*done)(void *arg), void *arg)
{
    struct inode *inode = inode_get(fs, node);
    if (inode == NULL || !node_lasts(node) || inode->gone || is_noted(inode)) {
        done(arg);
        return;
    }
    struct noting *noting = base_alloc(sizeof *noting);
    *noting = (struct noting){.inode = inode, .done = done, .arg = arg};
    inode_hold(inode);
    if (inode->noted == 0 && own_made(fs, &inode->seen.file))
        note_put(noting, NULL); /* nobody has noted it before */
    else
        note_ask(noting);
}

static void nobody_waits(void *arg)
{
    (void)arg;
}

void handle_follows(struct inode *inode)
{
    if (inode->noted != 0)
        fs_note_node(inode->fs, inode->id, nobody_waits, NULL);
}

static void forgotten(void *arg, const struct toystore_result *result)
{
    (void)arg;
    (void)result;
}

void handle_forget(struct inode *inode)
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
    fs_submit(inode->fs, &request, forgotten, NULL);
}

/* ---- what is found ---- */

struct finding {
    struct fs *fs;
    uint64_t node;           /* that it must have; 0: any */
    struct toystore_op file; /* none: not known yet */
    fs_done_fn *done;
    void *arg;
};

static void find_end(struct finding *finding, int error)
{
    if (error < 0)
        answer_error(error == -ENOENT || error == -EBUSY ? -ESTALE : error, finding->done,
                     finding->arg);
    free(finding);
}

static void found(void *arg, int error, struct slice key, const struct seen *seen)
{
    struct finding *finding = arg;
    if (error < 0 || key.size == 0) {
        find_end(finding, error < 0 ? error : -ESTALE);
        return;
    }
    struct inode *inode = inode_for(finding->fs, 0, key, seen);
    bool other = finding->node != 0 && inode->lookups > 0 && inode->id != finding->node;
    if (!other)
        answer_entry(inode, finding->done, finding->arg);
    find_end(finding, other ? -ESTALE : 0);
    inode_release(inode);
}

static void find_noted(void *arg, const struct toystore_result *result)
{
    struct finding *finding = arg;
    bool noted = result->status == TOYSTORE_OK && result->version_count > 0;
    bool asked = noted || result->status == TOYSTORE_NOT_FOUND;
    if (noted && op_none(&finding->file))
        finding->file = result->versions[0].attributes.file;
    if (!asked)
        find_end(finding, error_of(result));
    else if (op_none(&finding->file))
        find_end(finding, -ESTALE);
    else if (noted && op_equal(&finding->file, &result->versions[0].attributes.file))
        seek(finding->fs, &finding->file, slice_from(result->versions[0].value), SEEK_BRIEF, found,
             finding);
    else
        seek(finding->fs, &finding->file, slice_of(NULL, 0), SEEK_BRIEF, found, finding);
}

/* `file`: whose node it is, if that is known. */
static void find(struct fs *fs, uint64_t node, const struct toystore_op *file, fs_done_fn *done,
                 void *arg)
{
    struct finding *finding = base_alloc(sizeof *finding);
    *finding = (struct finding){.fs = fs, .node = file ? 0 : node, .done = done, .arg = arg};
    if (file)
        finding->file = *file;
    struct file_key key;
    handle_key(&key, node);
    struct toystore_request request = {.type = TOYSTORE_GET, .key = bytes_of(file_key_slice(&key))};
    fs_submit(fs, &request, find_noted, finding);
}

/* ---- what the kernel asks ---- */

struct going {
    struct fs *fs;
    uint64_t node;
    bool up;
    struct slice prefix; /* owned: below which its parent's entries stand */
    fs_done_fn *done;
    void *arg;
};

static void go_end(struct going *going, struct inode *inode, int error)
{
    if (inode)
        answer_entry(inode, going->done, going->arg);
    else
        answer_error(error == -ENOENT ? -ESTALE : error, going->done, going->arg);
    slice_free(going->prefix);
    free(going);
}

static void parent_seen(void *arg, int error, const struct seen *seen)
{
    struct going *going = arg;
    if (error == 0 && seen->kind != TOYSTORE_DIRECTORY)
        error = -ESTALE;
    struct inode *inode = error == 0 ? inode_for(going->fs, 0, going->prefix, seen) : NULL;
    go_end(going, inode, error);
    if (inode)
        inode_release(inode);
}

/* What this mount knows of the node is true now. */
static void node_seen(void *arg, const struct fs_answer *answer)
{
    struct going *going = arg;
    struct fs *fs = going->fs;
    struct inode *inode = answer->error == 0 ? inode_get(fs, going->node) : NULL;
    if (inode == NULL || !going->up || inode == fs->root) {
        go_end(going, inode, answer->error);
        return;
    }
    struct slice prefix = key_parent_of(inode_key(inode));
    struct inode *parent = inode->control ? NULL : directory_at(fs, prefix);
    struct toystore_op file;
    if (parent || inode->control || inode->gone) {
        go_end(going, parent, -ESTALE);
    } else if (dirs_file(prefix, &file)) {
        find(fs, lasting_node(&file), &file, going->done, going->arg);
        free(going);
    } else { /* its entries stand below its own key */
        going->prefix = slice_of(base_string(prefix), prefix.size);
        glance(fs, going->prefix, 0, parent_seen, going);
    }
}

static void go(struct fs *fs, uint64_t node, bool up, fs_done_fn *done, void *arg)
{
    struct going *going = base_alloc(sizeof *going);
    *going = (struct going){.fs = fs, .node = node, .up = up, .done = done, .arg = arg};
    fs_getattr(fs, node, 0, node_seen, going);
}

void fs_lookup_node(struct fs *fs, uint64_t node, fs_done_fn *done, void *arg)
{
    if (inode_get(fs, node) == NULL && node_lasts(node))
        find(fs, node, NULL, done, arg);
    else
        go(fs, node, false, done, arg);
}

void fs_lookup_parent(struct fs *fs, uint64_t node, fs_done_fn *done, void *arg)
{
    go(fs, node, true, done, arg);
}
