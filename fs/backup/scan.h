/* One walk over a directory tree, kept in memory.
 *
 * A backup decides everything from one scan, so its deletion list and its files cannot disagree.
 * The scan holds on to each directory: a directory that is renamed afterwards can still be read. */
#ifndef TOYSTORE_FS_BACKUP_SCAN_H
#define TOYSTORE_FS_BACKUP_SCAN_H

#include "backup/index.h"
#include "client/lost_files.h"

struct scan_directory {
    struct vfs_node *node;
    struct stat attr; /* read before the directory was listed */
    bool is_in_cut;   /* it is read from a receiver's cut (client/overlay/overlay.h) */
};

enum scan_mark {
    SCAN_UNCHANGED,
    SCAN_CHANGED,  /* to be copied */
    SCAN_VANISHED, /* listed, but gone or replaced by another kind when it was to be read */
    SCAN_LOST,     /* unreadable because of an acknowledged loss */
};

struct scan_entry {
    char *path;         /* clean */
    size_t parent;      /* position of the enclosing directory */
    struct stamp stamp; /* with VFS_LIST_NAMES only inode and kind, except for directories */
    enum scan_mark mark;
    struct scan_directory *directory; /* NULL: another kind, vanished or lost */
};

struct scan {
    struct scan_entry *entries; /* depth first; entries[0] is the top directory, "" */
    size_t count, capacity;
    enum vfs_list_detail detail;
    bool top_is_stored; /* false for a root directory whose attributes nobody has set */
    unsigned errors;    /* each was printed; unless 0, a missing path proves nothing */
};

/* Walks the tree below `top` depth first, and records its entries in `scan`. If `only` is not "",
 * the scan is limited to that path, the directories above it and the files below it. Sockets are
 * left out, with a message for each if `report_sockets` is set. If `io` has an overlay, the
 * nodes of the scan may belong to several vfs; see vfs_of(). */
void scan_tree(struct scan *scan, struct store_io *io, struct vfs_node *top, const char *only,
               enum vfs_list_detail detail, bool report_sockets);
/* Like scan_tree() of the whole tree, but marks the entries of `lost` instead of failing on them.
 */
void scan_tree_with_losses(struct scan *scan, struct store_io *io, struct vfs_node *top,
                           const struct lost_files *lost, enum vfs_list_detail detail,
                           bool report_sockets);
const char *scan_entry_name(const struct scan_entry *entry);
void scan_free(struct scan *scan);

#endif
