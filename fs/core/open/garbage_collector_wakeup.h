/* garbage_collector_wakeup: the put that makes the garbage collector list the garbage again, and
 * shows that the cluster takes writes (protocol/open-files.md#reclaiming). */
#ifndef TOYSTORE_FS_CORE_OPEN_GARBAGE_COLLECTOR_WAKEUP_H
#define TOYSTORE_FS_CORE_OPEN_GARBAGE_COLLECTOR_WAKEUP_H

#include "fs/core/store/keys.h"

#include "rules/open_files.h"

/* Builds a put of a garbage collection record below KEY_RECLAIM, such as a list of open files or of
 * garbage. An empty `value` deletes the record. */
static inline struct toystore_request reclaim_put_of(struct toystore_bytes key, struct slice value)
{
    return (struct toystore_request){.type = TOYSTORE_PUT,
                                     .key = key,
                                     .change = value.size > 0 ? TOYSTORE_SET : TOYSTORE_DELETE,
                                     .kind = TOYSTORE_INTERNAL,
                                     .value = bytes_of(value),
                                     .durable = value.size > 0,
                                     .exclusive = true,
                                     .strict = 1};
}

static inline struct toystore_request signal_request(void)
{
    struct toystore_request request =
        reclaim_put_of(bytes_of(slice_str(KEY_RECLAIM_SIGNAL)), slice_of(NULL, 0));
    request.change = TOYSTORE_SET;
    return request;
}

#endif
