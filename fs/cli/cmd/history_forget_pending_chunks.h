/* The part of `toystore history --forget` for chunks that are not deleted yet
 * (protocol/open-files.md#garbage).
 *
 * An erasure covers only deleted chunks, so the command first waits for the garbage lists. If an
 * open file keeps some of the data, it fails before it has changed anything. Once the snapshots had
 * forgotten the file, a second run could not find it, and they would retain its chunks. */
#ifndef TOYSTORE_FS_CLI_CMD_HISTORY_FORGET_PENDING_CHUNKS_H
#define TOYSTORE_FS_CLI_CMD_HISTORY_FORGET_PENDING_CHUNKS_H

#include "client/client.h"
#include "rules/snapshot_settings.h"

/* The files that are to be erased: those listed, and any whose last name was the path, as it
 * resolves now or in one of the snapshots. */
struct erased_files {
    const char *path;
    const uint64_t *times_us; /* the times of the snapshots in which `path` is also resolved */
    size_t time_count;
    /* The files to erase, by id; an item's `until_us` is 0 unless the file is deleted. */
    const struct forgotten *list;
    size_t count;
};

/* Waits until the chunks that are now queued for deletion are deleted, except those that open files
 * keep. Returns EXIT_DONE if none of `files` has such chunks left. Otherwise prints `outcome` with
 * the cause and the remedy, and returns the exit status. */
int garbage_await(struct store_client *client, const struct erased_files *files,
                  const char *outcome);

#endif
