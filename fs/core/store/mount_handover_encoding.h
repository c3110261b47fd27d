/* mount_handover_encoding: the encoding of the state that a mount passes to its next worker in a
 * handover.
 *
 * One function describes a structure for both directions: it calls the functions below on each
 * member, and they either append the member or assign to it. The state consists of nested *groups*.
 * A reader skips the end of a group that it does not know, and reads zeroes beyond the end of a
 * shorter one. So a new field goes at the end of its group, and zero must be a safe value for it.
 * Any other change needs a new HANDOVER_FORMAT (mount/handover/saved_mount_state.h). */
#ifndef TOYSTORE_FS_CORE_STORE_MOUNT_HANDOVER_ENCODING_H
#define TOYSTORE_FS_CORE_STORE_MOUNT_HANDOVER_ENCODING_H

#include <toystore/toystore.h>

#include "base/buf.h"

struct state_io {
    struct buf *out; /* buffer to which the state is written; NULL: the state is being read */
    struct slice in; /* the unread input of the current group (a length-delimited set of fields) */
    bool has_failed; /* true if the input is malformed; all further fields read as zero */
};

static inline bool state_is_read(const struct state_io *io)
{
    return io->out == NULL;
}

/* Marks the input as malformed unless `holds`. Returns false if it is malformed, for any reason. */
bool state_require(struct state_io *io, bool holds);

struct state_group {
    /* offset in the output of the group's first field, just after the group's length */
    size_t start;
    struct slice rest; /* the input that follows this length-delimited group of fields */
};
struct state_group state_begin(struct state_io *io);
void state_end(struct state_io *io, struct state_group group);

/* Saves or restores a number in the state that a mount passes to its next process. When saving,
 * writes `value` and returns it; when restoring, ignores `value` and returns the number read. */
uint64_t state_number(struct state_io *io, uint64_t value);
/* Saves or restores the number of items that follow, like state_number(). */
size_t state_count(struct state_io *io, size_t count);
/* Saves or restores a byte string. A restored one is borrowed from the input. */
struct slice state_bytes(struct state_io *io, struct slice bytes);

/* Serializes or deserializes an integer, a bool or an enum, depending on the direction of `io`. */
#define STATE_FIELD(io, field)                                                                     \
    do {                                                                                           \
        uint64_t state_value = state_number(io, (uint64_t)(field));                                \
        (field) = (typeof(field))state_value;                                                      \
    } while (0)

/* Saves or restores a blob, which may be NULL; the next function does so for a string. A restore
 * does not free the old value. */
void state_blob(struct state_io *io, struct blob **blob);
void state_text(struct state_io *io, char **text);
void state_op(struct state_io *io, struct toystore_op *op);
void state_attributes(struct state_io *io, struct toystore_attributes *attributes);

#endif
