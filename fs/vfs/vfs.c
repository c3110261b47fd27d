/* Creates and frees a vfs, its nodes and its calls, and builds error messages. */
#include "fs/core/chunks/segments.h"
#include "rules/content_version.h"
#include "rules/key.h"
#include "vfs/vfs_priv.h"
#include "vfs/vfs_trace.h"

#include <stdio.h>
#include <stdlib.h>

/* Without a quorum, directory times cannot be stored; do not make the user wait for them. */
enum { DEGRADED_DRAIN_MS = 200 };

const struct fs_caller vfs_caller = {.creator = FS_CREATOR_ROOT, .umask = 022};

struct vfs *vfs_new(const struct vfs_config *config)
{
    struct vfs *vfs = base_alloc(sizeof *vfs);
    vfs->config = *config;
    vfs->timeout_ms = config->timeout_ms;
    vfs->root = (struct vfs_node){.vfs = vfs, .id = FS_ROOT, .refs = 1};
    list_init(&vfs->nodes);
    list_init(&vfs->links);
    vfs->fs = fs_new(&(struct fs_config){
        .face = vfs_store_face(vfs),
        .is_snapshot = config->snapshot,
        .fixes_versions = true,
        .quotas = config->quotas == VFS_QUOTAS_ENFORCE ? FS_QUOTAS_ENFORCE : FS_QUOTAS_REPORT});
    return vfs;
}

void vfs_trace(struct vfs *vfs, void (*log)(void *arg, int level, const char *line), void *arg)
{
    vfs->fs->config.log = log;
    vfs->fs->config.arg = arg;
    vfs->fs->config.trace = true;
}

void vfs_trace_state(struct vfs *vfs, const char *object, const char *operation, const char *from,
                     const char *to)
{
    fs_trace(vfs->fs, slice_str(object), operation, from, to);
}

void vfs_abandon(struct vfs *vfs)
{
    struct list *link;
    while ((link = list_pop_front(&vfs->nodes)) != NULL)
        free(container_of(link, struct vfs_node, link));
    if (fs_idle(vfs->fs)) /* otherwise requests that were cut off still point into it */
        fs_free(vfs->fs);
    free(vfs);
}

static void free_now(void *arg)
{
    struct vfs *vfs = arg;
    void (*freed)(void *arg) = vfs->freed;
    void *freed_arg = vfs->freed_arg;
    /* Since the drain, a timer may have started a request, or the upload of a chunk may have ended
     * whose file was closed without a commit. No sweep would delete that chunk of an RPC client. */
    if (!fs_idle(vfs->fs) || !list_empty(&vfs->fs->chunks->unnamed)) {
        vfs_free(vfs, freed, freed_arg);
        return;
    }
    vfs_abandon(vfs);
    if (freed)
        freed(freed_arg);
}

static void free_on_drained(void *arg)
{
    struct vfs *vfs = arg;
    vfs->config.face.after(vfs->config.face.arg, 0, free_now, vfs);
}

void vfs_free(struct vfs *vfs, void (*done)(void *arg), void *arg)
{
    vfs->freed = done;
    vfs->freed_arg = arg;
    if (vfs->timeout_ms != 0 &&
        vfs->marks.sloppy_reads + vfs->marks.sloppy_puts + vfs->marks.failures > 0)
        vfs->timeout_ms = DEGRADED_DRAIN_MS;
    fs_drain(vfs->fs, free_on_drained, vfs);
}

/* ---- nodes ---- */

struct vfs_node *vfs_node_new(struct vfs_node *parent, uint64_t id)
{
    struct vfs_node *node = base_alloc(sizeof *node);
    *node =
        (struct vfs_node){.vfs = parent->vfs, .parent = vfs_node_ref(parent), .id = id, .refs = 1};
    list_push_back(&node->vfs->nodes, &node->link);
    return node;
}

struct vfs_node *vfs_node_ref(struct vfs_node *node)
{
    if (node)
        node->refs++;
    return node;
}

void vfs_node_unref(struct vfs_node *node)
{
    while (node && --node->refs == 0) {
        struct vfs_node *parent = node->parent;
        assert(parent != NULL); /* the vfs holds a reference to the root */
        fs_forget(node->vfs->fs, node->id, 1);
        list_remove(&node->link);
        free(node);
        node = parent;
    }
}

void vfs_node_set(struct vfs_node **slot, struct vfs_node *node)
{
    struct vfs_node *old = *slot;
    *slot = node;
    vfs_node_unref(old);
}

struct inode *vfs_inode(const struct vfs_node *node)
{
    struct inode *inode = inode_get(node->vfs->fs, node->id);
    assert(inode != NULL);
    return inode;
}

struct slice vfs_node_prefix(const struct vfs_node *directory)
{
    return inode_prefix(vfs_inode(directory));
}

