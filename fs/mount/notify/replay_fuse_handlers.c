/* replay_fuse_handlers: see mount/notify/replay_fuse_handlers.h.
 *
 * A lookup returns the entry as it was before the change; the change itself is then acknowledged
 * without being executed. The kernel caches no name beyond one call during a step
 * (notify_allow_caching()), so other processes never see the old state. */
#include "mount/notify/replay_fuse_handlers.h"
#include "mount/fuse/request.h"
#include "mount/notify/inotify_for_remote_changes.h"
#include "mount/notify/remote_change_replay.h"

/* Fake nodes stand for files that the kernel has forgotten or never knew. The lowest bits hold the
 * file type. No real inode has such an id (base/pool.h). */
#define FAKE_NODE 0xffffffff00000000ull
enum { FAKE_HIDDEN = 1 << 4 }; /* the hidden directory, for ends of a step without a path */

static bool is_fake(fuse_ino_t node)
{
    return node >= FAKE_NODE;
}

static fuse_ino_t fake_node(uint32_t mode)
{
    return FAKE_NODE | (mode & (uint32_t)S_IFMT) >> 12;
}

static struct stat fake_attr(fuse_ino_t node)
{
    return (struct stat){
        .st_ino = node >> 1, .st_mode = (mode_t)(node & 15) << 12 | 0777, .st_nlink = 1};
}

static void reply_fake(fuse_req_t req, fuse_ino_t node)
{
    struct fuse_entry_param entry = {.ino = node, .generation = 1, .attr = fake_attr(node)};
    fuse_reply_entry(req, &entry);
}

/* Returns the replay state if the request comes from the replay thread; otherwise NULL. */
static struct replay *replay_of(fuse_req_t req)
{
    const struct ops *ops = fuse_req_userdata(req);
    struct replay *replay = ops->notify ? notify_replay(ops->notify) : NULL;
    return replay && replay_is_thread(replay, fuse_req_ctx(req)->pid) ? replay : NULL;
}

/* ---- names ---- */

static void reply_with_links(fuse_req_t req, const struct fs_answer *answer, nlink_t links)
{
    struct ops *ops = fuse_req_userdata(req);
    struct fuse_entry_param entry = {.ino = answer->node,
                                     .generation = ops_generation(ops, answer->node),
                                     .attr = ops_attr(ops, &answer->attr)};
    entry.attr.st_nlink = links;
    struct fs *fs = fs_of(req);
    if (fuse_reply_entry(req, &entry) == -ENOENT)
        fs_forget(fs, answer->node, 1);
}

static void reply_cached_entry(void *arg, const struct fs_answer *answer)
{
    reply_with_links(arg, answer, answer->attr.st_nlink);
}

/* Answers a lookup with the entry and a link count that is one too high: the kernel is about to
 * subtract a name that the store has already removed. */
static void reply_old(void *arg, const struct fs_answer *answer)
{
    reply_with_links(arg, answer, answer->attr.st_nlink + 1);
}

/* Answers a lookup with a link count of 1, so that the replayed removal brings it to 0 and the
 * kernel reports IN_DELETE_SELF. */
static void reply_last_link(void *arg, const struct fs_answer *answer)
{
    reply_with_links(arg, answer, 1);
}

static void reply_surviving(void *arg, const struct fs_answer *answer)
{
    reply_with_links(arg, answer, answer->attr.st_nlink > 2 ? answer->attr.st_nlink : 2);
}

/* Answers a lookup with the node on which the file is watched. Returns false, without replying, if
 * the file has no watch of its own. */
static bool lookup_watched(fuse_req_t req, const struct feed_watched *watched)
{
    return change_feed_answer_node(fs_of(req), watched->node, true,
                                   watched->survives ? reply_surviving : reply_last_link, req);
}

static void lookup_old(fuse_req_t req, fuse_ino_t parent, struct slice key,
                       const struct toystore_op *file, uint32_t mode)
{
    if (!change_feed_answer_old_entry(fs_of(req), parent, key, file, reply_old, req))
        reply_fake(req, fake_node(mode));
}

