/* The paths of the directories that mirrors send. The names of their snapshots have only a hash of
 * the path, so each has the record .toystore/config/mirror-HASH, from protocol version 8 on. */
#ifndef TOYSTORE_FS_CLIENT_SETTINGS_MIRROR_SOURCES_H
#define TOYSTORE_FS_CLIENT_SETTINGS_MIRROR_SOURCES_H

#include "client/client.h"
#include "client/files/blocking_store_io.h"

/* Stores the path of a mirror's source in the cluster. Ignores errors: it only saves a search. */
void mirror_source_record(struct store_client *client, const char *directory);
/* Reads the path of a mirror's source directory, given its hash, into ret->text; "" if none is
 * recorded. Returns 0 or a negative errno. The caller clears *ret. */
int mirror_source_read(struct store_io *io, uint32_t hash, struct reply *ret);

#endif
