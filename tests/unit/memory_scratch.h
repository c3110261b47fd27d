/* A scratch space (base/scratch_file.h) whose file is in memory, and whose cache is so small that a
 * few entries of a tree exceed it. */
#ifndef TOYSTORE_TESTS_MEMORY_SCRATCH_H
#define TOYSTORE_TESTS_MEMORY_SCRATCH_H

#include "base/scratch_file.h"

struct memory_scratch {
    struct scratch space;
    struct scratch_file file;
    struct buf bytes;
    uint64_t reads;
};

static inline int memory_scratch_read(struct scratch_file *file, uint64_t offset, void *data,
                                      size_t size)
{
    struct memory_scratch *memory = container_of(file, struct memory_scratch, file);
    assert(offset + size <= memory->bytes.size);
    memcpy(data, memory->bytes.blob->data + offset, size);
    memory->reads++;
    return 0;
}

static inline int memory_scratch_write(struct scratch_file *file, uint64_t offset, const void *data,
                                       size_t size)
{
    struct buf *bytes = &container_of(file, struct memory_scratch, file)->bytes;
    if (offset + size > bytes->size) {
        buf_reserve(bytes, offset + size - bytes->size);
        bytes->size = offset + size;
    }
    memcpy(bytes->blob->data + offset, data, size);
    return 0;
}

static inline struct scratch *memory_scratch_init(struct memory_scratch *memory, size_t buffer_size)
{
    *memory =
        (struct memory_scratch){.file = {memory_scratch_read, memory_scratch_write, "memory"}};
    scratch_init(&memory->space, buffer_size);
    memory->space.file = &memory->file;
    return &memory->space;
}

/* Returns false if the space has failed, or if an array has not been freed. */
static inline bool memory_scratch_end(struct memory_scratch *memory)
{
    const struct scratch *space = &memory->space;
    bool is_clean =
        space->error == 0 && space->free_extents.size == space->extent_count * sizeof(uint32_t);
    scratch_free(&memory->space);
    buf_free(&memory->bytes);
    return is_clean;
}

#endif