char *vfs_node_path(const struct vfs_node *directory)
{
    size_t size = 0;
    for (const struct vfs_node *at = directory; at->parent != NULL; at = at->parent)
        size += key_name(inode_key(vfs_inode(at))).size + (at != directory);
    char *path = base_alloc(size + 1);
    for (const struct vfs_node *at = directory; at->parent != NULL; at = at->parent) {
        struct slice name = key_name(inode_key(vfs_inode(at)));
        size -= name.size;
        memcpy(path + size, name.data, name.size);
        if (size > 0)
            path[--size] = '/';
    }
    return path;
}

bool vfs_node_is_within(const struct vfs_node *node, const struct vfs_node *top)
{
    while (node != NULL && node->id != top->id)
        node = node->parent;
    return node != NULL;
}

mode_t vfs_kind(const struct vfs_node *node)
{
    const struct seen *seen = &vfs_inode(node)->seen;
    mode_t kind = seen->attributes.mode & S_IFMT;
    return seen->kind == TOYSTORE_DIRECTORY ? S_IFDIR : kind ? kind : S_IFREG;
}

struct toystore_op vfs_version(const struct vfs_node *node)
{
    const struct inode *inode = vfs_inode(node);
    if (inode->content && inode->content->loaded)
        return *content_op(inode->content);
    return op_none(&inode->seen.record_op) ? inode->seen.op : inode->seen.record_op;
}

struct vfs_identity vfs_node_identity(const struct vfs_node *node)
{
    const struct seen *seen = &vfs_inode(node)->seen;
    struct vfs_identity identity = {.version = vfs_version(node),
                                    .content_version = content_version_of(&seen->attributes),
                                    .has_record = seen->kind == TOYSTORE_REFERENCE};
    if (node->id != FS_ROOT) /* the root has no FILEID */
        identity.file = seen->file;
    return identity;
}

void vfs_describe(struct vfs_call *call, struct vfs_node *node)
{
    vfs_node_set(&call->result.node, vfs_node_ref(node));
    inode_stat(vfs_inode(node), &call->result.attr);
    call->result.version = vfs_version(node);
    call->result.siblings = vfs_inode(node)->seen.conflict;
}

/* Keeps a reference to a changed directory, among the last VFS_CHANGED_MAX. The file layer stores a
 * directory's times twice a second, or when its inode is forgotten. Keeping the directory
 * referenced saves a put for each change. */
void vfs_directory_changes(struct vfs_node *dir)
{
    struct vfs *vfs = dir->vfs;
    for (size_t i = 0; i < VFS_CHANGED_MAX; i++)
        if (vfs->changed[i] && vfs->changed[i]->id == dir->id)
            return;
    struct vfs_node **slot = &vfs->changed[vfs->changed_next++ % VFS_CHANGED_MAX];
    vfs_node_set(slot, vfs_node_ref(dir));
}

/* ---- errors ---- */

enum toystore_status vfs_cause(const struct vfs_call *call, int error)
{
    const struct vfs *vfs = call->vfs;
    bool failed = vfs->marks.failures != call->marks.failures;
    return failed && error_of(&(struct toystore_result){.status = vfs->failure}) == error
               ? vfs->failure
               : TOYSTORE_OK;
}

static const char *error_text(int error)
{
    switch (error) {
    case -EXDEV:
        return "a symbolic link or \"..\" leads out of the top directory";
    case -ECANCELED:
        return "the file is not the expected version";
    case -EAGAIN:
        return "another client removed or replaced the file or its directory during the write; "
               "nothing was stored, try again";
    case -ESTALE:
        return "another client replaced or removed the file meanwhile; try again";
    case -EDQUOT:
        return "Disk quota exceeded; see toystore quota";
    case -EIO:
        return "part of the data is corrupt or its replicas did not answer; see toystore status, "
               "and run toystore check";
    default:
        return strerror(-error);
    }
}

static void explain(struct vfs_call *call)
{
    struct vfs_result *result = &call->result;
    char *why = arena_alloc(&call->arena, VFS_WHY_SIZE);
    result->status = vfs_cause(call, result->error);
    const char *cause =
        result->status == TOYSTORE_OK ? error_text(result->error) : call->vfs->failure_text;
    snprintf(why, VFS_WHY_SIZE, "%s%s%s", call->context ? call->context : "",
             call->context ? ": " : "", cause);
    result->why = why;
}

/* ---- calls ---- */

char *vfs_text(struct vfs_call *call, struct slice text)
{
    return arena_string(&call->arena, text);
}

const char *vfs_names_pop(struct slice *names)
{
    const char *name = (const char *)names->data;
    size_t size = strlen(name) + 1;
    *names = slice_of(names->data + size, names->size - size);
    return name;
}

