/* known: the kernel remembers each name that somebody looked up until its memory is short, and this
 * mount has an inode for each. Where they are too many it is told to forget those that it asked for
 * longest ago.
 *
 * Not directories, since who works in one would lose its path; nor what is open; nor a name on
 * which something is mounted, since that would be unmounted.
 *
 * Enters from whatever answers with an inode. */
#include "inodes/inode.h"

#include <malloc.h>
#include <stdlib.h>

enum { LOOKED_AT = 4, FORGOTTEN = 2 }; /* at each answer, where there are too many */
/* Inodes whose memory is worth giving back, and when: the node under the mount has some of them in
 * its own memory for as long. */
enum { TRIM_COUNT = 10000, TRIM_MS = 5000 };

bool name_mounted(const struct fs *fs, struct slice name)
{
    return fs->config.mounted && fs->config.mounted(fs->config.arg, name);
}

void inode_forget_name(const struct inode *inode, struct slice key)
{
    struct fs *fs = inode->fs;
    const struct inode *parent = directory_at(fs, key_parent_of(key)), *there = inode_at(fs, key);
    bool others = there && there != inode; /* by now */
    if (fs->config.forget == NULL || parent == NULL || others || name_mounted(fs, key_last_of(key)))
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

static void forget_some(struct fs *fs)
{
    unsigned forgotten = 0;
    for (unsigned i = 0; i < LOOKED_AT && forgotten < FORGOTTEN; i++) {
        struct list *link = fs->inodes->known.next;
        const struct inode *inode = container_of(link, struct inode, known);
        list_remove(link);
        list_push_back(&fs->inodes->known, link);
        if (inode->busy > 0)
            continue;
        inode_forget_names(inode);
        forgotten++;
    }
}

void inode_told(struct inode *inode)
{
    struct fs *fs = inode->fs;
    size_t most = fs->config.known_max ? fs->config.known_max : FS_KNOWN_MAX;
    if (fs->config.exports && inode->lookups == 0)
        inode_take_node(inode);
    inode->lookups++;
    if (!fs->config.forget || inode->control || inode->seen.kind == TOYSTORE_DIRECTORY)
        return;
    if (list_linked(&inode->known))
        list_remove(&inode->known);
    else
        fs->inodes->known_count++;
    list_push_back(&fs->inodes->known, &inode->known);
    if (fs->inodes->known_count > most)
        forget_some(fs);
}

/* malloc by itself gives back only what is above all that is still used. */
static void trim(void *arg)
{
    struct inodes *inodes = arg;
    inodes->trim_timer = 0;
    inodes->freed = 0;
#ifdef __GLIBC__
    malloc_trim(0);
#endif
}

void inode_forgotten(struct inode *inode)
{
    struct fs *fs = inode->fs;
    if (++fs->inodes->freed >= TRIM_COUNT && fs->inodes->trim_timer == 0)
        fs->inodes->trim_timer = fs->face.after(fs->face.arg, TRIM_MS, trim, fs->inodes);
    if (!list_linked(&inode->known))
        return;
    list_remove(&inode->known);
    fs->inodes->known_count--;
}
