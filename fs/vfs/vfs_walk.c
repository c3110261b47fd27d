/* Path resolution: one lookup for each component, with the checks that the kernel makes for a
 * mount.
 *
 * While it runs, call->dir is the directory reached so far, call->name the component being looked
 * up and walk.rest the remainder. A symbolic link puts its target in front of the remainder. Every
 * directory reached is a descendant of path.at, so ".." is the node's parent. */
#include "fs/core/quotas/quotas.h"
#include "vfs/vfs_priv.h"

#include <stdio.h>

enum {
    BLIND_AFTER_MS = 1500,
    SYMLINKS_MAX = 40,   /* most symbolic links followed in one path, as in Linux */
    QUOTA_WAITS_MAX = 20 /* most waits: for the list of quotas, then each quota above a directory */
};

static void walk_next(void *arg);
static void walk_lookup(struct vfs_call *call);

/* Returns `text` advanced past leading slashes and "." components. */
static char *skip_nothing(char *text)
{
    while (text[0] == '/' || (text[0] == '.' && (text[1] == '/' || text[1] == '\0')))
        text++;
    return text;
}

static bool at_last(const struct vfs_call *call)
{
    return call->walk.rest[0] == '\0';
}

bool vfs_walk_at_last(const struct vfs_call *call)
{
    return at_last(call);
}

static void walk_fail(struct vfs_call *call, int error, const char *what)
{
    enum { CONTEXT_SIZE = 140 };
    if (what) {
        char *context = arena_alloc(&call->arena, CONTEXT_SIZE);
        snprintf(context, CONTEXT_SIZE, "its directory \"%.80s\" %s", call->name, what);
        call->context = context;
    }
    call->walk.done(call, error);
}

/* Ends the walk with `node` as its result, taking over the reference. Reports -ENOENT if `node` is
 * NULL under VFS_WALK_EXISTS. */
static void walk_end(struct vfs_call *call, struct vfs_node *node)
{
    vfs_node_set(&call->node, node);
    call->walk.done(call, node == NULL && (call->path.flags & VFS_WALK_EXISTS) ? -ENOENT : 0);
}

/* ---- before an entry is created ---- */

struct preparation {
    struct vfs_call *call;
    unsigned quota_waits;
    vfs_step_fn *next;
};

static void prepare_quotas(void *arg, int error)
{
    struct preparation *preparation = arg;
    struct vfs_call *call = preparation->call;
    (void)error;
    if (preparation->quota_waits++ >= QUOTA_WAITS_MAX ||
        !quotas_wait(call->vfs->fs, vfs_node_prefix(call->dir), prepare_quotas, preparation))
        preparation->next(call);
}

static void prepare_on_root(void *arg, int error, const struct seen *seen)
{
    struct preparation *preparation = arg;
    struct vfs_call *call = preparation->call;
    /* The root has no record until its attributes are changed. As on a mount, it is taken as last
     * seen if its replicas do not answer; otherwise they would block every top-level write. */
    if (error == 0)
        inode_cache_reply(call->vfs->fs->root, seen);
    call->vfs->root_has_no_record = error == -ENOENT;
    prepare_quotas(preparation, 0);
}

void vfs_prepare_directory(struct vfs_call *call, vfs_step_fn *next)
{
    enum { ROOT_TIMEOUT_MS = 1000 };
    struct preparation *preparation = arena_alloc(&call->arena, sizeof *preparation);
    *preparation = (struct preparation){.call = call, .next = next};
    vfs_directory_changes(call->dir);
    if (call->dir->id == FS_ROOT) /* the one directory that no lookup refreshes */
        inode_revalidate_attr(call->vfs->fs->root, ROOT_TIMEOUT_MS, prepare_on_root, preparation);
    else
        prepare_quotas(preparation, 0);
}

/* ---- missing directories ---- */

static void walk_on_mkdir(void *arg, const struct fs_answer *answer)
{
    struct vfs_call *call = arg;
    if (answer->error == -EEXIST && ++call->walk.mkdir_races < CONFLICTS_MAX) {
        walk_lookup(call);
    } else if (answer->error == -ENOENT) { /* another client has removed the parent */
        call->walk.done(call, vfs_again_or(call, answer->error));
    } else if (answer->error < 0) {
        walk_fail(call, answer->error, "could not be made");
    } else {
        vfs_node_set(&call->dir, vfs_node_new(call->dir, answer->node));
        walk_next(call);
    }
}

static void walk_mkdir(struct vfs_call *call)
{
    fs_mkdir(call->vfs->fs, call->dir->id, call->name, 0777, vfs_caller, walk_on_mkdir, call);
}

/* ---- symbolic links ---- */

static void walk_on_readlink(void *arg, const struct fs_answer *answer)
{
    struct vfs_call *call = arg;
    int error = answer->error;
    if (error == 0 && answer->text[0] == '/')
        error = -EXDEV;
    else if (error == 0 && answer->text[0] == '\0')
        error = -ENOENT;
    if (error < 0) {
        call->walk.done(call, error);
        return;
    }
    size_t size = strlen(answer->text) + strlen(call->walk.rest) + 2;
    char *rest = arena_alloc(&call->arena, size);
    snprintf(rest, size, "%s/%s", answer->text, call->walk.rest);
    /* mkdir -p does not create the target of a dangling link either. */
    call->walk.unmade_size = min_size(call->walk.unmade_size, strlen(call->walk.rest));
    call->walk.rest = rest;
    walk_next(call);
}

static void walk_follow(struct vfs_call *call, struct vfs_node *link)
{
    vfs_node_set(&call->node, link);
    if (++call->walk.links_followed > SYMLINKS_MAX)
        call->walk.done(call, -ELOOP);
    else
        fs_readlink(call->vfs->fs, link->id, walk_on_readlink, call);
}