void vfs_trampoline(struct vfs_call *call, void (*step)(void *arg), void *arg)
{
    enum { ROUNDS_ON_STACK = 32 };
    const struct store_face *face = &call->vfs->config.face;
    if (++call->rounds % ROUNDS_ON_STACK == 0)
        face->after(face->arg, 0, step, arg);
    else
        step(arg);
}

void vfs_call_init(struct vfs_call *call, const struct vfs_call_kind *kind, struct vfs *vfs,
                   struct vfs_path path, vfs_done_fn *done, void *arg)
{
    *call =
        (struct vfs_call){.vfs = vfs, .kind = kind, .done = done, .arg = arg, .marks = vfs->marks};
    call->path = (struct vfs_path){.at = vfs_node_ref(path.at ? path.at : &vfs->root),
                                   .text = vfs_text(call, slice_str(path.text ? path.text : "")),
                                   .flags = path.flags};
}

struct vfs_call *vfs_call_new(struct vfs *vfs, struct vfs_path path, vfs_done_fn *done, void *arg)
{
    struct vfs_call *call = base_alloc(sizeof *call);
    vfs_call_init(call, NULL, vfs, path, done, arg);
    return call;
}

void vfs_call_start(struct vfs_call *call, vfs_step_fn *first)
{
    struct vfs *vfs = call->vfs;
    vfs->starting++;
    first(call);
    vfs->starting--;
}

static void refuse_write(struct vfs_call *call)
{
    vfs_finish(call, -EROFS);
}

void vfs_call_start_restartable(struct vfs_call *call, vfs_step_fn *first, bool writes)
{
    call->restart = first;
    call->writes = writes;
    vfs_call_start(call, writes && call->vfs->config.snapshot ? refuse_write : first);
}

static void walk_to_path(struct vfs_call *call)
{
    vfs_walk(call, VFS_WALK_EXISTS, call->at_path);
}

void vfs_call_start_at_path(struct vfs_call *call, vfs_step_fn *found, bool writes)
{
    call->at_path = found;
    vfs_call_start_restartable(call, walk_to_path, writes);
}

static void root_on_untouched(void *arg, int error)
{
    (void)arg;
    (void)error;
}

/* Passes a call's result to its callback, then releases the call's nodes and frees the call. The
 * callback may call vfs_free(), which frees nothing before the next turn of the loop. */
static void deliver(void *arg)
{
    struct vfs_call *call = arg;
    if (call->vfs->root_has_no_record) /* an update of its times would only read that again */
        dir_times_discard(call->vfs->fs, slice_of(NULL, 0), root_on_untouched, NULL);
    vfs_node_unref(call->path.at);
    vfs_node_unref(call->dir);
    vfs_node_unref(call->node);
    if (call->kind && call->kind->release)
        call->kind->release(call);
    call->done(call->arg, &call->result);
    for (size_t i = 0; call->result.entries && i < call->result.count; i++)
        vfs_node_unref(call->result.entries[i].node);
    vfs_node_unref(call->result.node);
    arena_free(&call->arena);
    free(call);
}

int vfs_again_or(const struct vfs_call *call, int error)
{
    return call->restart && call->tries + 1 < VFS_TRIES_MAX ? VFS_AGAIN : error;
}

bool vfs_is_stale(const struct vfs_call *call, int error)
{
    return error == -ESTALE && vfs_cause(call, error) == TOYSTORE_OK;
}

bool vfs_take_try(struct vfs_call *call)
{
    if (++call->tries >= VFS_TRIES_MAX)
        return false;
    call->context = NULL;
    return true;
}

void vfs_finish(struct vfs_call *call, int outcome)
{
    const struct store_face *face = &call->vfs->config.face;
    if ((outcome == VFS_AGAIN || vfs_is_stale(call, outcome)) && call->restart &&
        vfs_take_try(call)) {
        call->restart(call);
        return;
    }
    assert(outcome <= 0); /* VFS_AGAIN comes from vfs_again_or() */
    int error = call->kind && call->kind->finish ? call->kind->finish(call, outcome) : outcome;
    call->result.error = error;
    call->result.sloppy = call->writes ? call->vfs->marks.sloppy_puts != call->marks.sloppy_puts
                                       : call->vfs->marks.sloppy_reads != call->marks.sloppy_reads;
    if (error < 0 && call->result.why == NULL)
        explain(call);
    if (call->vfs->starting > 0)
        face->after(face->arg, 0, deliver, call);
    else
        deliver(call);
}

void vfs_finish_like(void *arg, const struct vfs_result *result)
{
    struct vfs_call *call = arg;
    call->result.status = result->status;
    if (result->error < 0)
        call->result.why = vfs_text(call, slice_str(result->why));
    vfs_finish(call, result->error);
}
