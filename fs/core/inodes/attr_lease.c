/* attr_lease: ties cached attributes to the node's leases (protocol/leases.md#guarantee).
 *
 * The kernel keeps the attributes from a lookup for FS_ATTR_MS, and ends a read at their size
 * without a request. An open file must nevertheless show a remote append at once. The kernel may
 * therefore cache the attributes of an open file only while the node has a lease on that version.
 * If the lease is recalled, they are invalidated before the append can be acknowledged. */
#include "fs/core/inodes/inode.h"

#include <stdlib.h>

/* The kernel rounds its timeout up to a clock tick, and starts it when the caller runs again. */
enum { KERNEL_ATTR_MS = FS_ATTR_MS + 10, GRANT_MS = 5 * FS_ATTR_MS, GRANTS_MAX = 1024 };

/* An open file whose attributes the kernel may have cached. */
struct attr_grant {
    struct list link; /* in fs->inodes->attr_grants */
    uint64_t node, until_ns;
    struct fs_lease lease;
};

static bool content_loaded(const struct inode *inode)
{
    return inode->content != NULL && inode->content->loaded;
}

/* Returns true if the node has a lease on the version that the inode shows. */
static bool find_lease(const struct inode *inode, struct fs_lease *ret)
{
    const struct fs_config *config = &inode->fs->config;
    const struct content *content = content_loaded(inode) ? inode->content : NULL;
    const struct seen *seen = &inode->seen;
    bool has_record = content ? content->base.reference : seen->kind == TOYSTORE_REFERENCE;
    const struct toystore_op *version = content      ? content_op(content)
                                        : has_record ? &seen->record_op
                                                     : &seen->op;
    struct slice key = inode_key(inode);
    struct file_key record;
    if (has_record) {
        file_record_key(&record, &seen->file);
        key = file_key_slice(&record);
    }
    return config->find_lease(config->arg, key, ret) && op_equal(&ret->version, version);
}

bool inode_is_leased(const struct inode *inode)
{
    struct fs_lease lease;
    return inode->fs->config.find_lease != NULL && find_lease(inode, &lease);
}

bool inode_is_current(const struct inode *inode)
{
    struct fs *fs = inode->fs;
    if (!inode_fresh(inode))
        return false;
    if (fs->config.find_lease == NULL || inode->seen.sibling)
        return true;
    /* Without a lease, a change of attributes must show within FRESH_MS in all. */
    uint64_t age_ms = (fs_now_ns(fs) - inode->seen.at_ns) / 1000000;
    return (!S_ISREG(inode->seen.attributes.mode) && age_ms + KERNEL_ATTR_MS < FRESH_MS) ||
           inode_is_leased(inode);
}

static void grant_free(struct fs *fs, struct attr_grant *grant)
{
    list_remove(&grant->link);
    fs->inodes->attr_grant_count--;
    free(grant);
}

/* Returns the inode of a grant that is still in force, or NULL. A closed file needs none, because
 * its next open checks the attributes. */
static struct inode *grant_holder(struct fs *fs, const struct attr_grant *grant)
{
    struct inode *inode = inode_get(fs, grant->node);
    return inode && inode->content && fs_clock_ns(fs) < grant->until_ns ? inode : NULL;
}

static void drop_oldest_grants(struct fs *fs)
{
    LIST_ITEMS (struct attr_grant, grant, &fs->inodes->attr_grants, link) {
        if (grant_holder(fs, grant) != NULL)
            return;
        grant_free(fs, grant);
    }
}

bool inode_grant_attr(struct inode *inode)
{
    struct fs *fs = inode->fs;
    if (fs->config.find_lease == NULL || !content_loaded(inode) || !inode->content->base.born ||
        content_nameless(inode->content) || inode->seen.sibling)
        return true; /* it is closed, or no other mount can change it */
    struct attr_grant grant = {.node = inode->id,
                               .until_ns = fs_clock_ns(fs) + GRANT_MS * 1000000ULL};
    drop_oldest_grants(fs);
    if (fs->inodes->attr_grant_count == GRANTS_MAX || !find_lease(inode, &grant.lease) ||
        grant.lease.until_ns < grant.until_ns)
        return false;
    struct attr_grant *kept = base_copy(&grant, sizeof grant);
    list_push_back(&fs->inodes->attr_grants, &kept->link);
    fs->inodes->attr_grant_count++;
    return true;
}

void attr_grants_revoke(struct fs *fs, uint64_t hash)
{
    LIST_ITEMS (struct attr_grant, grant, &fs->inodes->attr_grants, link) {
        struct inode *inode = grant_holder(fs, grant);
        bool ends = hash == FS_ALL_LEASES || hash == grant->lease.hashes[0] ||
                    hash == grant->lease.hashes[1];
        if (inode != NULL && ends)
            inode_invalidate_attr(inode);
        if (inode == NULL || ends)
            grant_free(fs, grant);
    }
}

void attr_grants_free(struct fs *fs)
{
    LIST_ITEMS (struct attr_grant, grant, &fs->inodes->attr_grants, link)
        grant_free(fs, grant);
}
