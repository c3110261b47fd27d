#include "base/blob.h"
#include "base/malloc_cache.h"
#include "base/bulk_buffer.h"

struct blob *blob_new(size_t size)
{
    struct blob *blob = block_cache_alloc(sizeof *blob + size);
    *blob = (struct blob){.refs = 1, .size = size, .data = (uint8_t *)(blob + 1)};
    return blob;
}

struct blob *blob_copy(struct slice bytes)
{
    struct blob *blob = blob_new(bytes.size);
    if (bytes.size != 0)
        memcpy(blob->data, bytes.data, bytes.size);
    return blob;
}

struct blob *blob_ref(struct blob *blob)
{
    if (blob != NULL)
        blob->refs++;
    return blob;
}

void blob_unref(struct blob **blob)
{
    struct blob *old = *blob;
    *blob = NULL;
    if (old == NULL)
        return;
    assert(old->refs > 0);
    if (--old->refs > 0)
        return;
    if (old->bulk != NULL)
        bulk_release(old->bulk);
    block_cache_free(old);
}
