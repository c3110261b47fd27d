/* The journal of a mirror's receiver. It has the data needed to resume an interrupted plan of
 * changes, and to distinguish the receiver's own changes from local ones. Pure. */
#ifndef TOYSTORE_FS_CLIENT_OVERLAY_MIRROR_JOURNAL_H
#define TOYSTORE_FS_CLIENT_OVERLAY_MIRROR_JOURNAL_H

#include "tree/scratch_file_table.h"
#include "tree/scratch_file_buffer.h"

#include <toystore/toystore.h>

/* A file or directory that a mirror's receiver has staged, in its state on completion. */
struct staged {
    uint32_t entry; /* the file's index in the tree that the mirror is building */
    struct toystore_op file, version;
    uint64_t fingerprint; /* hash of the file's contents; see ranges_fingerprint() */
};

struct journal {
    uint32_t mirror, base_cut;
    /* Id of the source's snapshot that the receiver is applying. 0 only marks a rollback to the
     * last received one (`base_cut`), and journal_decode() rejects it. */
    uint32_t cut;
    /* A struct staged for each file prepared in the receiver's staging directory; zeroed, or from
     * journal_new_staged(). */
    struct scratch_rows staged;
};

struct scratch_rows journal_new_staged(struct scratch *scratch);
struct staged journal_staged_at(const struct journal *journal, uint64_t index);

/* Serializes a mirror receiver's journal to `out`, followed by its encoded `plan` of changes. */
void journal_encode(const struct journal *journal, const struct scratch_buf *plan,
                    struct scratch_buf *out);
/* Decodes a mirror's journal, and sets *ret_plan_at to the offset of its plan of changes. Returns
 * false if the bytes are malformed. The caller frees ret->staged whatever the result. */
bool journal_decode(const struct scratch_buf *bytes, struct journal *ret, uint64_t *ret_plan_at);
/* Decodes only the start of a receiver's journal: the mirror's id, and the id of the last received
 * snapshot (`base_cut`). Returns false if malformed. */
bool journal_decode_head(struct slice bytes, struct journal *ret);

#endif
