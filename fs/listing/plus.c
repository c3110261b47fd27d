/* plus: attributes of what was listed: who reads a directory and looks at each name, as `ls -l`
 * and rsync do, is answered from the listing instead of by one quorum read for each name. Of a
 * large file that says too little: its record is asked for ahead, with those of the next ones.
 *
 * They are only for the process that has the directory open, since another's lookup must see what
 * was changed elsewhere a moment ago. What readdirplus gives to the kernel is everybody's, so it
 * holds for hardly longer than its reader needs for the few entries of one answer, and is given
 * only to one that was seen to look. Nor is an entry shown from the listing when that is older than
 * what a lookup saw may be, when a name in the directory was put here meanwhile (a mount reads its
 * own writes), when the file is open here, or when it is a directory, since a walk through one that
 * is gone would make names below it. A name that has vanished is never an error: glibc would end
 * the directory there.
 *
 * Enters from listing/readdir.c and requests/lookup.c; leaves to inodes/inode.c, and to
 * store/prefetch.c for the file records. */
#include "listing/readdir.h"
#include "store/prefetch.h"

#include <stdlib.h>

enum { RECORDS_AHEAD = 64 };

bool dir_holds(const struct dir *dir, unsigned ms)
{
    struct fs *fs = dir->inode->fs;
    return dir->valid && dir->mark == *directory_mark(fs, inode_prefix(dir->inode)) &&
           fs_now_ns(fs) - dir->at_ns < (uint64_t)ms * 1000000;
}

/* ---- an entry ---- */

struct inode *dir_inode(const struct dir *dir, const struct dir_entry *entry, unsigned ms)
{
    struct fs *fs = dir->inode->fs;
    const struct seen *seen = &entry->seen;
    struct slice key;
    if (!dir_holds(dir, ms) || seen->kind == TOYSTORE_DIRECTORY || seen->sibling ||
        seen->kind == TOYSTORE_REFERENCE ||
        name_join(inode_prefix(dir->inode), slice_str(entry->name), &key) < 0)
        return NULL;
    const struct inode *there = inode_at(fs, key);
    bool open = there && there->content;
    struct inode *inode = open ? NULL : inode_for(fs, dir->inode->id, key, seen);
    slice_free(key);
    return inode;
}

/* ---- a lookup by who reads the directory ---- */

/* Names are looked up in the order in which they were listed. */
static struct dir_entry *find_name(struct dir *dir, const char *name)
{
    for (size_t i = 0; i < dir->count; i++) {
        size_t at = (dir->last_found + i) % dir->count;
        if (strcmp(dir->entries[at].name, name) == 0) {
            dir->last_found = at;
            return &dir->entries[at];
        }
    }
    return NULL;
}

static struct dir *read_by(const struct inode *directory, uint32_t pid)
{
    LIST_EACH(link, &directory->fs->dirs)
    {
        struct dir *dir = container_of(link, struct dir, link);
        if (dir->inode == directory && dir->pid == pid && pid != 0)
            return dir;
    }
    return NULL;
}

/* Whoever looks at one large file looks at the next ones, too. */
static void records_ahead(struct dir *dir, const struct dir_entry *entry)
{
    size_t at = (size_t)(entry - dir->entries), asked = 0;
    if (at < dir->ahead || dir->inode->fs->config.asks_always)
        return;
    for (; at < dir->count && asked < RECORDS_AHEAD; at++) {
        if (dir->entries[at].seen.kind != TOYSTORE_REFERENCE)
            continue;
        prefetch_file_record(dir->inode->fs, &dir->entries[at].seen.file);
        asked++;
    }
    dir->ahead = at;
}

static struct inode *look_up_name(struct dir *dir, const char *name)
{
    dir->looked = true;
    const struct dir_entry *entry = dir_holds(dir, LISTED_MS) ? find_name(dir, name) : NULL;
    if (entry && entry->seen.kind == TOYSTORE_REFERENCE)
        records_ahead(dir, entry);
    return entry ? dir_inode(dir, entry, LISTED_MS) : NULL;
}

/* Who reads a directory and names its entries by their whole path comes through it each time. */
static bool seen_just_now(const struct inode *inode, uint32_t pid)
{
    const struct dir *dir = read_by(inode, pid);
    return dir && dir->valid && inode->seen.kind == TOYSTORE_DIRECTORY && inode->seen.at_ns &&
           !inode->gone && fs_now_ns(inode->fs) - inode->seen.at_ns < (uint64_t)LISTED_MS * 1000000;
}

struct inode *dirs_lookup(struct inode *directory, struct slice key, uint32_t pid)
{
    struct inode *inode = dir_dentry_get(directory->fs, directory->id, key);
    struct dir *dir = read_by(directory, pid);
    if (dir) {
        char *name = base_string(key_last_of(key));
        inode = look_up_name(dir, name);
        free(name);
        return inode;
    }
    if (inode == NULL || !slice_equal(inode_key(inode), key) || !seen_just_now(inode, pid))
        return NULL;
    inode_hold(inode);
    return inode;
}
