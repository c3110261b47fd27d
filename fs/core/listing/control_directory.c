/* control_directory: the virtual directory .toystore/ of a mount, whose files are the node's
 * reports. They are served from local memory, so they work while the cluster is down. The root's
 * listing omits the directory.
 *
 *     members  ring  status  metrics  locate/KEY (with %2F for each / of the key)
 *
 * Its subdirectories at/ and conflicts/ read from the cluster: listing/snapshots.c,
 * listing/conflicts.c. */
#include "fs/core/listing/control_directory.h"
#include "fs/core/inodes/inode.h"

#include <stdio.h>
#include <stdlib.h>

static const char *const reports[] = {"members", "ring", "status", "metrics"};

struct inode *control_make(struct fs *fs, struct slice key, enum control control, mode_t mode)
{
    struct inode *inode = inode_at(fs, key);
    if (inode) {
        inode_hold(inode);
        return inode;
    }
    inode = inode_new(fs);
    inode_add_name(inode, key);
    inode->control = control;
    inode->seen.kind = S_ISDIR(mode) ? TOYSTORE_DIRECTORY : TOYSTORE_FILE;
    inode->seen.attributes = fs_root_attributes(fs, mode);
    return inode;
}

static struct inode *make(struct fs *fs, struct inode *parent, const char *name,
                          enum control control, mode_t mode)
{
    struct slice key;
    if (name_join(inode_key(parent), slice_str(name), &key) < 0)
        return NULL;
    struct inode *inode = control_make(fs, key, control, mode);
    slice_free(key);
    return inode;
}

struct inode *control_conflicts(struct fs *fs, struct slice path)
{
    struct buf key = {0};
    buf_append(&key, CONFLICTS_DIR, strlen(CONFLICTS_DIR));
    buf_append(&key, "/", path.size > 0);
    buf_append(&key, path.data, path.size);
    struct inode *inode = control_make(fs, buf_slice(&key), CONTROL_CONFLICTS, S_IFDIR | 0755);
    buf_free(&key);
    return inode;
}

struct inode *control_lookup(struct fs *fs, struct inode *parent, const char *name)
{
    if (fs->config.report == NULL)
        return NULL;
    if (parent == fs->root && strcmp(name, NAMES_RESERVED) == 0)
        return make(fs, parent, name, CONTROL_ROOT, S_IFDIR | 0555);
    if (parent->control == CONTROL_LOCATE)
        return make(fs, parent, name, CONTROL_REPORT, S_IFREG | 0444);
    if (parent->control != CONTROL_ROOT)
        return NULL;
    if (strcmp(name, "at") == 0)
        return make(fs, parent, name, CONTROL_AT, S_IFDIR | 0555);
    if (strcmp(name, "conflicts") == 0)
        return control_conflicts(fs, slice_of(NULL, 0));
    if (strcmp(name, "locate") == 0)
        return make(fs, parent, name, CONTROL_LOCATE, S_IFDIR | 0555);
    for (size_t i = 0; i < ARRAY_COUNT(reports); i++)
        if (strcmp(name, reports[i]) == 0)
            return make(fs, parent, name, CONTROL_REPORT, S_IFREG | 0444);
    return NULL;
}

bool control_name(const struct inode *parent, const char *name)
{
    return parent->control != CONTROL_NONE ||
           (parent == parent->fs->root && strcmp(name, NAMES_RESERVED) == 0);
}

int new_name_key(struct inode *parent, const char *name, struct slice *ret_key)
{
    if (parent == NULL)
        return -ESTALE;
    if (parent->removed)
        return -ENOENT;
    if (control_name(parent, name))
        return -EPERM;
    directory_used(parent);
    return name_join(inode_prefix(parent), slice_str(name), ret_key);
}

int missing_name_key(struct inode *parent, const char *name, struct slice *ret_key)
{
    return parent != NULL && parent->is_in_trash ? -ENOENT : new_name_key(parent, name, ret_key);
}

static void unescape(char *text)
{
    char *to = text;
    for (const char *from = text; *from; from++) {
        if (strncmp(from, "%2F", 3) == 0 || strncmp(from, "%2f", 3) == 0) {
            *to++ = '/';
            from += 2;
        } else {
            *to++ = *from;
        }
    }
    *to = 0;
}

int control_open(struct inode *inode, struct handle *handle)
{
    struct fs *fs = inode->fs;
    struct slice name = key_last_of(inode_key(inode));
    struct slice parent = key_last_of(key_parent_of(inode_key(inode)));
    char what[2 * TOYSTORE_COMPONENT_SIZE_MAX];
    if (slice_equal(parent, slice_str("locate")))
        snprintf(what, sizeof what, "locate %.*s", (int)name.size, (const char *)name.data);
    else
        snprintf(what, sizeof what, "%.*s", (int)name.size, (const char *)name.data);
    unescape(what);
    char *text = fs->config.report(fs->config.arg, what);
    if (text == NULL)
        return -EIO;
    size_t size = strlen(text); /* a line, as a shell has it */
    handle->text = base_realloc(text, size + 2);
    memcpy(handle->text + size, "\n", 2);
    /* sendfile(2) reads through the page cache, which ends at the size. So while a report is open,
     * its size is that of the longest text; handle_free() resets it. */
    inode->report_opens++;
    inode->seen.attributes.size = max_u64(inode->seen.attributes.size, size + 1);
    if (fs->config.invalidate)
        fs->config.invalidate(fs->config.arg, inode->id);
    return 0;
}

void control_list(struct inode *inode, uint64_t offset, fs_entry_fn *entry, void *arg)
{
    static const char *const names[] = {"members", "ring",      "status", "metrics",
                                        "locate",  "conflicts", "at"};
    if (inode->control != CONTROL_ROOT)
        return;
    for (uint64_t i = offset > 2 ? offset - 2 : 0; i < ARRAY_COUNT(names); i++) {
        struct slice key;
        if (name_join(inode_key(inode), slice_str(names[i]), &key) < 0)
            return;
        struct fs_entry named = {
            .attr = {.st_ino = ino_of_key(key), .st_mode = i < 4 ? S_IFREG : S_IFDIR}};
        slice_free(key);
        if (!entry(arg, names[i], &named, i + 3))
            return;
    }
}
