/* struct_serializer: serializes structures into a byte string, or loads them from it. One function
 * describes a structure for both directions, so that they cannot differ.
 *
 * An image has the layout of the memory. Only the build that has saved it may load it, and only
 * after verifying a checksum. */
#ifndef TOYSTORE_BASE_STRUCT_SERIALIZER_H
#define TOYSTORE_BASE_STRUCT_SERIALIZER_H

#include "base/buf.h"

struct image {
    struct buf *out; /* receives the serialized bytes; NULL while the image is being loaded */
    struct slice in;
    bool is_short; /* true if a load has run beyond the end of `in`, and has returned zeros */
};

static inline bool image_loads(const struct image *image)
{
    return image->out == NULL;
}

/* Returns the next `size` bytes of an image that is being loaded, or none. */
static inline struct slice image_take(struct image *image, size_t size)
{
    image->is_short = image->is_short || size > image->in.size;
    if (image->is_short || size == 0)
        return slice_of(NULL, 0);
    struct slice taken = slice_of(image->in.data, size);
    image->in = slice_of(image->in.data + size, image->in.size - size);
    return taken;
}

static inline void image_bytes(struct image *image, void *data, size_t size)
{
    if (!image_loads(image)) {
        buf_append(image->out, data, size);
        return;
    }
    struct slice taken = image_take(image, size);
    if (taken.size > 0)
        memcpy(data, taken.data, size);
    else if (size > 0)
        memset(data, 0, size);
}

/* Saves an object to the image, or loads it from there. The object must contain no pointers. */
#define IMAGE_VALUE(image, object) image_bytes(image, &(object), sizeof(object))

/* Saves or loads the number of items that follow, each of which takes at least one byte. Loading a
 * number above the remaining bytes sets `is_short`, and yields 0. */
static inline void image_count(struct image *image, size_t *count)
{
    IMAGE_VALUE(image, *count);
    if (image_loads(image) && *count > image->in.size) {
        image->is_short = true;
        *count = 0;
    }
}

static inline void image_buf(struct image *image, struct buf *buf)
{
    size_t size = buf->size;
    image_count(image, &size);
    struct slice bytes = image_loads(image) ? image_take(image, size) : buf_slice(buf);
    if (image_loads(image))
        buf->size = 0;
    buf_append(image_loads(image) ? buf : image->out, bytes.data, bytes.size);
}

#endif
