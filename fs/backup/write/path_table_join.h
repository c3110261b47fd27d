/* Finds the rows of a table (path_table.h) that are of the same file as other rows, such as hard
 * links and former names. It sorts both sides by file, and merges them. */
#ifndef TOYSTORE_FS_BACKUP_WRITE_PATH_TABLE_JOIN_H
#define TOYSTORE_FS_BACKUP_WRITE_PATH_TABLE_JOIN_H

#include "backup/write/path_table.h"

/* Returns the row's join key (its indexed or scanned attributes), or NULL to leave the row out. */
typedef const struct stamp *row_stamp_fn(const struct row *row);

struct row_join {
    row_stamp_fn *offers, *seeks;
    bool compares_content; /* true to match rows by inode, size and mtime; false by inode alone */
    /* Called in table order for each row whose join key from seeks() equals any row's join key from
     * offers(). */
    void (*on_match)(void *arg, struct row_cursor *at);
    void *arg;
};

void row_table_join(struct row_table *rows, const struct row_join *join);

#endif
