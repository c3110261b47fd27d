/* Builds the get with which health checks test for a quorum; see quorum_probe.h. */
#include "http/quorum_probe.h"

#include "base/base.h"
#include "fs/core/store/json_report_decode.h"

enum { DEADLINE_MS = 2000 };

/* Returns the number of replicas that must answer for both a get and a put to succeed. */
static unsigned replicas_needed(const struct layout_info *layout)
{
    if (layout == NULL)
        return 1;
    uint64_t majority = min_u64(layout->replicas, layout->members.count) / 2 + 1;
    /* With fewer members than replicas, reads need only overlap every write. */
    uint64_t read_quorum = layout->members.count < layout->replicas ? 0 : layout->read_quorum;
    return (unsigned)max_u64(majority, max_u64(layout->write_quorum, read_quorum));
}

bool quorum_probe_prepare(struct toystore *node, struct toystore_request *ret)
{
    struct ring_report *ring = REPORT_TAKE(ring_report, toystore_report(node, "ring"));
    *ret = (struct toystore_request){.type = TOYSTORE_GET,
                                     .key = {"health", strlen("health")},
                                     .r = replicas_needed(ring_newest(ring)),
                                     .strict = 1,
                                     .deadline_ms = DEADLINE_MS};
    report_free(ring);
    return toystore_majority(node);
}