/* Answers the lookup of the name that the file is about to leave. */
static void lookup_from(fuse_req_t req, const struct replay *replay, const struct feed_step *step)
{
    uint64_t to = replay_to(replay);
    bool arrives = step->type == FEED_RENAMED && !is_fake(to);
    if (lookup_watched(req, &step->watched))
        return;
    if (arrives && (!S_ISDIR(step->mode) || !step->from.directory))
        ops_table.lookup(req, to, step->to.name);
    else
        lookup_old(req, replay_from(replay), step->from.key, &step->file, step->mode);
}

/* Answers the lookup of the name that the file is about to get, or under which it changes. */
static void lookup_to(fuse_req_t req, const struct feed_step *step, fuse_ino_t parent,
                      const char *name)
{
    bool stays = step->type == FEED_WRITTEN || step->type == FEED_ATTRIBUTES;
    if (stays && !is_fake(parent))
        ops_table.lookup(req, parent, name);
    else if (stays &&
             change_feed_answer_node(fs_of(req), step->watched.node, true, reply_cached_entry, req))
        return;
    else if (!step->replaces)
        fuse_reply_err(req, ENOENT);
    else if (!lookup_watched(req, &step->replaced_watched))
        lookup_old(req, parent, step->to.key, &step->replaced, step->replaced_mode);
}

static bool is_at(uint64_t directory, const struct feed_place *place, bool from, fuse_ino_t parent,
                  const char *name)
{
    if (directory != parent)
        return false;
    return is_fake(parent) ? (name[0] == REPLAY_HIDDEN_FROM) == from
                           : strcmp(place->name, name) == 0;
}

static void lookup_replayed(fuse_req_t req, struct replay *replay, fuse_ino_t parent,
                            const char *name)
{
    const char *secret = replay_secret(replay);
    size_t size = strlen(secret);
    const struct feed_step *step = replay_step(replay);
    if (strncmp(name, secret, size) == 0) {
        replay_confirm_directory(replay, parent);
        if (replay_top(replay) == parent && strcmp(name + size, REPLAY_HIDDEN_SUFFIX) == 0)
            reply_fake(req, fake_node(S_IFDIR) | FAKE_HIDDEN);
        else
            fuse_reply_err(req, ENOENT);
    } else if (step && is_at(replay_from(replay), &step->from, true, parent, name)) {
        lookup_from(req, replay, step);
    } else if (step && is_at(replay_to(replay), &step->to, false, parent, name)) {
        lookup_to(req, step, parent, name);
    } else if (is_fake(parent)) {
        fuse_reply_err(req, ENOENT);
    } else if (step ||
               !change_feed_answer_directory(fs_of(req), parent, name, reply_cached_entry, req)) {
        ops_table.lookup(req, parent, name);
    }
}

static void replay_op_lookup(fuse_req_t req, fuse_ino_t parent, const char *name)
{
    struct replay *replay = replay_of(req);
    const struct ops *ops = fuse_req_userdata(req);
    if (replay) {
        lookup_replayed(req, replay, parent, name);
        return;
    }
    notify_note_request(ops->notify, (uint32_t)fuse_req_ctx(req)->pid);
    ops_table.lookup(req, parent, name);
}

/* ---- changes ---- */

/* If the request is a replayed create, replies with the entry that already exists and returns
 * true. */
static bool acknowledge_create(fuse_req_t req, fuse_ino_t parent, const char *name)
{
    struct replay *replay = replay_of(req);
    if (replay == NULL)
        return false;
    replay_done(replay);
    ops_table.lookup(req, parent, name);
    return true;
}

static void replay_op_mknod(fuse_req_t req, fuse_ino_t parent, const char *name, mode_t mode,
                            dev_t rdev)
{
    if (!acknowledge_create(req, parent, name))
        ops_table.mknod(req, parent, name, mode, rdev);
}

static void replay_op_mkdir(fuse_req_t req, fuse_ino_t parent, const char *name, mode_t mode)
{
    if (!acknowledge_create(req, parent, name))
        ops_table.mkdir(req, parent, name, mode);
}

static void replay_op_symlink(fuse_req_t req, const char *target, fuse_ino_t parent,
                              const char *name)
{
    if (!acknowledge_create(req, parent, name))
        ops_table.symlink(req, target, parent, name);
}

