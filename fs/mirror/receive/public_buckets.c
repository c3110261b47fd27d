/* Buckets that become public; see public_buckets.h. */
#include "mirror/receive/public_buckets.h"

#include "buckets/public_access.h"

#include <stdlib.h>

/* Returns true if `entry` (or TREE_NONE) of the snapshot `base` is public as the bucket `name`. */
static bool is_public_in_base(struct scanned_tree *base, uint32_t entry, const char *name)
{
    struct reply reply = {0};
    if (entry == TREE_NONE || base->top == NULL || !tree_is_directory(&base->tree, entry))
        return false;
    vfs_xattrs(base->io.vfs, scanned_tree_path(base, entry), reply_store, &reply);
    scanned_tree_wait(base, &reply, &base->tree, entry);
    bool is_public = bucket_is_public(name, reply.xattrs, reply.count);
    reply_clear(&reply);
    return is_public;
}

/* Warns if the plan's `entry` makes bucket `name` public. `before` has that name in goal->base. */
static void check_bucket(const struct goal *goal, uint32_t entry, uint32_t before, const char *name)
{
    struct plan_item item = plan_items_get(&goal->plan.items, entry);
    if (name == NULL || !tree_is_directory(&goal->plan.tree, entry) ||
        (!item.described && item.origin == before))
        return;
    struct arena arena = {0};
    struct vfs_attributes new = {0};
    if (item.described)
        new = plan_attributes(&goal->plan, entry, &arena);
    bool is_public = item.described ? bucket_is_public(name, new.xattrs, new.xattr_count)
                                    : is_public_in_base(goal->base, item.origin, name);
    if (is_public && !is_public_in_base(goal->base, before, name))
        bucket_announce_public(name);
    arena_free(&arena);
}

/* Warns if the mirrored directory is inside a public bucket, which exposes all its files. */
static void check_enclosing_bucket(const struct run *run)
{
    struct scanned_tree live;
    struct reply reply = {0};
    char *name = base_string(slice_of(run->directory, strcspn(run->directory, "/")));
    trees_open_live(&live, run, VFS_QUOTAS_COUNT);
    vfs_xattrs(live.io.vfs, (struct vfs_path){.text = name}, reply_store, &reply);
    scanned_tree_wait(&live, &reply, &live.tree, TREE_TOP);
    if (bucket_name_at(name, "") != NULL && bucket_is_public(name, reply.xattrs, reply.count))
        bucket_announce_public(name);
    reply_clear(&reply);
    scanned_tree_close(&live);
    free(name);
}

void public_buckets_announce(const struct goal *goal)
{
    const char *directory = run_of(goal->base)->directory;
    const struct tree *tree = &goal->plan.tree;
    if (strchr(directory, '/') != NULL && goal->base->top == NULL)
        check_enclosing_bucket(run_of(goal->base));
    check_bucket(goal, TREE_TOP, TREE_TOP, bucket_name_at(directory, ""));
    for (struct tree_range top = tree_children(tree, TREE_TOP);
         *directory == '\0' && top.at < top.end; top.at++) {
        struct tree_name name = tree_name_of(tree, top.at);
        check_bucket(goal, top.at, tree_child(&goal->base->tree, TREE_TOP, name.text),
                     bucket_name_at("", name.text));
    }
}
