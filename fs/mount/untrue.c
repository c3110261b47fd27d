/* untrue: see mount/untrue.h.
 *
 * A name is shown as it was before the change, then the change itself is answered with "done". The
 * kernel keeps no name longer than for one call, so that what is said here is not believed by
 * others.
 *
 * Enters from mount/session.c (FUSE); leaves to mount/ops.c with the truth, and to news/tell.c. */
#include "mount/untrue.h"
#include "mount/notify.h"
#include "mount/replay.h"

/* Nodes of what the kernel does not know any more, or that never was: the type stands in the lowest
 * bits. No inode has such a number (base/pool.h). */
#define UNTRUE_NODE 0xffffffff00000000ull
enum { UNTRUE_HIDDEN = 1 << 4 }; /* the directory from which comes what nobody has seen */

static bool is_untrue(fuse_ino_t node)
{
    return node >= UNTRUE_NODE;
}

static fuse_ino_t untrue_node(uint32_t mode)
{
    return UNTRUE_NODE | (mode & (uint32_t)S_IFMT) >> 12;
}

static struct stat untrue_attr(fuse_ino_t node)
{
    return (struct stat){
        .st_ino = node >> 1, .st_mode = (mode_t)(node & 15) << 12 | 0777, .st_nlink = 1};
}

static void reply_untrue(fuse_req_t req, fuse_ino_t node)
{
    struct fuse_entry_param entry = {.ino = node, .generation = 1, .attr = untrue_attr(node)};
    fuse_reply_entry(req, &entry);
}

/* The request's, if that is of a call that is being made; else NULL. */
static struct replay *replay_of(fuse_req_t req)
{
    const struct ops *ops = fuse_req_userdata(req);
    struct replay *replay = ops->notify ? notify_replay(ops->notify) : NULL;
    return replay && replay_is(replay, fuse_req_ctx(req)->pid) ? replay : NULL;
}

static struct fs *present_of(fuse_req_t req)
{
    return ((struct ops *)fuse_req_userdata(req))->fs;
}

/* ---- names ---- */

static void reply_known(fuse_req_t req, const struct fs_answer *answer, nlink_t links)
{
    struct ops *ops = fuse_req_userdata(req);
    struct fuse_entry_param entry = {.ino = answer->node,
                                     .generation = ops_generation(ops, answer->node),
                                     .attr = ops_attr(ops, &answer->attr)};
    entry.attr.st_nlink = links;
    struct fs *fs = present_of(req);
    if (fuse_reply_entry(req, &entry) == -ENOENT)
        fs_forget(fs, answer->node, 1);
}

static void reply_way(void *arg, const struct fs_answer *answer)
{
    reply_known(arg, answer, answer->attr.st_nlink);
}

/* It is about to lose a name that it has lost already, and is counted with that once more. */
static void reply_old(void *arg, const struct fs_answer *answer)
{
    reply_known(arg, answer, answer->attr.st_nlink + 1);
}

/* The kernel reports IN_DELETE_SELF when the link count reaches 0. */
static void reply_last_link(void *arg, const struct fs_answer *answer)
{
    reply_known(arg, answer, 1);
}

static void reply_surviving(void *arg, const struct fs_answer *answer)
{
    reply_known(arg, answer, answer->attr.st_nlink > 2 ? answer->attr.st_nlink : 2);
}

/* False: the file has no watch of its own, and nothing was answered. */
static bool lookup_watched(fuse_req_t req, const struct news_watched *watched)
{
    return news_node(present_of(req), watched->node, true,
                     watched->survives ? reply_surviving : reply_last_link, req);
}

static void lookup_old(fuse_req_t req, fuse_ino_t parent, struct slice key,
                       const struct toystore_op *file, uint32_t mode)
{
    if (!news_old(present_of(req), parent, key, file, reply_old, req))
        reply_untrue(req, untrue_node(mode));
}

