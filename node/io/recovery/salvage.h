/* salvage: replaces a corrupt database with one that has all its readable data. RocksDB itself has
 * no way out of a damaged block: every compaction that meets it fails, and then writes do. */
#ifndef TOYSTORE_IO_SALVAGE_H
#define TOYSTORE_IO_SALVAGE_H

#include "io/recovery/repair_progress.h"
#include "io/store/rocks.h"

struct salvage_request {
    const char *path; /* the database, which must not be open */
    const char *old;  /* where the damaged one goes, untouched; must not exist */
    /* It was found damaged in use, or a repair was interrupted, so its tables must be read. */
    bool suspects_tables;
    const char *finding; /* what RocksDB said then, or "" */
    struct repair_progress *progress;
};

/* `*ret_lossless` is true only if it is certain that nothing was left out. Errors as rocks_open(),
 * and `path` is then unchanged. If the process ends, the next call goes on from a checkpoint. */
int salvage(const struct salvage_request *request, bool *ret_lossless, char *error,
            size_t error_size);
/* The repair of store_rocksdb, with reports (store_rocksdb_repair.c). */
int rocksdb_repair_with_progress(const char *directory, struct repair_progress *progress,
                                 char *error, size_t error_size);

#endif
