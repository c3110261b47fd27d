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

/* Makes the directory when it is not there, waits for a holder that is ending, repairs what is
 * damaged. `callbacks` gives log and arg. -EBUSY in use, -EPROTO another cluster's, another
 * store's or a newer toystore's, -ENOTEMPTY somebody else's files, -ESTALE a duplicate; the words
 * name the option. */
int directory_open(const struct toystore_config *config, const struct driver_options *callbacks,
                   struct opened_store *ret, char *error, size_t error_size);
/* Raises the format of a labelled directory to the one that the active protocol `version` calls
 * for, so that older releases refuse the directory. Returns 0 or a negative errno. */
int directory_note_protocol(const char *data, unsigned version);
/* Marks a labelled directory as the duplicate of a running node, and appends the remedy to `reason`.
 * directory_open() refuses it until the administrator removes the mark. */
void directory_note_duplicate(const char *data, char *reason, size_t reason_size);

#endif