/* The name that the file is about to leave. */
static void lookup_from(fuse_req_t req, const struct replay *replay, const struct news_step *step)
{
    uint64_t to = replay_to(replay);
    bool arrives = step->what == NEWS_MOVED && !is_untrue(to);
    if (lookup_watched(req, &step->watched))
        return;
    if (arrives && (!S_ISDIR(step->mode) || !step->from.directory))
        ops_table.lookup(req, to, step->to.name);
    else
        lookup_old(req, replay_from(replay), step->from.key, &step->file, step->mode);
}

/* The name that the file is about to get, or under which it changes. */
static void lookup_to(fuse_req_t req, const struct news_step *step, fuse_ino_t parent,
                      const char *name)
{
    bool stays = step->what == NEWS_WRITTEN || step->what == NEWS_CHANGED;
    if (stays && !is_untrue(parent))
        ops_table.lookup(req, parent, name);
    else if (stays && news_node(present_of(req), step->watched.node, true, reply_way, req))
        return;
    else if (!step->replaces)
        fuse_reply_err(req, ENOENT);
    else if (!lookup_watched(req, &step->replaced_watched))
        lookup_old(req, parent, step->to.key, &step->replaced, step->replaced_mode);
}

static bool is_at(uint64_t directory, const struct news_place *place, bool from, fuse_ino_t parent,
                  const char *name)
{
    if (directory != parent)
        return false;
    return is_untrue(parent) ? (name[0] == REPLAY_HIDDEN_FROM) == from
                             : strcmp(place->name, name) == 0;
}

static void lookup(fuse_req_t req, struct replay *replay, fuse_ino_t parent, const char *name)
{
    const char *secret = replay_secret(replay);
    size_t size = strlen(secret);
    const struct news_step *step = replay_step(replay);
    if (strncmp(name, secret, size) == 0) {
        replay_proved(replay, parent);
        if (replay_top(replay) == parent && strcmp(name + size, REPLAY_HIDDEN_SUFFIX) == 0)
            reply_untrue(req, untrue_node(S_IFDIR) | UNTRUE_HIDDEN);
        else
            fuse_reply_err(req, ENOENT);
    } else if (step && is_at(replay_from(replay), &step->from, true, parent, name)) {
        lookup_from(req, replay, step);
    } else if (step && is_at(replay_to(replay), &step->to, false, parent, name)) {
        lookup_to(req, step, parent, name);
    } else if (is_untrue(parent)) {
        fuse_reply_err(req, ENOENT);
    } else if (step || !news_way(present_of(req), parent, name, reply_way, req)) {
        ops_table.lookup(req, parent, name);
    }
}

static void untrue_lookup(fuse_req_t req, fuse_ino_t parent, const char *name)
{
    struct replay *replay = replay_of(req);
    const struct ops *ops = fuse_req_userdata(req);
    if (replay) {
        lookup(req, replay, parent, name);
        return;
    }
    notify_asked(ops->notify, (uint32_t)fuse_req_ctx(req)->pid);
    ops_table.lookup(req, parent, name);
}

/* ---- changes ---- */

/* Made is what is there. */
static bool is_made(fuse_req_t req, fuse_ino_t parent, const char *name)
{
    struct replay *replay = replay_of(req);
    if (replay == NULL)
        return false;
    replay_done(replay);
    ops_table.lookup(req, parent, name);
    return true;
}

static void untrue_mknod(fuse_req_t req, fuse_ino_t parent, const char *name, mode_t mode,
                         dev_t rdev)
{
    if (!is_made(req, parent, name))
        ops_table.mknod(req, parent, name, mode, rdev);
}

static void untrue_mkdir(fuse_req_t req, fuse_ino_t parent, const char *name, mode_t mode)
{
    if (!is_made(req, parent, name))
        ops_table.mkdir(req, parent, name, mode);
}

static void untrue_symlink(fuse_req_t req, const char *target, fuse_ino_t parent, const char *name)
{
    if (!is_made(req, parent, name))
        ops_table.symlink(req, target, parent, name);
}

