/* directory: a node's data directory: whose it is, and the store in it. */
#ifndef TOYSTORE_DIRECTORY_H
#define TOYSTORE_DIRECTORY_H

#include <toystore/toystore.h>

#include "io/driver.h"

struct opened_store {
    struct toystore_store *store; /* NULL: the node is a client */
    bool repaired;                /* it was damaged: what it still holds may be old */
    bool lossless;                /* but its repair has kept all fsynced data */
    bool labelled;                /* it is in a directory with the file CLUSTER */
};

/* Opens the data directory: creates it, waits for a process that is releasing it, and salvages a
 * corrupt database. `callbacks` gives log and arg. Errors, with a message in `error`: -EBUSY if it
 * is in use; -EPROTO if it is of another cluster, another store or a newer release; -ENOTEMPTY if
 * it has foreign files; -ESTALE if it is a duplicate of a running node's. */
int directory_open(const struct toystore_config *config, const struct driver_options *callbacks,
                   struct opened_store *ret, char *error, size_t error_size);
/* Marks this process as stopping until it ends, so that directory_open() in another one waits for
 * it longer. `data` may be NULL. Call it on any thread. */
void directory_note_stopping(const char *data);
/* Raises the format of a labelled directory to the one that the active protocol `version` calls
 * for, so that older releases refuse the directory. Returns 0 or a negative errno. */
int directory_note_protocol(const char *data, unsigned version);
/* Marks a labelled directory as the duplicate of a running node, and appends the remedy to `reason`.
 * directory_open() refuses it until the administrator removes the mark. */
void directory_note_duplicate(const char *data, char *reason, size_t reason_size);

#endif
