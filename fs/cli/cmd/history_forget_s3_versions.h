/* The part of `toystore history --forget` for a path in a versioned bucket. Each object version has
 * a data file that no path reaches (protocol/object-versions.md#annexes), and snapshots keep that
 * too.
 *
 * A function that returns false has printed the cause and set cli->client.exit_status. */
#ifndef TOYSTORE_FS_CLI_CMD_HISTORY_FORGET_S3_VERSIONS_H
#define TOYSTORE_FS_CLI_CMD_HISTORY_FORGET_S3_VERSIONS_H

#include "base/map.h"
#include "cli/cli.h"
#include "client/files/file_version.h"
#include "rules/snapshot_settings.h"
#include "vfs/versions/versions.h"

/* The data file of an S3 object version that a snapshot has, and that has been deleted since. */
struct deleted_version {
    struct op_id identity;
    struct file_version data;
};

/* The object versions of one key, now and in the snapshots. Starts zeroed. */
struct key_versions {
    /* The object's deleted versions. The extra element detects that there are too many to erase. */
    struct deleted_version deleted[SNAPSHOT_FORGOTTEN_MAX + 1];
    size_t deleted_count;
    /* FILEIDs of the files that first stored the deleted versions' chunks, which clones share. Each
     * appears once. */
    struct op_id origins[SNAPSHOT_FORGOTTEN_MAX + 1];
    size_t origin_count;
    bool has_versions; /* true if the object has versions, now or in a snapshot */

    /* The ids of the object versions that still exist. Private, as are the fields below. */
    struct map live;
    size_t noncurrent, unlisted, unreadable;
    struct version_id oldest; /* ID of the oldest noncurrent version */
    ino_t bucket;             /* inode number of the first bucket in which the path had versions */
    /* Path of the S3 bucket, and the object's key in it; NULL until a bucket is found. */
    char *bucket_path, *key;
    bool is_untidy;
    unsigned polls;
};

/* Reads the S3 object versions that the path given to `toystore history --forget` has now. Call it
 * before reading any snapshot. On failure, prints the cause and returns false. */
bool key_versions_read_live(struct cli *cli, struct key_versions *versions);
/* Adds to `versions` the S3 object versions that `path` has in the snapshot `time_us` and that are
 * deleted now. Sets *ret_shows_live if the snapshot's file at `path` equals a version that still
 * exists. */
bool key_versions_collect(struct cli *cli, struct key_versions *versions, const char *path,
                          uint64_t time_us, bool *ret_shows_live);
/* Sets *ret to the path that the S3 object of `versions` has in the snapshot `time_us`, where its
 * bucket may have another name, or to NULL if the bucket is absent. The caller frees *ret. Call
 * this after key_versions_collect() of the user's path in all snapshots. On failure, prints the
 * cause and returns false. */
bool key_versions_find_path(struct cli *cli, struct key_versions *versions, uint64_t time_us,
                            char **ret);
/* Prints which old contents of the key remain after the deleted versions have been erased, and what
 * to do about them. Returns true if there are any. */
bool key_versions_report_remains(const struct cli *cli, const struct key_versions *versions);
void key_versions_free(struct key_versions *versions);

#endif
