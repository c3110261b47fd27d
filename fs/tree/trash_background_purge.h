/* trash_background_purge: the background task by which a storage node empties the trash
 * (protocol/trees.md#claims).
 *
 * It reads the trash list every 10 s, and takes one entry at a time that has no owner, or whose
 * owner has stopped renewing it. Once a minute it adds the trees that the list lacks. */
#ifndef TOYSTORE_FS_TREE_TRASH_BACKGROUND_PURGE_H
#define TOYSTORE_FS_TREE_TRASH_BACKGROUND_PURGE_H

#include "fs/core/store/store_interface.h"

/* Starts emptying the trash in the background. Call it on the thread of the store `face`. The work
 * stops when face->leftovers shows that the process is about to end. */
struct trash_keeper *trash_keeper_start(const struct store_face *face);
/* Stops emptying the trash on this node while its store keeps running. The background task `keeper`
 * frees itself. */
void trash_keeper_dismiss(struct trash_keeper *keeper);
/* Frees the background task that empties the trash, after its store has stopped. Accepts NULL. */
void trash_keeper_free(struct trash_keeper *keeper);

#endif
