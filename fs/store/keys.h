/* keys: paths as keys, and the keys below .toystore/ that files are made of. */
#ifndef TOYSTORE_FS_STORE_KEYS_H
#define TOYSTORE_FS_STORE_KEYS_H

#include <toystore/toystore.h>

#include "base/base.h"

#define NAMES_RESERVED ".toystore"

enum { FILE_KEY_SIZE_MAX = 160 };

/* A key of the file layer's own, with its closing NUL. */
struct file_key {
    char text[FILE_KEY_SIZE_MAX];
    size_t size;
};

static inline struct slice file_key_slice(const struct file_key *key)
{
    return slice_of(key->text, key->size);
}

/* 0, -ENAMETOOLONG, -EINVAL ("." and "..", an empty one, with a slash). */
int name_check(struct slice name);
/* The key of `name` in the directory `parent` ("" is the root): 0 and a copy that base_alloc made,
 * closed by a NUL; or as name_check, -ENAMETOOLONG also when the whole is too long. */
int name_join(struct slice parent, struct slice name, struct slice *ret_key);
struct slice key_parent_of(struct slice key); /* "" for a top-level key */
struct slice key_last_of(struct slice key);

/* A bucket, one of the other lists of a file's names (chunks/link_buckets.h), is called as the file
 * is, with its number in the first byte of the sequence, which no file gets to. */
enum { BUCKET_SHIFT = 56 };

static inline bool is_bucket(const struct toystore_op *file)
{
    return file->sequence >> BUCKET_SHIFT != 0;
}

/* .toystore/files/FILEID, of a bucket .toystore/names/FILEID,
 * .toystore/chunks/FILEID/SESSION-SEQUENCE, and pages likewise. */
void file_record_key(struct file_key *ret, const struct toystore_op *file);
void file_lock_key(struct file_key *ret, const struct toystore_op *file); /* .toystore/locks/ */
void dirs_key(struct file_key *ret, const struct toystore_op *file); /* .toystore/dirs/FILEID */
bool dirs_file(struct slice key, struct toystore_op *ret_file);      /* is it such a key? */
void chunk_key(struct file_key *ret, const struct toystore_op *file,
               const struct toystore_op *chunk);
void page_key(struct file_key *ret, const struct toystore_op *file, const struct toystore_op *page);

/* st_ino: a hash of the file id, so that it survives renames and remounts; never 0 or 1, which is
 * the root's. It has 63 bits, since programs keep these numbers in signed integers: libarchive 3.7
 * takes all greater ones for one file. */
uint64_t ino_of(const struct toystore_op *file);
uint64_t ino_of_key(struct slice key); /* of what is no file in the store: the control files */

/* With -o export: the node by which the kernel knows a file, and its generation. Both follow from
 * the file id, so that they are the same in each mount: a handle of the kernel's is made of them.
 * The highest bit tells such a node from one of a pool, the next one from those of
 * mount/notify/replay_ops.c; bits 24 to 31 belong to mount/snapshot_fs.c. */
uint64_t lasting_node(const struct toystore_op *file);
uint32_t lasting_generation(const struct toystore_op *file); /* never 0, which is the root's */
static inline bool node_lasts(uint64_t node)
{
    return node >> 63 != 0;
}
#define HANDLES_DIR NAMES_RESERVED "/handles"
void handle_key(struct file_key *ret, uint64_t node);      /* .toystore/handles/NODE */
bool handle_of_key(struct slice name, uint64_t *ret_node); /* from NODE */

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
