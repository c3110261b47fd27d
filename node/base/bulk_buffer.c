/* bulk_buffer: see bulk_buffer.h. One mutex guards the table of buffers, the spare ones and all
 * their fields. It is never held while bytes are copied or hashed. */
#include "base/bulk_buffer.h"

#include "base/hash.h"
#include "base/list.h"

#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>

#ifdef __SANITIZE_ADDRESS__
#include <sanitizer/asan_interface.h>
#else
#define ASAN_POISON_MEMORY_REGION(start, size)   ((void)0)
#define ASAN_UNPOISON_MEMORY_REGION(start, size) ((void)0)
#endif

enum {
    PADDING = 1024,        /* spare bytes on each side of a value, for message headers */
    CAPACITY_STEP = 16384, /* capacities are multiples of this */
    SPARE_BYTES_MAX = 64 << 20,
    CHECKSUMS_MAX = 4
};

struct checksum {
    struct slice bytes;
    uint64_t seed, value;
};

struct bulk {
    uint8_t *memory;
    size_t capacity;
    size_t refs;       /* blobs that refer to the buffer; 0: it is kept for reuse */
    struct slice used; /* the bytes in use; the rest of the buffer is padding */
    bool is_wrapped;   /* bulk_insert() has taken the padding */
    struct checksum checksums[CHECKSUMS_MAX];
    unsigned checksum_count; /* checksums cached so far; a new one replaces the oldest */
    struct list spare;
    unsigned freed_at; /* number of bulk_trim() calls before the buffer was freed */
};

static struct {
    pthread_mutex_t mutex;
    struct bulk **sorted; /* all buffers, by address */
    size_t count;
    struct list spare; /* the most recently freed first, since it may be in the CPU's cache */
    size_t spare_bytes;
    unsigned trims;
} buffers = {.mutex = PTHREAD_MUTEX_INITIALIZER, .spare = {&buffers.spare, &buffers.spare}};

/* ---- the table; the caller holds the mutex ---- */

