/* readdir_plus: answers lookups from a directory listing. A process that reads a directory and
 * stats each name, as `ls -l` and rsync do, then needs no quorum read per name. The listing lacks
 * the attributes of large files, so their file records are prefetched.
 *
 * Only the process that has the directory open gets these answers, because other processes must see
 * recent remote changes. The kernel shares readdirplus attributes among all processes, so they are
 * valid only briefly, and are sent only to a reader that has looked up a name.
 *
 * The listing is not used if it is too old, if this mount has changed the directory since, if the
 * file is open here, or for a subdirectory, because files could be created in one that is gone. A
 * name that has vanished is never an error: glibc would end the listing there. */
#include "fs/core/listing/readdir.h"
#include "fs/core/store/metadata_prefetch.h"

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
        seen->kind == TOYSTORE_REFERENCE || !reduced_mode_is_listed(fs, seen) ||
        name_join(inode_prefix(dir->inode), slice_str(entry->name), &key) < 0)
        return NULL;
    const struct inode *there = inode_at(fs, key);
    bool open = there && there->content;
    struct inode *inode = open ? NULL : inode_for(fs, dir->inode->id, key, seen);
    slice_free(key);
    return inode;
}

/* ---- lookups by the process that reads the directory ---- */

/* Returns the listed entry with this name, or NULL. The search starts at the last match, because
 * names are usually looked up in listing order. */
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
    LIST_ITEMS (struct dir, dir, &directory->fs->dirs, link)
        if (dir->inode == directory && dir->pid == pid && pid != 0)
            return dir;
    return NULL;
}

/* Prefetches the file records of the next large files in the listing, starting at `entry`. */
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

/* Returns true if the process is reading this directory and its attributes are recent. A process
 * that uses full paths looks the directory up again for each entry. */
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
