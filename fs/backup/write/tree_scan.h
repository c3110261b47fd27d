/* One walk over a directory tree in name order, merged with the index into a table (row_table.h).
 *
 * A backup decides everything from one scan, so its deletion list and its files cannot disagree.
 * The scan keeps a handle of each directory, which can therefore be read after a rename. */
#ifndef TOYSTORE_FS_BACKUP_TREE_SCAN_H
#define TOYSTORE_FS_BACKUP_TREE_SCAN_H

#include "backup/write/row_table.h"
#include "backup/settings.h"
#include "client/losses/lost_files.h"

struct tree_scan_options {
    enum vfs_list_detail detail;
    const struct lost_files *lost; /* marks these files instead of failing on them; may be NULL */
    /* A directory that has settings gets another stamp, so that an incremental backup notices when
     * it loses them. May be NULL. */
    const struct settings *settings;
    /* Names sockets, which are always left out, and counts the omissions of an automatic snapshot
     * as errors. Marks directories with settings as changed: every archive has all settings. */
    bool is_first_pass;
};

/* The result of one walk over the tree that is backed up. A zeroed scan can be freed. */
struct tree_scan {
    struct store_io *io;
    struct row_table *rows; /* borrowed */
    enum vfs_list_detail detail;
    bool top_is_stored; /* false for a root directory whose attributes nobody has set */
    unsigned errors;    /* each was printed; unless 0, a missing path proves nothing */
    /* Numbers of rows, by which a step can tell that it has nothing to do. */
    uint64_t known_count, set_back_count, bucket_count;
    uint64_t replaced_count; /* known, but missing, of another kind, or another directory */
    struct scratch_array handles;
};

/* Walks the tree below `top`, and merges each path into `rows`, keeping the attributes that the
 * backup index has for it. A file that the previous scan marked ROW_LOST keeps that mark. */
void tree_scan_run(struct tree_scan *scan, struct store_io *io, struct vfs_node *top,
                   struct row_table *rows, struct tree_scan_options options);
/* Looks up the scanned directory `row` into the zeroed `reply`, like vfs_stat(). Returns 0 or a
 * negative errno. The resulting vfs_node may belong to another snapshot's vfs; use vfs_of(). */
int tree_scan_open(const struct tree_scan *scan, const struct row *row, struct reply *reply);
void tree_scan_free(struct tree_scan *scan);

#endif
