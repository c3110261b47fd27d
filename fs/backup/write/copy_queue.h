/* Hands out the changed entries of a scan in order, and looks the next ones up meanwhile. Otherwise
 * each small file would cost a round trip. */
#ifndef TOYSTORE_FS_BACKUP_WRITE_COPY_QUEUE_H
#define TOYSTORE_FS_BACKUP_WRITE_COPY_QUEUE_H

#include "backup/write/tree_scan.h"

enum { COPY_QUEUE_SIZE = 32 };

struct copy_entry {
    char *path;
    struct row row;
    uint64_t position;       /* position of `row` in its table, for row_table_store() */
    struct vfs_node *parent; /* the entry's directory; NULL for the root, or if it was removed */
    struct reply found;      /* result of the entry's lookup, which may be in progress */
};

/* The changed entries of a scan, prefetched. Starts zeroed, except for `scan` and `cursor.rows`. */
struct copy_queue {
    const struct tree_scan *scan;
    struct row_cursor cursor;
    uint64_t vanished; /* number of rows that the scan had already marked ROW_VANISHED */

    /* The remaining fields are private. `entries` is a ring of the prefetched changed files. */
    struct copy_entry entries[COPY_QUEUE_SIZE];
    uint64_t started, taken, released;
    struct open_directory *directories; /* the directories above the cursor, indexed by depth */
    size_t depth, capacity;
};

/* Returns the next changed file or directory to archive, valid until the next call, or NULL at the
 * end. Skips everything below a directory that cannot be read. */
struct copy_entry *copy_queue_next(struct copy_queue *queue);
/* Starts a new lookup of the entry's file, whose result arrives in entry->found. */
void copy_entry_look_up(struct copy_entry *entry);
/* Waits for the lookups in progress, and frees the queue. */
void copy_queue_end(struct copy_queue *queue);

#endif
