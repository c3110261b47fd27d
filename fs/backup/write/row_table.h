/* The table from which a backup decides everything: one row for each path that the index or the
 * last scan of the tree has, in the order of path_compare().
 *
 * The table is in a scratch space (base/scratch.h), and is only ever read from first to last, so
 * its size costs no memory. After an error of the space it seems to end early. */
#ifndef TOYSTORE_FS_BACKUP_ROW_TABLE_H
#define TOYSTORE_FS_BACKUP_ROW_TABLE_H

#include "backup/write/stamp.h"
#include "base/scratch.h"

enum row_mark {
    ROW_UNLISTED, /* the scan lacks the path */
    ROW_UNCHANGED,
    ROW_CHANGED,  /* to be copied */
    ROW_VANISHED, /* listed, but gone or replaced by another kind when it was to be read */
    ROW_LOST,     /* unreadable because of an acknowledged loss */
};

/* How the stamp `known` of a row relates to the file. */
enum row_stamp_state {
    ROW_STAMP_INHERITED, /* it is from an earlier backup */
    ROW_STAMP_OUTDATED,  /* the file differs from it, but had vanished when it was to be read */
    ROW_STAMP_COPIED,    /* it belongs to a member of this archive */
};

struct row {
    struct stamp known;  /* in the index, if `is_known` */
    struct stamp seen;   /* by the scan. With VFS_LIST_NAMES, only inode and kind of a file */
    uint64_t handle;     /* if `is_directory`; see tree_scan_open() */
    uint8_t mark;        /* enum row_mark */
    uint8_t stamp_state; /* enum row_stamp_state */
    bool is_known;
    bool is_directory; /* that the scan has entered */
    bool is_bucket;    /* if the scan lacks the path: when it was last listed */
    bool is_candidate; /* for a decision that takes several passes, and false between these */
};

/* Rows in the order of their paths. Starts zeroed, except for `scratch`. */
struct row_table {
    struct scratch *scratch;
    uint64_t count;
    struct scratch_array bytes;
    struct buf last_path;
};

static inline bool row_is_present(const struct row *row)
{
    return row->mark != ROW_UNLISTED && row->mark != ROW_VANISHED;
}

static inline bool row_is_missing(const struct row *row)
{
    return row->is_known && !row_is_present(row);
}

/* Appends a row. `path` must sort after the path of the last row. */
void row_table_append(struct row_table *rows, const char *path, const struct row *row);
/* Overwrites the row at a cursor's `position`. */
void row_table_store(struct row_table *rows, uint64_t position, const struct row *row);
/* Leaves the table empty and usable. Accepts a zeroed one. */
void row_table_free(struct row_table *rows);

/* Reads a table. It holds the current row and those of its ancestors, and stores each one that the
 * caller has changed when it leaves that row behind. Starts zeroed, except for `rows`:
 *
 *     for (struct row_cursor at = {.rows = rows}; row_cursor_next(&at);)
 */
struct row_cursor {
    struct row_table *rows;
    struct row *row; /* NULL before the first one and at the end */
    const char *path;
    uint64_t position;
    size_t depth; /* the number of rows that it holds */

    /* Private. */
    struct row_level *levels;
    size_t capacity;
    uint64_t next;
    struct buf text;
};

/* Moves to the next row. At the end, calls row_cursor_end() and returns false. */
bool row_cursor_next(struct row_cursor *at);
/* Moves forward until the cursor is not before `path`. Returns the row of that path, or NULL. */
struct row *row_cursor_seek(struct row_cursor *at, const char *path);
/* Returns the row of the directory `steps` levels above the cursor's path (0: the row of that path
 * itself), or NULL if that is above the root. */
struct row *row_cursor_above(const struct row_cursor *at, size_t steps);
/* Returns a second cursor, whose first row is the next one of `at`. */
struct row_cursor row_cursor_fork(const struct row_cursor *at);
/* Frees the storage of the rows before the cursor. The caller must not have changed them. */
void row_cursor_discard_passed(const struct row_cursor *at);
/* Stores the changed rows, and frees the cursor, which is then at the end. */
void row_cursor_end(struct row_cursor *at);

#endif
