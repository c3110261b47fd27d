/* Reads the trash list (tree/trash_list.h) for a command. */
#ifndef TOYSTORE_FS_CLIENT_FILES_TRASH_LIST_READER_H
#define TOYSTORE_FS_CLIENT_FILES_TRASH_LIST_READER_H

#include "client/files/blocking_store_io.h"
#include "tree/trash_list.h"

/* The list of trees in the trash, as read from the store. Starts zeroed. The caller clears `reply`,
 * from which the list borrows. */
struct trash_reading {
    struct reply reply;
    struct trash_list list;
};

/* Reads the trash list through `io`, replacing the contents of `reading`. Returns 0 or a negative
 * errno, with the cause in reading->reply. */
int trash_reading_fetch(struct store_io *io, struct trash_reading *reading);

#endif
