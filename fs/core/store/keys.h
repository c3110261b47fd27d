/* keys: builds and parses the store keys of paths, file records, chunks, pages and NFS handles. */
#ifndef TOYSTORE_FS_STORE_KEYS_H
#define TOYSTORE_FS_STORE_KEYS_H

#include <toystore/toystore.h>

#include "base/base.h"

#define NAMES_RESERVED ".toystore"

enum { FILE_KEY_SIZE_MAX = 160 };

/* An internal key of the file layer, NUL-terminated. */
struct file_key {
    char text[FILE_KEY_SIZE_MAX];
    size_t size;
};

static inline struct slice file_key_slice(const struct file_key *key)
{
    return slice_of(key->text, key->size);
}

/* Checks that `name` is a valid path component. Returns 0, -ENAMETOOLONG, or -EINVAL if it is
 * empty, "." or "..", or contains a slash. */
int name_check(struct slice name);
/* Builds the key of `name` in the directory `parent` ("" is the root). Returns 0 and a
 * NUL-terminated key that the caller frees, or an error of name_check(); also -ENAMETOOLONG if the
 * whole key is too long. */
int name_join(struct slice parent, struct slice name, struct slice *ret_key);
/* Returns the part of `key` before its last slash; "" for a top-level key. */
struct slice key_parent_of(struct slice key);
struct slice key_last_of(struct slice key);

/* A bucket is an overflow list of a file's names (chunks/hard_link_overflow.h). Its id is the
 * file's id with the bucket's number in the top byte of the sequence, which is 0 for every file. */
enum { BUCKET_SHIFT = 56 };

static inline bool is_bucket(const struct toystore_op *file)
{
    return file->sequence >> BUCKET_SHIFT != 0;
}

/* Builds the key of a file's record: .toystore/files/FILEID, or .toystore/names/FILEID for a
 * bucket. The keys of chunks are .toystore/chunks/FILEID/SESSION-SEQUENCE, and those of extent
 * pages are alike. */
void file_record_key(struct file_key *ret, const struct toystore_op *file);
/* Builds the key of a file's lock record: .toystore/locks/FILEID. */
void file_lock_key(struct file_key *ret, const struct toystore_op *file);
/* Builds the key of a directory's location record: .toystore/dirs/FILEID. */
void dirs_key(struct file_key *ret, const struct toystore_op *file);
/* Parses the FILEID from a key .toystore/dirs/FILEID. Returns false for any other key. */
bool dirs_file(struct slice key, struct toystore_op *ret_file);
void chunk_key(struct file_key *ret, const struct toystore_op *file,
               const struct toystore_op *chunk);
void page_key(struct file_key *ret, const struct toystore_op *file, const struct toystore_op *page);

/* Returns a file's st_ino: a hash of the file id, so that it survives renames and remounts. It is
 * never 0, or the root's 1. It has 63 bits, since programs keep these numbers in signed integers:
 * libarchive 3.7 takes all greater ones for one file. */
uint64_t ino_of(const struct toystore_op *file);
uint64_t ino_of_key(struct slice key); /* returns the st_ino of a control file, which has no id */

/* Returns the node id by which the kernel knows a file with -o export. The node id and its
 * generation follow from the file id, so that they, and the kernel's file handles made of them, are
 * the same in each mount. The highest bit distinguishes such a node id from one of a pool, and the
 * next bit from those of mount/notify/replay_fuse_handlers.c; bits 24 to 31 belong to
 * mount/snapshot_request_routing.c. */
uint64_t lasting_node(const struct toystore_op *file);
/* Returns the generation number in the file's NFS handles. It is never 0, which is the root's. */
uint32_t lasting_generation(const struct toystore_op *file);
static inline bool node_lasts(uint64_t node)
{
    return node >> 63 != 0;
}
#define HANDLES_DIR NAMES_RESERVED "/handles"
/* Builds the key of an NFS handle record: .toystore/handles/NODE. */
void handle_key(struct file_key *ret, uint64_t node);
/* Parses `name`, the NODE part of a key .toystore/handles/NODE. */
bool handle_of_key(struct slice name, uint64_t *ret_node);

static inline bool op_none(const struct toystore_op *op)
{
    return op->sequence == 0;
}

static inline bool session_equal(const struct toystore_op *a, const struct toystore_op *b)
{
    return memcmp(a->session, b->session, sizeof a->session) == 0;
}

static inline bool session_none(const struct toystore_op *op)
{
    static const struct toystore_op none;
    return session_equal(op, &none);
}

static inline bool op_equal(const struct toystore_op *a, const struct toystore_op *b)
{
    return a->sequence == b->sequence && session_equal(a, b);
}

static inline struct toystore_bytes bytes_of(struct slice slice)
{
    return (struct toystore_bytes){slice.data, slice.size};
}

static inline struct slice slice_from(struct toystore_bytes bytes)
{
    return slice_of(bytes.data, bytes.size);
}

#endif