static bool acknowledge_change(fuse_req_t req)
{
    struct replay *replay = replay_of(req);
    if (replay == NULL)
        return false;
    replay_done(replay);
    fuse_reply_err(req, 0);
    return true;
}

static void replay_op_unlink(fuse_req_t req, fuse_ino_t parent, const char *name)
{
    if (!acknowledge_change(req))
        ops_table.unlink(req, parent, name);
}

static void replay_op_rmdir(fuse_req_t req, fuse_ino_t parent, const char *name)
{
    const struct replay *replay = replay_of(req);
    if (replay && replay_step(replay))
        change_feed_note_rmdir(fs_of(req), parent, replay_step(replay)->from.key);
    if (!acknowledge_change(req))
        ops_table.rmdir(req, parent, name);
}

static void replay_op_rename(fuse_req_t req, fuse_ino_t parent, const char *name,
                             fuse_ino_t new_parent, const char *new_name, unsigned flags)
{
    const struct replay *replay = replay_of(req);
    const struct feed_step *step = replay ? replay_step(replay) : NULL;
    if (step && S_ISDIR(step->mode) && step->from.directory && step->to.directory)
        change_feed_note_rename(fs_of(req), parent, step->from.key, new_parent, step->to.key);
    if (!acknowledge_change(req))
        ops_table.rename(req, parent, name, new_parent, new_name, flags);
}

static void reply_cached_attr(void *arg, const struct fs_answer *answer)
{
    struct stat attr = ops_attr(fuse_req_userdata(arg), &answer->attr);
    fuse_reply_attr(arg, &attr, 0);
}

/* Answers the replay thread with the attributes of `ino`. For the step's watched file they come
 * from the cache, because the store may not have that file under a name that we know. */
static void replay_getattr(fuse_req_t req, const struct replay *replay, fuse_ino_t ino)
{
    const struct feed_step *step = replay_step(replay);
    if (!step || ino != step->watched.node ||
        !change_feed_answer_node(fs_of(req), ino, false, reply_cached_attr, req))
        ops_table.getattr(req, ino, NULL);
}

static void replay_op_getattr(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *file)
{
    const struct ops *ops = fuse_req_userdata(req);
    if (is_fake(ino)) {
        struct stat attr = fake_attr(ino);
        fuse_reply_attr(req, &attr, 0);
        return;
    }
    if (replay_of(req)) {
        replay_getattr(req, replay_of(req), ino);
        return;
    }
    notify_note_request(ops->notify, (uint32_t)fuse_req_ctx(req)->pid);
    ops_table.getattr(req, ino, file);
}

static void replay_op_setattr(fuse_req_t req, fuse_ino_t ino, struct stat *attr, int to_set,
                              struct fuse_file_info *file)
{
    if (replay_of(req))
        replay_getattr(req, replay_of(req), ino);
    else
        ops_table.setattr(req, ino, attr, to_set, file);
}

static void replay_op_getxattr(fuse_req_t req, fuse_ino_t ino, const char *name, size_t size)
{
    if (is_fake(ino))
        fuse_reply_err(req, ENODATA);
    else
        ops_table.getxattr(req, ino, name, size);
}

/* Handles OPEN. The replay thread writes nothing, so its open succeeds without a handle in the file
 * layer. All other opens go to the normal handler. */
static void replay_op_open(fuse_req_t req, fuse_ino_t ino, struct fuse_file_info *file)
{
    if (replay_of(req) == NULL) {
        ops_table.open(req, ino, file);
        return;
    }
    file->keep_cache = true;
    fuse_reply_open(req, file);
}

struct fuse_lowlevel_ops replay_ops_table(void)
{
    struct fuse_lowlevel_ops table = ops_table;
    table.lookup = replay_op_lookup;
    table.mknod = replay_op_mknod;
    table.mkdir = replay_op_mkdir;
    table.symlink = replay_op_symlink;
    table.unlink = replay_op_unlink;
    table.rmdir = replay_op_rmdir;
    table.rename = replay_op_rename;
    table.getattr = replay_op_getattr;
    table.setattr = replay_op_setattr;
    table.getxattr = replay_op_getxattr;
    table.open = replay_op_open;
    return table;
}
