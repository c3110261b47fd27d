/* Advances the record of the trusted clock from an embedded node; see vfs/trusted_expiry_clock.h.
 */
#include "embed/trusted_expiry_clock_timer.h"

#include "embed/embedded_store_backend.h"
#include "fs/core/store/internal_record_io.h"
#include "vfs/trusted_expiry_clock.h"
#include "wire/messages.h"

#include <stdlib.h>

enum { RETRY_MS = 1000 };

struct clock_keeper {
    struct toystore *node;
    struct store_face face;
    struct clock_estimate estimate;
};

static int keeper_edit(void *arg, struct slice value, struct buf *out)
{
    struct clock_keeper *keeper = arg;
    const struct store_face *face = &keeper->face;
    struct clock_record record;
    if (value.size == 0 || !clock_record_decode(value, &record) ||
        !clock_record_advance(&record, &keeper->estimate, face->now_ns(face->arg),
                              face->wall_ns(face->arg)))
        return INTERNAL_RECORD_KEEP;
    clock_record_encode(&record, out);
    return 0;
}

static void keeper_on_timer(void *arg);

static void keeper_on_updated(void *arg, int error, const char *why, struct slice value)
{
    struct clock_keeper *keeper = arg;
    (void)error; /* the estimate keeps the elapsed time for the next try */
    (void)why;
    (void)value;
    keeper->face.after(keeper->face.arg, TRUSTED_CLOCK_TICK_S * 1000, keeper_on_timer, keeper);
}

static void keeper_on_timer(void *arg)
{
    struct clock_keeper *keeper = arg;
    const struct store_face *face = &keeper->face;
    if (face->protocol(face->arg) >= PROTOCOL_BUCKET_SETTINGS && face->majority(face->arg))
        internal_record_update(face, KEY_TRUSTED_CLOCK, INTERNAL_RECORD_UNSYNCED, keeper_edit,
                               keeper_on_updated, keeper);
    else
        face->after(face->arg, RETRY_MS, keeper_on_timer, keeper);
}

struct clock_keeper *clock_keeper_start(struct toystore *node)
{
    struct clock_keeper *keeper = base_alloc(sizeof *keeper);
    keeper->node = node;
    keeper->face = backend_node(&keeper->node);
    toystore_after(node, RETRY_MS, keeper_on_timer, keeper);
    return keeper;
}

void clock_keeper_free(struct clock_keeper *keeper)
{
    free(keeper);
}
