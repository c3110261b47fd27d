/* The index of incremental backups: a stamp for each path that the chain of archives restores.
 *
 * The stamps are in a scratch space, whose error the caller checks before it uses a result. */
#ifndef TOYSTORE_FS_BACKUP_WRITE_INCREMENTAL_INDEX_H
#define TOYSTORE_FS_BACKUP_WRITE_INCREMENTAL_INDEX_H

#include "backup/format/archive_label.h"
#include "backup/write/path_table.h"

#include <stdio.h>

enum { INDEX_CLUSTER_SIZE = 65 };

/* Each release reads the formats up to its own. Both formats hold everything in struct index. */
enum index_format {
    INDEX_FORMAT_UNCHAINED, /* the older format, for clusters at protocol version 5 */
    INDEX_FORMAT_CHAINED
};

struct index {
    struct row_table files; /* attributes of each file already backed up, by clean path */
    /* Entries for S3 settings and object versions (bucket_index_entries.h). */
    struct row_table versions;
    /* The next archive's place in the chain, without its id; next.chain is 0 until one is
     * chosen. */
    struct chain_link next;
    char cluster[INDEX_CLUSTER_SIZE]; /* the cluster's id; "" if written before release 0.3.0 */
    uint64_t last_loss; /* id of the last data loss acknowledged before the backup, or 0 */
    /* Unix time at which a piped backup began, to record once it is confirmed; or 0. */
    int64_t began_s;
};

/* Returns an empty backup index, which keeps its entries in `scratch`. */
struct index index_new(struct scratch *scratch);
/* Frees the entries of an index, which may be zeroed. */
void index_free(struct index *index);
/* Merges `other` into `index`, so that the result is valid whichever of the two describes the chain
 * of archives. A path on which they differ gets attributes that match no file, so the next backup
 * copies or deletes it, and may follow the last archive of either. */
void index_merge(struct index *index, struct index *other);

enum index_verdict { INDEX_VALID, INDEX_NOT_AN_INDEX, INDEX_CORRUPT };
/* Reads an index from `in` into *ret, and returns whether it is valid, corrupt or not an index.
 * *ret_directory is the directory that was backed up, or NULL. The caller frees both results,
 * whatever the verdict, and checks ferror(). If `scratch` is NULL, the stamps are only verified. */
enum index_verdict index_decode(FILE *in, struct scratch *scratch, char **ret_directory,
                                struct index *ret);
/* Writes the index, and the name of the directory that was backed up, to `out`. The caller checks
 * ferror(). The cluster id and index->next can be lost if the index has no entry for "", which
 * every complete backup leaves. */
void index_encode(FILE *out, enum index_format format, const char *directory, struct index *index);

#endif