static bool is_over(fuse_req_t req)
{
    struct replay *replay = replay_of(req);
    if (replay == NULL)
        return false;
    replay_done(replay);
    fuse_reply_err(req, 0);
    return true;
}

static void untrue_unlink(fuse_req_t req, fuse_ino_t parent, const char *name)
{
    if (!is_over(req))
        ops_table.unlink(req, parent, name);
}

static void untrue_rmdir(fuse_req_t req, fuse_ino_t parent, const char *name)
{
    const struct replay *replay = replay_of(req);
    if (replay && replay_step(replay))
        news_gone(present_of(req), parent, replay_step(replay)->from.key);
    if (!is_over(req))
        ops_table.rmdir(req, parent, name);
}

static void untrue_rename(fuse_req_t req, fuse_ino_t parent, const char *name,
                          fuse_ino_t new_parent, const char *new_name, unsigned flags)
{
    const struct replay *replay = replay_of(req);
    const struct news_step *step = replay ? replay_step(replay) : NULL;
    if (step && S_ISDIR(step->mode) && step->from.directory && step->to.directory)
        news_moved(present_of(req), parent, step->from.key, new_parent, step->to.key);
    if (!is_over(req))
        ops_table.rename(req, parent, name, new_parent, new_name, flags);
}

static void reply_cached_attr(void *arg, const struct fs_answer *answer)
{
    struct stat attr = ops_attr(fuse_req_userdata(arg), &answer->attr);
    fuse_reply_attr(arg, &attr, 0);
}

/* The store may not have the watched file of a step under a name that we know. */
static void replay_getattr(fuse_req_t req, const struct replay *replay, fuse_ino_t ino)
{
    const struct news_step *step = replay_step(replay);
    if (!step || ino != step->watched.node ||
        !news_node(present_of(req), ino, false, reply_cached_attr, req))
        ops_table.getattr(req, ino, NULL);
}

static void untrue_getattr(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *file)
{
    const struct ops *ops = fuse_req_userdata(req);
    if (is_untrue(ino)) {
        struct stat attr = untrue_attr(ino);
        fuse_reply_attr(req, &attr, 0);
        return;
    }
    if (replay_of(req)) {
        replay_getattr(req, replay_of(req), ino);
        return;
    }
    notify_asked(ops->notify, (uint32_t)fuse_req_ctx(req)->pid);
    ops_table.getattr(req, ino, file);
}

static void untrue_setattr(fuse_req_t req, fuse_ino_t ino, struct stat *attr, int to_set,
                           struct fuse_file_info *file)
{
    if (replay_of(req))
        replay_getattr(req, replay_of(req), ino);
    else
        ops_table.setattr(req, ino, attr, to_set, file);
}

static void untrue_getxattr(fuse_req_t req, fuse_ino_t ino, const char *name, size_t size)
{
    if (is_untrue(ino))
        fuse_reply_err(req, ENODATA);
    else
        ops_table.getxattr(req, ino, name, size);
}

/* It writes nothing: the file layer does not know of it, as of those that mount/ops.c opens so. */
static void untrue_open(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *file)
{
    if (replay_of(req) == NULL) {
        ops_table.open(req, ino, file);
        return;
    }
    file->keep_cache = true;
    fuse_reply_open(req, file);
}

struct fuse_lowlevel_ops untrue_table(void)
{
    struct fuse_lowlevel_ops table = ops_table;
    table.lookup = untrue_lookup;
    table.mknod = untrue_mknod;
    table.mkdir = untrue_mkdir;
    table.symlink = untrue_symlink;
    table.unlink = untrue_unlink;
    table.rmdir = untrue_rmdir;
    table.rename = untrue_rename;
    table.getattr = untrue_getattr;
    table.setattr = untrue_setattr;
    table.getxattr = untrue_getxattr;
    table.open = untrue_open;
    return table;
}
