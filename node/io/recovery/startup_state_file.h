/* startup_state_file: the state that a node needs even if its database has lost it: its identity,
 * its last start, and the layouts. These pairs of TOYSTORE_META are copied beside the database,
 * alternately to START.0 and START.1. */
#ifndef TOYSTORE_IO_RECOVERY_STARTUP_STATE_FILE_H
#define TOYSTORE_IO_RECOVERY_STARTUP_STATE_FILE_H

#include <toystore/store.h>

#include "base/buf.h"
#include "base/map.h"
#include "core/core.h"

struct start_file {
    /* Directory of the startup state files, START.0 and START.1; NULL if none are kept. */
    const char *directory;
    struct blob *read;       /* content of the newest startup state file, as read at start-up */
    struct scan_pair *pairs; /* keys and values decoded from `read`; they point into it */
    size_t pair_count;
    /* Key -> struct blob *: the store's current values of the keys that the file copies. */
    struct map now;
    uint64_t serial;
    bool dirty;
};

void start_file_open(struct start_file *start, struct toystore_store *store, const char *directory);
void start_file_note(struct start_file *start, const struct toystore_write *write);
/* Encodes the current keys and values as the next startup state file, and clears `dirty`. Returns
 * the bytes to write once the store is synced, or NULL if nothing has changed. Any thread may pass
 * them to start_file_write(). */
struct blob *start_file_take(struct start_file *start);
int start_file_write(const struct start_file *start, const struct blob *bytes);
void start_file_free(struct start_file *start);

#endif
