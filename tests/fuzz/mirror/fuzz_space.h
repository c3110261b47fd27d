/* The scratch space of a fuzz target, for the decoders that read from one. */
#ifndef TOYSTORE_TESTS_FUZZ_MIRROR_FUZZ_SPACE_H
#define TOYSTORE_TESTS_FUZZ_MIRROR_FUZZ_SPACE_H

#include "memory_scratch.h"
#include "tree/scratch_file_buffer.h"

static inline struct scratch *fuzz_space(void)
{
    static struct memory_scratch memory;
    return memory.space.file != NULL ? &memory.space : memory_scratch_init(&memory, 32768);
}

static inline struct scratch_buf fuzz_space_copy(struct slice bytes)
{
    struct scratch_buf copy = {.scratch = fuzz_space()};
    scratch_buf_append(&copy, bytes);
    return copy;
}

/* Frees `bytes`, and leaves them in `out`, which is empty. */
static inline void fuzz_space_take(struct scratch_buf *bytes, struct buf *out)
{
    scratch_buf_read(bytes, 0, SIZE_MAX, out);
    scratch_buf_free(bytes);
}

#endif
