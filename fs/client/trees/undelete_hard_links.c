/* Finds the files to which undelete links a missing name, instead of copying the file again; see
 * undelete_priv.h. Such a file has survived a deletion under another name in the tree, or an
 * interrupted run has restored it. A file that has changed since the snapshot does not qualify,
 * because the missing name would not get the snapshot's version. */
#include "client/trees/undelete_priv.h"

#include "client/walks/blocking_tree_walk.h"
#include "vfs/vfs_content_fingerprint.h"

/* One name of a file, as far as a comparison needs it. */
struct sample {
    struct reply reply;
    struct hash128 fingerprint, stamp; /* set only for a regular file */
};

static void sample_on_inspected(void *arg, const struct vfs_result *result)
{
    struct sample *sample = arg;
    if (result->error == 0 && S_ISREG(result->attr.st_mode)) {
        sample->fingerprint = vfs_fingerprint(result);
        sample->stamp = vfs_content_stamp(result);
    }
    reply_store(&sample->reply, result);
}

/* Waits for a call, and returns true if it has succeeded. During an outage the revival fails, or it
 * would silently split the names of a file. The clone reports other failures of the snapshot. */
static bool has_succeeded(struct revival *revival, struct store_io *io, struct reply *reply)
{
    if (store_io_wait(io, reply) < 0 && reply_is_outage(reply) && !store_io_failed(io))
        store_io_give_up(&revival->present);
    return reply->error == 0;
}

static bool have_same_target(struct revival *revival, struct vfs_node *old, struct vfs_node *now)
{
    struct reply targets[2] = {0};
    vfs_readlink(revival->snapshot.vfs, (struct vfs_path){.at = old}, reply_store, &targets[0]);
    vfs_readlink(revival->present.vfs, (struct vfs_path){.at = now}, reply_store, &targets[1]);
    bool is_read = has_succeeded(revival, &revival->snapshot, &targets[0]);
    bool is_same = has_succeeded(revival, &revival->present, &targets[1]) && is_read &&
                   strcmp(targets[0].text, targets[1].text) == 0;
    reply_clear(&targets[0]);
    reply_clear(&targets[1]);
    return is_same;
}

static bool have_same_xattrs(const struct reply *old, const struct reply *now)
{
    struct vfs_result current = {.xattrs = now->xattrs, .count = now->count};
    for (size_t i = 0; i < old->count; i++) {
        const struct slice *value = vfs_xattr_find(&current, old->xattrs[i].name);
        if (value == NULL || !slice_equal(*value, old->xattrs[i].value))
            return false;
    }
    return old->count == now->count;
}

static bool is_unchanged(struct revival *revival, const struct sample *old,
                         const struct sample *now)
{
    const struct stat *a = &old->reply.attr, *b = &now->reply.attr;
    if (a->st_mode != b->st_mode || a->st_uid != b->st_uid || a->st_gid != b->st_gid ||
        a->st_size != b->st_size || a->st_rdev != b->st_rdev ||
        a->st_mtim.tv_sec != b->st_mtim.tv_sec || a->st_mtim.tv_nsec != b->st_mtim.tv_nsec ||
        !have_same_xattrs(&old->reply, &now->reply))
        return false;
    if (S_ISLNK(a->st_mode))
        return have_same_target(revival, old->reply.node, now->reply.node);
    return memcmp(&old->fingerprint, &now->fingerprint, sizeof old->fingerprint) == 0 ||
           memcmp(&old->stamp, &now->stamp, sizeof old->stamp) == 0;
}

static void examine_file(struct revival *revival, const struct walk_step *step)
{
    struct sample old = {0}, now = {0};
    vfs_inspect(revival->snapshot.vfs, walk_path_of(step), sample_on_inspected, &old);
    vfs_inspect(revival->present.vfs,
                (struct vfs_path){.at = step->parent_data, .text = step->entry->name},
                sample_on_inspected, &now);
    bool is_read = has_succeeded(revival, &revival->snapshot, &old.reply);
    if (has_succeeded(revival, &revival->present, &now.reply) && is_read &&
        is_unchanged(revival, &old, &now))
        clone_links_add(&revival->links, &old.reply.attr, now.reply.node);
    reply_clear(&old.reply);
    reply_clear(&now.reply);
}

/* Returns a reference to the directory that `path` is in the present, or NULL. */
static struct vfs_node *find_directory(struct revival *revival, struct vfs_path path)
{
    struct reply reply = {0};
    vfs_stat(revival->present.vfs, path, reply_store, &reply);
    bool is_found =
        has_succeeded(revival, &revival->present, &reply) && S_ISDIR(reply.attr.st_mode);
    struct vfs_node *node = is_found ? vfs_node_ref(reply.node) : NULL;
    reply_clear(&reply);
    return node;
}

void revival_find_survivors(struct revival *revival, struct vfs_node *parent)
{
    const char *path = revival->wanted->path;
    const struct walk_step *step;
    struct walk walk;
    revival->top = find_directory(revival, (struct vfs_path){parent, path_last_name(path), 0});
    if (revival->top == NULL)
        return;
    walk_begin(&walk, &revival->snapshot, undelete_source_path(&revival->source, path),
               (struct walk_options){.detail = VFS_LIST_BRIEF});
    while (revival->present.state != STORE_IO_DISCONNECTED && (step = walk_next(&walk)) != NULL) {
        const struct stat *attr = &step->entry->attr;
        if (step->event == WALK_ENTER) {
            struct vfs_path entry = {.at = step->parent_data, .text = step->entry->name};
            *step->data =
                step->depth == 0 ? vfs_node_ref(revival->top) : find_directory(revival, entry);
            if (*step->data == NULL)
                walker_skip(walk.walker);
        } else if (step->event == WALK_LEAVE) {
            vfs_node_unref(*step->data);
        } else if (step->event == WALK_FILE && step->depth > 0 && attr->st_nlink > 1 &&
                   !clone_links_have(&revival->links, attr)) {
            examine_file(revival, step);
        }
        if (revival_has_failed(revival))
            walker_stop(walk.walker);
    }
    if (revival->present.state == STORE_IO_DISCONNECTED)
        revival->snapshot.state = STORE_IO_DISCONNECTED;
    walk_end(&walk);
}
