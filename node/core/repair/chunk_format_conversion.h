/* chunk_format_conversion: once protocol version 5 is active, rewrites the chunks that were stored
 * before it as heads and bodies, in the background (protocol/chunks.md#heads-and-bodies). */
#ifndef TOYSTORE_CORE_REPAIR_CHUNK_FORMAT_CONVERSION_H
#define TOYSTORE_CORE_REPAIR_CHUNK_FORMAT_CONVERSION_H

#include "core/state/state.h"

#define META_CONVERT "convert"

struct convert_status {
    enum {
        CONVERT_WAITING, /* the conversion waits until protocol version 5 is active */
        CONVERT_RUNNING,
        CONVERT_STALLED, /* a chunk cannot be read or written, and will be retried */
        CONVERT_DONE
    } state;
    unsigned permille;
};

struct convert *convert_new(void);
void convert_free(struct convert *convert);
/* Restores the conversion's position at startup, from the value of META_CONVERT. */
void convert_restore(struct core *core, struct slice value);
void convert_start(struct core *core);
/* Lets a new node complete the chunk format conversion while it is still empty, before a rebalance
 * fills it. */
void convert_on_view_changed(struct core *core);
struct convert_status convert_status(const struct core *core);

#endif
