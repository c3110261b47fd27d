/* One walk over a directory tree; see scan.h. */
#include "backup/scan.h"

#include "client/overlay/overlay.h"
#include "fs/core/store/fs_priv.h"
#include "vfs/vfs_snapshots.h"

#include <stdlib.h>

struct walk {
    struct scan *scan;
    struct store_io *io;
    const char *only;
    bool report_sockets;
    const struct lost_files *lost; /* may be NULL */
};

static void walk_failed(struct walk *walk, const char *path, const char *why)
{
    walk->scan->errors++;
    if (!store_io_failed(walk->io))
        report_path(path, why);
}

/* Appends an entry to the scan, and returns its position. Takes over `path`, and takes a reference
 * to `node` if it is a directory. */
static size_t append(struct scan *scan, char *path, size_t parent, const struct stat *attr,
                     uint32_t content_version, struct vfs_node *node)
{
    if (scan->count == scan->capacity) {
        scan->capacity = scan->capacity ? 2 * scan->capacity : 64;
        scan->entries = base_realloc(scan->entries, scan->capacity * sizeof *scan->entries);
    }
    struct scan_entry *entry = &scan->entries[scan->count];
    *entry = (struct scan_entry){
        .path = path, .parent = parent, .stamp = stamp_of(attr, content_version)};
    if (node && S_ISDIR(attr->st_mode)) {
        struct scan_directory directory = {.node = vfs_node_ref(node), .attr = *attr};
        entry->directory = base_copy(&directory, sizeof directory);
    }
    return scan->count++;
}

static void walk_directory(struct walk *walk, size_t position);

/* `reread` is the second attempt to read the entry, if there was one. */
static bool is_lost(const struct walk *walk, size_t parent, const char *name,
                    const struct vfs_identity *identity, const struct reply *reread)
{
    struct vfs_node *directory = walk->scan->entries[parent].directory->node;
    if (walk->lost == NULL)
        return false;
    if (reread->error < 0)
        return lost_files_have_name(walk->lost, walk->io, directory, name, reread);
    return lost_files_list_record(walk->lost, &identity->file) &&
           lost_files_have(walk->lost, walk->io, directory, name);
}

static void walk_entry(struct walk *walk, size_t parent, const struct vfs_entry *listed)
{
    struct scan *scan = walk->scan;
    char *path = path_join(scan->entries[parent].path, listed->name);
    struct reply reply = {0};
    const struct stat *attr = &listed->attr;
    struct vfs_node *node = listed->node;
    struct vfs_identity identity = listed->identity;
    int error = 0;
    /* An entry that could not be read is read again, which also yields the cause in words. */
    if (listed->error < 0 || (S_ISDIR(attr->st_mode) && node == NULL)) {
        struct vfs_path at = {.at = scan->entries[parent].directory->node, .text = listed->name};
        vfs_stat(vfs_of(at.at), at, reply_store, &reply);
        error = store_io_wait(walk->io, &reply);
        attr = error == 0 ? &reply.attr : attr;
        node = reply.node;
        identity = error == 0 ? vfs_node_identity(node) : identity;
    }
    if (is_lost(walk, parent, listed->name, &identity, &reply)) {
        size_t position = append(scan, path, parent, attr, 0, NULL);
        scan->entries[position].mark = SCAN_LOST;
    } else if (error < 0 && error != -ENOENT) {
        walk_failed(walk, path, reply.why);
        free(path);
    } else if (S_ISSOCK(attr->st_mode)) {
        if (walk->report_sockets)
            report_path(path, "socket skipped: the tar format cannot hold it");
        free(path);
    } else {
        size_t position = append(scan, path, parent, attr, identity.content_version, node);
        if (error == -ENOENT)
            scan->entries[position].mark = SCAN_VANISHED;
        else if (S_ISDIR(attr->st_mode))
            walk_directory(walk, position);
    }
    reply_clear(&reply);
}

/* Visits, in a directory above walk->only, just the one entry that leads to that path, instead of
 * listing the directory. */
static void walk_towards_only(struct walk *walk, size_t position)
{
    const char *rest = walk->only + strlen(walk->scan->entries[position].path);
    rest += *rest == '/';
    char *name = base_string(slice_of(rest, strcspn(rest, "/")));
    walk_entry(walk, position, &(struct vfs_entry){.name = name, .attr.st_mode = S_IFDIR});
    free(name);
}

static void walk_directory(struct walk *walk, size_t position)
{
    struct store_io *io = walk->io;
    const char *path = walk->scan->entries[position].path;
    assert(walk->scan->entries[position].directory != NULL);
    struct vfs_path at = {.at = walk->scan->entries[position].directory->node};
    walk->scan->entries[position].directory->is_in_cut = overlay_part_of(io, at.at) != 0;
    if (!path_is_within(path, walk->only)) {
        walk_towards_only(walk, position);
        return;
    }
    uint64_t after = 0;
    do {
        struct reply page = {0};
        vfs_list(vfs_of(at.at), at, after, walk->scan->detail, reply_store, &page);
        store_io_wait(io, &page);
        overlay_edit_page(io, at.at, path, &page);
        int error = page.error;
        if (error == 0)
            store_io_note_progress(io);
        else if (error != -ENOENT) /* a directory that has been removed is empty */
            walk_failed(walk, path, page.why);
        if (position == 0 && page.status != TOYSTORE_IO && (error == -EIO || error == -ETIMEDOUT))
            store_io_give_up(io); /* nothing at all can be read */
        for (size_t i = 0; i < page.count && !store_io_failed(io); i++)
            walk_entry(walk, position, &page.entries[i]);
        after = page.next;
        reply_clear(&page);
    } while (after != 0 && !store_io_failed(io));
}

static void walk_tree(struct walk walk, struct vfs_node *top, enum vfs_list_detail detail)
{
    struct scan *scan = walk.scan;
    struct store_io *io = walk.io;
    struct reply reply = {0};
    *scan = (struct scan){.detail = detail};
    vfs_stat(top ? vfs_of(top) : io->vfs, (struct vfs_path){.at = top}, reply_store, &reply);
    if (store_io_wait(io, &reply) < 0) {
        walk_failed(&walk, "", reply.why);
    } else {
        scan->top_is_stored = !op_none(&reply.version);
        append(scan, base_string(slice_str("")), 0, &reply.attr, 0, reply.node);
        walk_directory(&walk, 0);
    }
    scan->errors += scan->errors == 0 && store_io_failed(io);
    reply_clear(&reply);
}

void scan_tree(struct scan *scan, struct store_io *io, struct vfs_node *top, const char *only,
               enum vfs_list_detail detail, bool report_sockets)
{
    walk_tree((struct walk){scan, io, only, report_sockets, NULL}, top, detail);
}

void scan_tree_with_losses(struct scan *scan, struct store_io *io, struct vfs_node *top,
                           const struct lost_files *lost, enum vfs_list_detail detail,
                           bool report_sockets)
{
    walk_tree((struct walk){scan, io, "", report_sockets, lost}, top, detail);
}

const char *scan_entry_name(const struct scan_entry *entry)
{
    const char *slash = strrchr(entry->path, '/');
    return slash ? slash + 1 : entry->path;
}

void scan_free(struct scan *scan)
{
    for (size_t i = 0; i < scan->count; i++) {
        struct scan_entry *entry = &scan->entries[i];
        if (entry->directory)
            vfs_node_unref(entry->directory->node);
        free(entry->directory);
        free(entry->path);
    }
    free(scan->entries);
    *scan = (struct scan){0};
}
