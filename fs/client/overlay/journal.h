/* The receiver's journal: what it needs to finish a plan that it has begun to apply, and to tell
 * its own changes from local ones until then. Pure. */
#ifndef TOYSTORE_FS_CLIENT_OVERLAY_JOURNAL_H
#define TOYSTORE_FS_CLIENT_OVERLAY_JOURNAL_H

#include "base/buf.h"

#include <toystore/toystore.h>

/* An object that the receiver has created for a plan, as it was when it was complete. */
struct staged {
    uint32_t entry; /* in the plan's tree */
    struct toystore_op file, version;
    uint64_t fingerprint; /* see ranges_fingerprint() */
};

struct journal {
    uint32_t mirror, base_cut;
    uint32_t cut;      /* 0: only marks a return to base_cut, and journal_decode() rejects it */
    struct slice plan; /* encoded; borrowed */
    struct staged *staged;
    size_t staged_count;
};

void journal_encode(const struct journal *journal, struct buf *out);
/* Returns false if the bytes are malformed. The caller frees ret->staged whatever the result. */
bool journal_decode(struct slice bytes, struct journal *ret);
/* Decodes only `mirror` and `base_cut`, from the beginning of a journal or a mark. */
bool journal_decode_head(struct slice bytes, struct journal *ret);

#endif