/* Returns the number of buffers that begin at or before `address`. */
static size_t rank_of(const uint8_t *address)
{
    size_t low = 0;
    for (size_t high = buffers.count; low < high;) {
        size_t middle = low + (high - low) / 2;
        if ((uintptr_t)buffers.sorted[middle]->memory <= (uintptr_t)address)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static struct bulk *containing(struct slice bytes)
{
    size_t rank = rank_of(bytes.data);
    struct bulk *bulk = rank > 0 ? buffers.sorted[rank - 1] : NULL;
    if (bulk == NULL || (uintptr_t)bytes.data - (uintptr_t)bulk->memory >= bulk->capacity)
        return NULL;
    assert(bulk->refs > 0);
    return bulk;
}

static struct bulk *map_buffer(size_t capacity)
{
    void *memory = mmap(NULL, capacity, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    if (memory == MAP_FAILED)
        base_out_of_memory(capacity);
    struct bulk *bulk = base_alloc(sizeof *bulk);
    bulk->memory = memory;
    bulk->capacity = capacity;
    size_t rank = rank_of(memory);
    buffers.sorted = base_realloc(buffers.sorted, (buffers.count + 1) * sizeof(struct bulk *));
    memmove(buffers.sorted + rank + 1, buffers.sorted + rank,
            (buffers.count++ - rank) * sizeof(struct bulk *));
    buffers.sorted[rank] = bulk;
    return bulk;
}

static struct bulk *oldest_spare(void)
{
    return container_of(buffers.spare.prev, struct bulk, spare);
}

static void unmap_oldest_spare(void)
{
    struct bulk *bulk = oldest_spare();
    size_t rank = rank_of(bulk->memory);
    memmove(buffers.sorted + rank - 1, buffers.sorted + rank,
            (buffers.count-- - rank) * sizeof(struct bulk *));
    list_remove(&bulk->spare);
    buffers.spare_bytes -= bulk->capacity;
    ASAN_UNPOISON_MEMORY_REGION(bulk->memory, bulk->capacity);
    munmap(bulk->memory, bulk->capacity);
    free(bulk);
}

static size_t capacity_for(size_t size)
{
    size_t padded = size + 2 * (size_t)PADDING;
    return (padded + CAPACITY_STEP - 1) / CAPACITY_STEP * CAPACITY_STEP;
}

/* Returns true if the buffer has the capacity, and would waste at most a fifth of its own. */
static bool suits(const struct bulk *bulk, size_t capacity)
{
    return bulk->capacity >= capacity && bulk->capacity <= capacity + capacity / 4;
}

/* Returns a spare buffer of about `capacity` bytes, or else a new one. */
static struct bulk *take_buffer(size_t capacity)
{
    LIST_ITEMS (struct bulk, bulk, &buffers.spare, spare) {
        if (suits(bulk, capacity)) {
            list_remove(&bulk->spare);
            buffers.spare_bytes -= bulk->capacity;
            return bulk;
        }
    }
    return map_buffer(capacity);
}

static struct blob *view_of(struct bulk *bulk, struct slice bytes)
{
    struct blob *blob = base_alloc(sizeof *blob);
    *blob = (struct blob){.refs = 1,
                          .size = bytes.size,
                          .data = bulk->memory + (bytes.data - bulk->memory),
                          .bulk = bulk};
    bulk->refs++;
    return blob;
}

/* ---- lifetime ---- */

struct blob *bulk_new(size_t size)
{
    if (!is_bulk(size))
        return blob_new(size);
    pthread_mutex_lock(&buffers.mutex);
    struct bulk *bulk = take_buffer(capacity_for(size));
    bulk->used = slice_of(bulk->memory + PADDING, size);
    bulk->is_wrapped = false;
    bulk->checksum_count = 0;
    struct blob *blob = view_of(bulk, bulk->used);
    pthread_mutex_unlock(&buffers.mutex);
    ASAN_UNPOISON_MEMORY_REGION(blob->data, size);
    return blob;
}

struct blob *bulk_copy(struct slice bytes)
{
    struct blob *blob = bulk_new(bytes.size);
    if (bytes.size != 0)
        memcpy(blob->data, bytes.data, bytes.size);
    return blob;
}

void bulk_release(struct bulk *bulk)
{
    pthread_mutex_lock(&buffers.mutex);
    assert(bulk->refs > 0);
    if (--bulk->refs == 0) {
        ASAN_POISON_MEMORY_REGION(bulk->memory, bulk->capacity);
        bulk->freed_at = buffers.trims;
        list_push_back(buffers.spare.next, &bulk->spare); /* to the front */
        buffers.spare_bytes += bulk->capacity;
    }
    while (buffers.spare_bytes > SPARE_BYTES_MAX)
        unmap_oldest_spare();
    pthread_mutex_unlock(&buffers.mutex);
}

bool bulk_reuse(struct blob *blob)
{
    pthread_mutex_lock(&buffers.mutex);
    bool is_sole = blob->refs == 1 && blob->bulk->refs == 1;
    if (is_sole)
        blob->bulk->checksum_count = 0;
    pthread_mutex_unlock(&buffers.mutex);
    return is_sole;
}

void bulk_trim(void)
{
    pthread_mutex_lock(&buffers.mutex);
    while (buffers.spare_bytes > 0 && oldest_spare()->freed_at != buffers.trims)
        unmap_oldest_spare();
    buffers.trims++;
    pthread_mutex_unlock(&buffers.mutex);
}

/* ---- sharing ---- */

struct blob *bulk_find(struct slice bytes)
{
    pthread_mutex_lock(&buffers.mutex);
    struct bulk *bulk = containing(bytes);
    struct blob *blob = bulk != NULL ? view_of(bulk, bytes) : NULL;
    pthread_mutex_unlock(&buffers.mutex);
    return blob;
}

struct blob *bulk_share(struct slice bytes)
{
    struct blob *blob = is_bulk(bytes.size) ? bulk_find(bytes) : NULL;
    return blob != NULL ? blob : bulk_copy(bytes);
}

static bool same_place(struct slice a, struct slice b)
{
    return a.data == b.data && a.size == b.size;
}

static bool has_padding(const struct bulk *bulk, struct slice inner)
{
    return bulk != NULL && same_place(bulk->used, inner) && !bulk->is_wrapped;
}

struct blob *bulk_find_whole(struct slice bytes)
{
    if (!is_bulk(bytes.size))
        return NULL;
    pthread_mutex_lock(&buffers.mutex);
    struct bulk *bulk = containing(bytes);
    bool is_whole = has_padding(bulk, bytes) && suits(bulk, capacity_for(bytes.size));
    struct blob *blob = is_whole ? view_of(bulk, bytes) : NULL;
    pthread_mutex_unlock(&buffers.mutex);
    return blob;
}

bool bulk_has_padding(struct slice inner)
{
    pthread_mutex_lock(&buffers.mutex);
    bool is_free = has_padding(containing(inner), inner);
    pthread_mutex_unlock(&buffers.mutex);
    return is_free;
}

void bulk_narrow(struct slice inner)
{
    pthread_mutex_lock(&buffers.mutex);
    struct bulk *bulk = containing(inner);
    assert(bulk != NULL && !bulk->is_wrapped);
    bulk->used = inner;
    pthread_mutex_unlock(&buffers.mutex);
}

static const uint8_t *end_of(struct slice bytes)
{
    return bytes.data + bytes.size;
}

void bulk_drop_before(const uint8_t *first)
{
    pthread_mutex_lock(&buffers.mutex);
    struct bulk *bulk = containing(slice_of(first, 0));
    assert(bulk != NULL && !bulk->is_wrapped);
    bulk->used = slice_of(first, (size_t)(end_of(bulk->used) - first));
    pthread_mutex_unlock(&buffers.mutex);
}

struct blob *bulk_extend(struct slice bytes, size_t size)
{
    struct blob *blob = NULL;
    assert(size >= bytes.size);
    pthread_mutex_lock(&buffers.mutex);
    struct bulk *bulk = containing(bytes);
    if (bulk != NULL && !bulk->is_wrapped && end_of(bytes) == end_of(bulk->used) &&
        (size_t)(bytes.data - bulk->memory) + size + PADDING <= bulk->capacity) {
        bulk->used.size += size - bytes.size;
        blob = view_of(bulk, slice_of(bytes.data, size));
        ASAN_UNPOISON_MEMORY_REGION(blob->data, size);
    }
    pthread_mutex_unlock(&buffers.mutex);
    return blob;
}

/* Returns a blob of `inner` extended into its buffer's padding, or NULL if that is not free. */
static struct blob *claim_padding(struct slice inner, size_t before, size_t after)
{
    struct blob *blob = NULL;
    if (!is_bulk(inner.size) || before > PADDING || after > PADDING)
        return NULL;
    pthread_mutex_lock(&buffers.mutex);
    struct bulk *bulk = containing(inner);
    if (has_padding(bulk, inner)) {
        bulk->used = slice_of(inner.data - before, before + inner.size + after);
        bulk->is_wrapped = true;
        blob = view_of(bulk, bulk->used);
        ASAN_UNPOISON_MEMORY_REGION(blob->data, blob->size);
    }
    pthread_mutex_unlock(&buffers.mutex);
    return blob;
}

struct blob *bulk_insert(struct slice outer, size_t at, struct slice inner)
{
    assert(at > 0 && at <= outer.size);
    struct blob *blob = claim_padding(inner, at, outer.size - at);
    if (blob == NULL) {
        blob = bulk_new(outer.size + inner.size);
        if (inner.size != 0)
            memcpy(blob->data + at, inner.data, inner.size);
    }
    memcpy(blob->data, outer.data, at);
    memcpy(blob->data + at + inner.size, outer.data + at, outer.size - at);
    return blob;
}

/* ---- checksums ---- */

static bool recall(const struct bulk *bulk, struct checksum *wanted)
{
    for (size_t i = 0; i < min_size(bulk->checksum_count, CHECKSUMS_MAX); i++) {
        const struct checksum *known = &bulk->checksums[i];
        if (same_place(known->bytes, wanted->bytes) && known->seed == wanted->seed) {
            wanted->value = known->value;
            return true;
        }
    }
    return false;
}

uint64_t bulk_checksum(struct slice bytes, uint64_t seed)
{
    struct checksum checksum = {.bytes = bytes, .seed = seed};
    if (!is_bulk(bytes.size))
        return hash64_seeded(bytes, seed);
    pthread_mutex_lock(&buffers.mutex);
    struct bulk *bulk = containing(bytes);
    bool is_known = bulk != NULL && recall(bulk, &checksum);
    pthread_mutex_unlock(&buffers.mutex);
    if (is_known)
        return checksum.value;
    checksum.value = hash64_seeded(bytes, seed);
    if (bulk != NULL) { /* the owner of `bytes` keeps it alive */
        pthread_mutex_lock(&buffers.mutex);
        bulk->checksums[bulk->checksum_count++ % CHECKSUMS_MAX] = checksum;
        pthread_mutex_unlock(&buffers.mutex);
    }
    return checksum.value;
}
