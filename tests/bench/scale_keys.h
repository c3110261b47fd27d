/* scale_keys: the keys and records of a synthetic store, as a function of their number. A *shape*
 * decides what the store has: a tree (scale_tree.c) or flat buckets (scale_flat.c). */
#ifndef TOYSTORE_BENCH_SCALE_KEYS_H
#define TOYSTORE_BENCH_SCALE_KEYS_H

#include "wire/types.h"

enum { FILES_PER_DIRECTORY = 1000, CONTENT_BYTES = 100 };

struct scale_store {
    const struct scale_shape *shape;
    uint64_t files;       /* a multiple of FILES_PER_DIRECTORY */
    struct ballot ballot; /* one that the cluster has chosen */
    uint64_t snapshot_us; /* a snapshot of the cluster */
};

/* Reuse one for many keys, and free it at the end. `record` borrows from the other members. */
struct scale_key {
    struct buf key, value, extra, old_value;
    struct record record;
    struct past old_version;
};

struct scale_shape {
    uint64_t (*count)(const struct scale_store *store); /* of the keys; call it before `make` */
    /* Fills in the key, value and extra of a tombstone, and describes it if it is none. */
    void (*make)(const struct scale_store *store, uint64_t number, struct scale_key *ret);
};

extern const struct scale_shape scale_tree, scale_flat;

/* The keys ascend with their numbers. */
void scale_key_make(const struct scale_store *store, uint64_t number, struct scale_key *ret);
void scale_key_free(struct scale_key *key);

/* ---- for the shapes ---- */

/* Each object takes its op ids from a range of its kind. */
enum id_kind { ID_BUCKET, ID_PARENT, ID_DIRECTORY, ID_FILE, ID_CHUNK, ID_PUT, ID_VERSION, ID_LIST };

struct op_id scale_id(enum id_kind kind, uint64_t number);
/* Appends the key of a file record, or with `part` of a chunk. */
void scale_append_part(struct buf *key, const char *prefix, uint64_t file,
                       const struct op_id *part);
void scale_append_content(struct buf *out, uint64_t file);
void scale_describe(struct version *version, enum toystore_kind kind, uint32_t mode,
                    struct op_id file, uint64_t size);
void scale_make_directory(struct scale_key *ret, struct op_id id);
/* Makes the snapshot keep an inline file with the attributes of the present version. */
void scale_add_old_version(const struct scale_store *store, struct scale_key *ret, uint64_t file);

#endif
