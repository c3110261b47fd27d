/* bulk_buffer: buffers for values that are too large to be copied or checksummed repeatedly.
 *
 * Bytes in a bulk buffer never change once a slice of them has been passed on. They can therefore
 * be shared instead of copied, and checksummed once per process. A buffer is found by the address
 * of any of its bytes, so a slice is enough, also where it passes through a public struct that has
 * no field for a reference. A small slice, or one in other memory, is copied or hashed as usual.
 *
 * All functions are thread-safe. Each blob still belongs to one thread at a time. */
#ifndef TOYSTORE_BASE_BULK_BUFFER_H
#define TOYSTORE_BASE_BULK_BUFFER_H

#include "base/blob.h"

enum { SMALL_VALUE_MAX = 32 << 10, LOOP_VALUE_MAX = 512 << 10 };

static inline bool is_bulk(size_t size)
{
    return size > SMALL_VALUE_MAX;
}

/* Returns true if a value of `size` bytes is processed on a worker thread. For a smaller one, the
 * two wake-ups would cost the event loop more than the work itself. */
static inline bool is_offloaded(size_t size)
{
    return size > LOOP_VALUE_MAX;
}

/* Like blob_new() and blob_copy(), but use a shareable bulk buffer for more than SMALL_VALUE_MAX
 * bytes. */
struct blob *bulk_new(size_t size);
struct blob *bulk_copy(struct slice bytes);

/* Returns a blob that shares `bytes` without a copy, or NULL if they are in no bulk buffer. */
struct blob *bulk_find(struct slice bytes);
/* Like bulk_find(), but returns NULL unless `bytes` are all that is used of their buffer, and
 * nearly fill it. */
struct blob *bulk_find_whole(struct slice bytes);
/* Like bulk_find(), but returns a copy instead of NULL. */
struct blob *bulk_share(struct slice bytes);

/* Returns hash64_seeded(bytes, seed). A bulk buffer remembers its last few results. */
uint64_t bulk_checksum(struct slice bytes, uint64_t seed);

/* Returns `outer` with `inner` inserted at the offset `at`. The first time that `inner` is all of
 * a bulk buffer, `outer` goes into the buffer's padding, and `inner` is not copied. */
struct blob *bulk_insert(struct slice outer, size_t at, struct slice inner);
/* Returns true if `inner` lies in a bulk buffer with unused padding around it, so that
 * bulk_insert() would not copy it. */
bool bulk_has_padding(struct slice inner);

/* Declares that `inner` is all that is still used of its bulk buffer. The rest becomes padding. */
void bulk_narrow(struct slice inner);
/* Declares that the bytes before `first` in its bulk buffer are unused. They become padding, which
 * bulk_insert() may fill. */
void bulk_drop_before(const uint8_t *first);
/* Extends `bytes` in place to a blob of `size` bytes, and returns it for the caller to fill.
 * Returns NULL unless `bytes` are the last used bytes of a bulk buffer with enough space. */
struct blob *bulk_extend(struct slice bytes, size_t size);

/* Returns true if no other blob shares the bulk buffer of `blob`, which may then be rewritten. */
bool bulk_reuse(struct blob *blob);

/* Returns to the system the freed bulk buffers that have not been reused since the last call. Freed
 * buffers are kept until then, because new ones cost a page fault per 4 KiB. */
void bulk_trim(void);

/* Drops a reference to the buffer. After the last one, the buffer is kept for reuse. */
void bulk_release(struct bulk *bulk);

#endif
