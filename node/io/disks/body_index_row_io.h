/* body_index_row_io: reads and writes rows of a store for the body stores. Rows are copied, so the
 * caller may write to the store while it uses them. Errors are the store's. */
#ifndef TOYSTORE_IO_DISKS_BODY_INDEX_ROW_IO_H
#define TOYSTORE_IO_DISKS_BODY_INDEX_ROW_IO_H

#include <toystore/store.h>

#include "base/arena.h"
#include "core/state/event.h"

struct index_page {
    size_t limit; /* most rows to read; set by the caller */
    struct scan_pair *pairs;
    size_t count;
    bool more;
    struct arena arena;
};

/* Appends to `page`, up to its limit, the store's rows from `first` on that are above `after` and
 * below `end` (empty: no bound). Sets page->more if further rows follow. */
int index_page_read(struct index_page *page, struct toystore_store *store,
                    enum toystore_space space, struct slice first, struct slice after,
                    struct slice end);
void index_page_to_event(const struct index_page *page, struct core_event *event);
void index_page_free(struct index_page *page);

/* Calls `row` for each row that starts with `prefix`, until it returns an error. */
int index_walk(struct toystore_store *store, enum toystore_space space, struct slice prefix,
               int (*row)(void *arg, struct slice key, struct slice value), void *arg);
/* Reads the row `key` into a new blob in *ret_value. Returns -ENOENT if there is no such row.
 * `ret_value` may be NULL. */
int index_read(struct toystore_store *store, enum toystore_space space, struct slice key,
               struct blob **ret_value);
/* Writes `writes` and `rows` as one batch. */
int index_write(struct toystore_store *store, const struct toystore_write *writes, size_t count,
                const struct batch *rows);

#endif
