/* One walk over a directory tree in name order, merged with the index into a table (path_table.h).
 *
 * A backup decides everything from one scan, so its deletion list and its files cannot disagree.
 * The scan keeps a handle of each directory, which can therefore be read after a rename. */
#ifndef TOYSTORE_FS_BACKUP_WRITE_TREE_SCAN_H
#define TOYSTORE_FS_BACKUP_WRITE_TREE_SCAN_H

#include "backup/write/path_table.h"
#include "backup/directory_settings.h"
#include "client/losses/lost_files.h"

struct tree_scan_options {
    enum vfs_list_detail detail;
    /* Files acknowledged as lost, to mark instead of failing on them; may be NULL. */
    const struct lost_files *lost;
    /* The cluster's quotas and storage classes, or NULL. A directory that has any gets a different
     * change stamp (file_change_stamp.h), so that an incremental backup notices when they are
     * removed. */
    const struct settings *settings;
    /* True for a backup's first scan, which reports skipped sockets, and counts files that an
     * automatic snapshot has omitted as errors. It also marks directories with a quota or class as
     * changed, because every archive has all settings. */
    bool is_first_pass;
};

/* The result of one walk over the tree that is backed up. A zeroed scan can be freed. */
struct tree_scan {
    struct store_io *io;
    struct row_table *rows; /* the table that the scan has filled; borrowed */
    enum vfs_list_detail detail;
    bool top_is_stored; /* false for the store's root if its attributes were never set */
    unsigned errors; /* number of errors, each printed; unless 0, a missing path may still exist */
    /* Numbers of scanned paths that, respectively, are in the backup index, were reverted by data
     * loss, and are S3 buckets. A step that concerns such paths is skipped if there are none. */
    uint64_t known_count, set_back_count, bucket_count;
    /* Number of paths in the backup index that are now missing, have another type, or name a
     * different directory. */
    uint64_t replaced_count;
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
