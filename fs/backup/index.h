/* The index of incremental backups: a stamp for each path that the chain of archives restores.
 *
 * A file is unchanged if its whole stamp is equal; times are never compared for order, so wrong
 * clocks do no harm. A stamp must be taken before the file is read: a stamp that is too old only
 * makes the next backup copy the file again. */
#ifndef TOYSTORE_FS_BACKUP_INDEX_H
#define TOYSTORE_FS_BACKUP_INDEX_H

#include "base/map.h"
#include "backup/label.h"

#include <stdio.h>
#include <sys/stat.h>

/* A stamp of zeros matches no file and no kind of file. */
struct stamp {
    uint64_t inode, size, links;
    int64_t ctime_ns, mtime_ns;
    uint32_t mode;
    uint32_t content_version; /* differs after a write, even if the writer's clock stood still */
    bool is_kept;             /* the store lacks the path, but may have lost it; see kept_paths.h */
    bool is_set_back;         /* the chain has a later version than this one; see kept_paths.h */
};

enum { INDEX_CLUSTER_SIZE = 65 };

/* Each release reads the formats up to its own. Both formats hold everything in struct index. */
enum index_format {
    INDEX_FORMAT_UNCHAINED, /* that of protocol version 5 */
    INDEX_FORMAT_CHAINED
};

struct index {
    struct map stamps;      /* clean path -> struct stamp */
    struct chain_link next; /* of the next archive, without its id; chain 0: not chosen yet */
    char cluster[INDEX_CLUSTER_SIZE]; /* its id; "" in the index of a release before 0.3.0 */
    uint64_t last_loss; /* the id of the last one that was acknowledged before the backup, or 0 */
    int64_t began_s;    /* when the backup began, if its confirmation is to record that; or 0 */
};

struct stamp stamp_of(const struct stat *attr, uint32_t content_version);
bool stamp_equal(const struct stamp *a, const struct stamp *b);
/* Returns true if both stamps are of directories, or neither is, so that restoring `now` does not
 * require deleting `before` first. Returns false if the kind of `before` is unknown. */
bool stamp_same_kind(const struct stamp *before, const struct stamp *now);

const struct stamp *index_get(const struct index *index, const char *path); /* or NULL */
void index_put(struct index *index, const char *path, struct stamp stamp);
void index_remove(struct index *index, const char *path);
void index_free(struct index *index);
/* Merges `other` into `index`, so that the result is valid whichever of the two describes the chain
 * of archives. A path on which they differ gets a stamp that matches nothing, so the next backup
 * copies or deletes it, and may follow the last archive of either. */
void index_merge(struct index *index, const struct index *other);

enum index_verdict { INDEX_VALID, INDEX_NOT_AN_INDEX, INDEX_CORRUPT };
/* Reads an index from `in` into *ret, and returns whether it is valid, corrupt or not an index.
 * *ret_directory is the directory that was backed up, or NULL. The caller frees both results,
 * whatever the verdict, and checks ferror(). */
enum index_verdict index_decode(FILE *in, char **ret_directory, struct index *ret);
/* Writes the index, and the name of the directory that was backed up, to `out`. The caller checks
 * ferror(). The cluster and the link can be lost if the index has no stamp of "", which every
 * complete backup leaves. */
void index_encode(FILE *out, enum index_format format, const char *directory,
                  const struct index *index);

#endif
