/* bulk: buffers for values that are too large to be copied or checksummed repeatedly.
 *
 * Bytes in a bulk buffer never change once a slice of them has been passed on. They can therefore
 * be shared instead of copied, and checksummed once per process. A buffer is found by the address
 * of any of its bytes, so a slice is enough, also where it passes through a public struct that has
 * no field for a reference. A small slice, or one in other memory, is copied or hashed as usual.
 *
 * All functions are thread-safe. Each blob still belongs to one thread at a time. */
#ifndef TOYSTORE_BASE_BULK_H
#define TOYSTORE_BASE_BULK_H

#include "base/blob.h"

enum { SMALL_VALUE_MAX = 32 << 10, LOOP_VALUE_MAX = 512 << 10 };

static inline bool is_bulk(size_t size)
{
    return size > SMALL_VALUE_MAX;
}

/* Returns true if so many bytes are handled on a thread. With fewer, the two wake-ups cost more
 * than they spare the event loop. */
static inline bool is_offloaded(size_t size)
{
    return size > LOOP_VALUE_MAX;
}

/* Like blob_new() and blob_copy(), but in a bulk buffer if the size calls for one. */
struct blob *bulk_new(size_t size);
struct blob *bulk_copy(struct slice bytes);

/* Returns a blob that refers to `bytes` where they are, or NULL unless they are in a bulk buffer.
 */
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
/* Returns true if bulk_insert() would not copy `inner`. */
bool bulk_has_padding(struct slice inner);

/* Declares that `inner` is all that is still used of its bulk buffer. The rest becomes padding. */
void bulk_narrow(struct slice inner);
/* Like bulk_narrow(), for all that is used from `first` on. */
void bulk_drop_before(const uint8_t *first);
/* Returns a blob of `size` bytes that begins with `bytes`, in their buffer, for the caller to fill.
 * Returns NULL unless `bytes` end what is used of a bulk buffer that has the space. */
struct blob *bulk_extend(struct slice bytes, size_t size);

/* Returns true if no other blob refers to the bulk buffer of `blob`, which may then be rewritten.
 */
bool bulk_reuse(struct blob *blob);

/* Freed buffers are kept, because new ones cost a page fault per 4 KiB. This returns to the system
 * those that have not been needed since its last call. */
void bulk_trim(void);

/* For blob_unref(). */
void bulk_release(struct bulk *bulk);

#endif
