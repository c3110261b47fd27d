#include "base/buf.h"
#include "base/malloc_cache.h"

void buf_reserve(struct buf *buf, size_t more)
{
    size_t capacity = buf->blob ? buf->blob->size : 0;
    size_t need = buf->size + more;
    if (need <= capacity)
        return;
    assert(buf->blob == NULL || buf->blob->bulk == NULL);
    size_t grown = max_size(max_size(need, capacity * 2), 128);
    if (sizeof(struct blob) + grown <= BLOCK_CACHE_SIZE_MAX) {
        struct blob *larger = blob_new(grown);
        if (buf->blob != NULL)
            memcpy(larger->data, buf->blob->data, capacity);
        block_cache_free(buf->blob);
        buf->blob = larger;
        return;
    }
    struct blob *blob = base_realloc(buf->blob, sizeof *blob + grown);
    *blob = (struct blob){.refs = 1, .size = grown, .data = (uint8_t *)(blob + 1)};
    buf->blob = blob;
}

void buf_free(struct buf *buf)
{
    blob_unref(&buf->blob);
    buf->size = 0;
}

struct blob *buf_take(struct buf *buf)
{
    struct blob *blob = buf->blob ? buf->blob : blob_new(0);
    blob->size = buf->size;
    *buf = (struct buf){0};
    return blob;
}
