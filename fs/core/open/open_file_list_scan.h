/* open_file_list_scan: lists the records below KEY_OPEN_LISTS or KEY_GARBAGE_LISTS, page by page.
 */
#ifndef TOYSTORE_FS_CORE_OPEN_OPEN_FILE_LIST_SCAN_H
#define TOYSTORE_FS_CORE_OPEN_OPEN_FILE_LIST_SCAN_H

#include "fs/core/store/store_interface.h"

#include "wire/types.h"

/* The caller sets all members, and keeps the struct until `done`. */
struct list_reader {
    const struct store_face *face;
    const char *prefix;
    void (*on_list)(struct list_reader *reader, struct op_id id, struct toystore_op version);
    /* Called once, possibly before list_reader_start() returns. If `error` is 0, `on_list` has
     * received every stored list that existed throughout the scan. */
    void (*done)(struct list_reader *reader, int error);
};

void list_reader_start(struct list_reader *reader);

#endif
