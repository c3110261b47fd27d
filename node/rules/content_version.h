/* The content version of a regular file: a counter in the flags of its attributes that advances
 * with every write and truncation, and with nothing else. Unlike the mtime, no program can set it.
 * Unlike the version's op id, it survives chmod, rename, link, promotion and compaction.
 *
 * Compare content versions only for equality, and together with the size and mtime: releases before
 * 0.2.0 keep these bits as they are, also when they write. */
#ifndef TOYSTORE_RULES_CONTENT_VERSION_H
#define TOYSTORE_RULES_CONTENT_VERSION_H

#include <sys/stat.h>
#include <toystore/toystore.h>

enum {
    CONTENT_VERSION_SHIFT = 9,
    /* Also the modulus. It is prime, so that no round number of writes leads back to the start. */
    CONTENT_VERSION_MASK = (1 << 19) - 1
};

/* Returns a file's content version. Returns 0 for a directory, which uses these bits as flags. */
static inline uint32_t content_version_of(const struct toystore_attributes *attributes)
{
    if (S_ISDIR(attributes->mode))
        return 0;
    return attributes->flags >> CONTENT_VERSION_SHIFT & CONTENT_VERSION_MASK;
}

static inline void content_version_advance(struct toystore_attributes *attributes)
{
    uint32_t next = (content_version_of(attributes) + 1) % CONTENT_VERSION_MASK;
    attributes->flags &= ~((uint32_t)CONTENT_VERSION_MASK << CONTENT_VERSION_SHIFT);
    attributes->flags |= next << CONTENT_VERSION_SHIFT;
}

#endif
