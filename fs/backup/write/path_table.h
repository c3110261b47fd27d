/* The table from which a backup decides everything: one row for each path that the index or the
 * last scan of the tree has, in the order of path_compare().
 *
 * The table is in a scratch space (base/scratch_file.h), and is only ever read from first to last,
 * so its size costs no memory. After an error of the space it seems to end early. */
#ifndef TOYSTORE_FS_BACKUP_WRITE_PATH_TABLE_H
#define TOYSTORE_FS_BACKUP_WRITE_PATH_TABLE_H

#include "backup/write/file_change_stamp.h"
#include "base/scratch_file.h"

enum row_mark {
    ROW_UNLISTED, /* the scan did not find the path */
    ROW_UNCHANGED,
    ROW_CHANGED,  /* the file is to be copied into the archive */
    ROW_VANISHED, /* the file was listed, but gone or of another type when it was read */
    ROW_LOST,     /* the file is unreadable because of an acknowledged data loss */
};

/* Where the indexed attributes of a row (row.known) come from. */
enum row_stamp_state {
    ROW_STAMP_INHERITED, /* the indexed attributes are from an earlier backup */
    ROW_STAMP_OUTDATED,  /* the file differs from the index, but vanished before it was read */
    ROW_STAMP_COPIED,    /* the indexed attributes are those of a member of this archive */
};

struct row {
    struct stamp known; /* the file's attributes in the backup index; valid if `is_known` */
    /* The attributes that the scan found; with VFS_LIST_NAMES, only a file's inode and type. */
    struct stamp seen;
    uint64_t handle; /* if `is_directory`: offset of its saved handle, for tree_scan_open() */
    /* An enum row_mark: whether the path is unchanged, changed, gone or lost. */
    uint8_t mark;
    uint8_t stamp_state; /* an enum row_stamp_state: where `known` comes from */
    bool is_known;
    bool is_directory; /* true for a directory that the scan has entered */
    bool is_bucket;    /* true if the path is an S3 bucket, or was one when last listed */
    /* True while a decision that takes several passes over the table has this row shortlisted. */
    bool is_candidate;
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
/* Frees the rows, and leaves the table empty and usable. Accepts a zeroed one. */
void row_table_free(struct row_table *rows);

/* Reads a table. It holds the current row and those of its ancestors, and stores each one that the
 * caller has changed when it leaves that row behind. Starts zeroed, except for `rows`:
 *
 *     for (struct row_cursor at = {.rows = rows}; row_cursor_next(&at);)
 */
struct row_cursor {
    struct row_table *rows;
    struct row *row; /* the current row; NULL before the first one and at the end */
    const char *path;
    uint64_t position;
    size_t depth; /* number of rows held: the current one and its ancestors */

    /* The remaining fields are private. `levels` has the current row and its ancestors. */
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
/* Returns a second cursor, which starts at the row after the current row of `at`. */
struct row_cursor row_cursor_fork(const struct row_cursor *at);
/* Frees the storage of the rows before the cursor. The caller must not have changed them. */
void row_cursor_discard_passed(const struct row_cursor *at);
/* Stores the changed rows, and frees the cursor, which is then at the end. */
void row_cursor_end(struct row_cursor *at);

#endif