/* ---- one component ---- */

static void walk_found(struct vfs_call *call, struct vfs_node *node)
{
    unsigned follow = at_last(call) ? VFS_FOLLOW_LAST : VFS_FOLLOW_PARENTS;
    if (vfs_kind(node) == S_IFLNK && (call->path.flags & follow)) {
        walk_follow(call, node);
    } else if (at_last(call)) {
        walk_end(call, node);
    } else {
        vfs_node_set(&call->dir, node);
        vfs_trampoline(call, walk_next, call);
    }
}

static void walk_on_lookup(void *arg, const struct fs_answer *answer)
{
    struct vfs_call *call = arg;
    int error = answer->error;
    unsigned flags = call->path.flags;
    bool blind = (flags & VFS_WALK_BLIND) && vfs_cause(call, error) == TOYSTORE_UNAVAILABLE;
    bool makes = (flags & VFS_MAKE_PARENTS) && strlen(call->walk.rest) < call->walk.unmade_size;
    bool corrupt = (flags & VFS_WALK_CORRUPT) && vfs_cause(call, error) == TOYSTORE_IO;
    if (at_last(call) && (blind || corrupt))
        call->lookup = blind ? NAME_UNANSWERED : NAME_CORRUPT;
    if (error == 0)
        walk_found(call, vfs_node_new(call->dir, answer->node));
    else if (at_last(call) ? error == -ENOENT || blind || corrupt
                           : error == -ENOENT && (flags & VFS_WALK_PARTIAL))
        walk_end(call, NULL);
    else if (error == -ENOENT && makes)
        vfs_prepare_directory(call, walk_mkdir);
    else
        walk_fail(call, error, at_last(call) || error == -ENOENT ? NULL : "could not be read");
}

static void walk_on_glance(void *arg, int error, const struct seen *seen)
{
    struct vfs_call *call = arg;
    if (error < 0) {
        answer_error(error, walk_on_lookup, call);
        return;
    }
    struct inode *inode = inode_for(call->vfs->fs, call->dir->id, call->key, seen);
    answer_entry(inode, walk_on_lookup, call);
    inode_release(inode);
}

/* Looks up the last component with the short deadline BLIND_AFTER_MS. That leaves time for the
 * write, which can proceed without the answer. */
static void walk_glance(struct vfs_call *call)
{
    int error = vfs_find_key(call);
    if (error < 0)
        call->walk.done(call, error);
    else
        dentry_stat(call->vfs->fs, call->key, BLIND_AFTER_MS, walk_on_glance, call);
}

int vfs_find_key(struct vfs_call *call)
{
    struct slice key;
    int error = name_join(vfs_node_prefix(call->dir), slice_str(call->name), &key);
    if (error < 0)
        return error;
    call->key = slice_of(vfs_text(call, key), key.size);
    slice_free(key);
    return 0;
}

static void walk_lookup(struct vfs_call *call)
{
    int error = name_check(slice_str(call->name));
    if (error == 0 && call->dir->id == FS_ROOT && strcmp(call->name, NAMES_RESERVED) == 0) {
        call->context = "the name " NAMES_RESERVED " is reserved for internal keys";
        error = -EPERM;
    }
    if (error < 0)
        call->walk.done(call, error);
    else if (at_last(call) && (call->path.flags & VFS_WALK_PARENT))
        walk_end(call, NULL);
    else if (at_last(call) && (call->path.flags & VFS_WALK_BLIND))
        walk_glance(call);
    else
        fs_lookup(call->vfs->fs, call->dir->id, call->name, vfs_caller, walk_on_lookup, call);
}

void vfs_walk_resume(struct vfs_call *call)
{
    walk_lookup(call);
}

static void walk_next(void *arg)
{
    struct vfs_call *call = arg;
    for (;;) {
        call->walk.rest = skip_nothing(call->walk.rest);
        if (at_last(call)) {
            struct vfs_node *reached = call->dir;
            call->dir = NULL;
            call->name = NULL;
            walk_end(call, reached);
            return;
        }
        if (vfs_kind(call->dir) != S_IFDIR) {
            walk_fail(call, -ENOTDIR, call->name ? "is no directory" : NULL);
            return;
        }
        size_t size = strcspn(call->walk.rest, "/");
        call->name = vfs_text(call, slice_of(call->walk.rest, size));
        call->walk.rest = skip_nothing(call->walk.rest + size);
        if (strcmp(call->name, "..") != 0)
            break;
        if (call->dir == call->path.at) {
            call->walk.done(call, -EXDEV);
            return;
        }
        vfs_node_set(&call->dir, vfs_node_ref(call->dir->parent));
    }
    walk_lookup(call);
}

void vfs_walk_reporting(struct vfs_call *call, unsigned flags, vfs_report_fn *done)
{
    const unsigned public = VFS_FOLLOW | VFS_MAKE_PARENTS;
    call->path.flags = (call->path.flags & public) | flags;
    call->walk.done = done;
    call->lookup = NAME_READ;
    call->walk.links_followed = 0;
    call->walk.unmade_size = SIZE_MAX;
    call->name = NULL;
    call->walk.rest = vfs_text(call, slice_str(call->path.text));
    vfs_node_set(&call->node, NULL);
    vfs_node_set(&call->dir, vfs_node_ref(call->path.at));
    walk_next(call);
}

static void walk_on_outcome(struct vfs_call *call, int outcome)
{
    if (outcome == 0)
        call->walk.next(call);
    else
        vfs_finish(call, outcome);
}

void vfs_walk(struct vfs_call *call, unsigned flags, vfs_step_fn *next)
{
    call->walk.next = next;
    vfs_walk_reporting(call, flags, walk_on_outcome);
}
