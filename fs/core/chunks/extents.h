/* extents: pieces of segments at offsets, in order, holes between them. chunks/extent_map.h makes a
 * file of them.
 *
 * A segment is a run of bytes, once written never changed: in memory, in an immutable chunk of the
 * store, or both. Segments are shared by all maps that show pieces of them, and counted. */
#ifndef TOYSTORE_FS_CHUNKS_EXTENTS_H
#define TOYSTORE_FS_CHUNKS_EXTENTS_H

#include <toystore/toystore.h>

#include "base/blob.h"
#include "base/waitq.h"

enum {
    CHUNK_SIZE_MAX = 256 * 1024,         /* of scattered writes; of all before protocol version 5 */
    SEQUENTIAL_CHUNK_SIZE = 1024 * 1024, /* of sequential writes */
    INLINE_SIZE_MAX = 32 * 1024,         /* a file of one record; the patches of a file record */
};

enum segment_state {
    SEGMENT_MEMORY,  /* only here; room may be left at its end */
    SEGMENT_SENDING, /* on its way into the store */
    SEGMENT_STORED,  /* a chunk of the store; the bytes may be here too */
    SEGMENT_FAILED   /* could not be stored */
};

struct segment {
    unsigned refs;
    enum segment_state state;
    struct toystore_op file;  /* whose chunk it is */
    struct toystore_op chunk; /* its name; none while SEGMENT_MEMORY */
    uint64_t checksum;        /* see segment_checksum() */
    uint32_t size, capacity;  /* capacity of `data` */
    uint8_t *data;            /* NULL: only in the store */
    struct blob *buffer;      /* which holds `data` */
    struct list cached;       /* in the cache of stored segments that have data, */
    size_t *cached_bytes;     /* whose sum is here */
    struct waitq waiters;     /* who waits for the fetch or the sending */
    bool fetching;
    uint8_t parts;        /* that were fetched without it */
    bool durable;         /* it is to be durable as soon as it is stored */
    bool rewrites;        /* it replaces stored data: see STORE_REWRITES */
    bool synced;          /* an fsync has covered it */
    bool listed;          /* while segments are being listed, each once */
    bool packed;          /* it waits for that, with others (content/pack_small_writes.h) */
    bool page;            /* a page of extents, not a chunk of bytes */
    bool named;           /* in a file record that was put, or may have been; or read from one */
    struct list *unnamed; /* where it goes instead of being freed, having been sent and not named */
};

struct segment *segment_new(size_t capacity);
struct segment *segment_of_bytes(struct slice bytes);
struct segment *segment_of_chunk(const struct toystore_op *file, const struct toystore_op *chunk,
                                 uint32_t size, uint64_t checksum);
/* Replaces the segment's memory by `buffer`, and takes the reference. NULL frees it. */
void segment_set_buffer(struct segment *segment, struct blob *buffer);
/* Returns the hash64 of all bytes of a segment that has a name. */
uint64_t segment_checksum(const struct segment *segment);
struct segment *segment_ref(struct segment *segment);
/* The last one frees it, or leaves it in `unnamed`, linked by `cached`, without data. */
void segment_unref(struct segment *segment);

/* A list of segments that holds a reference to each. */
struct segments {
    struct segment **items;
    size_t count, capacity;
};

void segments_free(struct segments *segments);
void segments_add(struct segments *segments, struct segment *segment);

struct extent {
    uint64_t offset;         /* in the file */
    uint32_t size;           /* > 0 */
    uint32_t start;          /* in the segment */
    struct segment *segment; /* a reference */
};

struct extents {
    struct extent *items; /* by offset, not overlapping */
    size_t count, capacity;
    uint64_t bytes; /* of all of them */
};

void extents_free(struct extents *extents);
void extents_copy(struct extents *to, const struct extents *from); /* `to` is zeroed or empty */
/* Puts a piece of `segment` (takes a reference of its own) over what stands there. */
void extents_write(struct extents *extents, uint64_t offset, uint32_t size, struct segment *segment,
                   uint32_t start);
/* Makes a hole of [offset, offset + size). */
void extents_punch(struct extents *extents, uint64_t offset, uint64_t size);
/* Index of the first extent that ends behind `offset`; count when there is none. */
size_t extents_find(const struct extents *extents, uint64_t offset);

#endif
