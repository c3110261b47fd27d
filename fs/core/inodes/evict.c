/* evict: LRU eviction of inodes. The kernel caches every dentry until memory runs short, and this
 * mount keeps an inode for each. Above a limit, we ask the kernel to drop the least recently looked
 * up.
 *
 * Never evicted: directories, because a process working in one would lose its path; open files; and
 * mount points, which would be unmounted. */
#include "fs/core/inodes/inode.h"

#include <stdlib.h>

enum { EVICT_SCAN_MAX = 4, EVICT_MAX = 2 }; /* per lookup, while above the limit */

bool name_mounted(const struct fs *fs, struct slice name)
{
    return fs->config.mounted && fs->config.mounted(fs->config.arg, name);
}

void inode_forget_name(const struct inode *inode, struct slice key)
{
    struct fs *fs = inode->fs;
    const struct inode *parent = directory_at(fs, key_parent_of(key)), *current = inode_at(fs, key);
    bool replaced = current && current != inode; /* the name now leads to another inode */
    if (fs->config.forget == NULL || parent == NULL || replaced ||
        name_mounted(fs, key_last_of(key)))
        return;
    char *name = base_string(key_last_of(key));
    fs->config.forget(fs->config.arg, parent->id, name);
    free(name);
}

void inode_forget_names(const struct inode *inode)
{
    LIST_EACH(link, &inode->names)
    inode_forget_name(inode, container_of(link, struct name, link)->key);
}

static void evict_oldest(struct fs *fs)
{
    unsigned evicted = 0;
    for (unsigned i = 0; i < EVICT_SCAN_MAX && evicted < EVICT_MAX; i++) {
        struct list *link = fs->inodes->known.next;
        const struct inode *inode = container_of(link, struct inode, known);
        list_remove(link);
        list_push_back(&fs->inodes->known, link);
        if (inode->busy > 0)
            continue;
        inode_forget_names(inode);
        evicted++;
    }
}

void inode_count_lookup(struct inode *inode)
{
    struct fs *fs = inode->fs;
    size_t limit = fs->config.known_max ? fs->config.known_max : FS_KNOWN_MAX;
    if (fs->config.exports && inode->lookups == 0)
        inode_assign_persistent_id(inode);
    if (inode->lookups++ == 0) { /* the kernel creates its inode from this reply */
        struct stat attr;
        inode_stat(inode, &attr);
        inode_note_resized(inode, (uint64_t)attr.st_size);
    }
    if (!fs->config.forget || inode->control || inode->seen.kind == TOYSTORE_DIRECTORY)
        return;
    if (list_linked(&inode->known))
        list_remove(&inode->known);
    else
        fs->inodes->known_count++;
    list_push_back(&fs->inodes->known, &inode->known);
    if (fs->inodes->known_count > limit)
        evict_oldest(fs);
}

void inode_note_freed(struct inode *inode)
{
    struct fs *fs = inode->fs;
    if (!list_linked(&inode->known))
        return;
    list_remove(&inode->known);
    fs->inodes->known_count--;
}
