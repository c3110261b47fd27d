/* Finds the cluster's session timeout (cluster_session_timeout.h) from the probe intervals in the
 * members' status reports. */
#include "mount/handover/cluster_session_timeout.h"

#include "core/retire/session_retirement_delay.h"
#include "fs/core/store/json_report_decode.h"
#include "embed/node_thread.h"
#include "rules/key.h"

#include <semaphore.h>
#include <stdio.h>

struct inquiry {
    struct toystore *node;
    struct patience patience;
    sem_t done;
};

static void take_member(struct patience *patience, const struct cluster_report *cluster,
                        const struct member_info *member)
{
    struct status_report *status = cluster_decode_status(cluster, member->id);
    if (status != NULL && status->probe_interval_ms.is_known &&
        status->probe_interval_ms.value > 0) {
        patience->ms = min_u64(patience->ms, retire_delay_ms(status->probe_interval_ms.value));
    } else if (member_info_is_up(member)) {
        snprintf(patience->unknown, sizeof patience->unknown, "%s", member->name);
        patience->has_answered = status != NULL;
    }
    report_free(status);
}

static void inquiry_on_report(void *arg, const struct toystore_result *result)
{
    struct inquiry *inquiry = arg;
    struct cluster_report *cluster = NULL;
    if (result->status == TOYSTORE_OK && result->version_count > 0)
        cluster = REPORT_DECODE(cluster_report, slice_public(result->versions[0].value));
    if (cluster != NULL && cluster->members.count > 0) {
        inquiry->patience.unknown[0] = '\0';
        FOR_ITEMS (member, cluster->members)
            if (member->storing)
                take_member(&inquiry->patience, cluster, member);
    }
    report_free(cluster);
    sem_post(&inquiry->done);
}

static void inquiry_begin(void *arg)
{
    struct inquiry *inquiry = arg;
    const struct toystore_request request = {.type = TOYSTORE_GET,
                                             .key = slice_to_public(slice_str(KEY_CLUSTER_REPORT))};
    if (toystore_submit(inquiry->node, &request, inquiry_on_report, inquiry) < 0)
        sem_post(&inquiry->done);
}

struct patience patience_ask(struct toystore *node, unsigned own_probe_ms)
{
    struct inquiry inquiry = {
        .node = node, .patience = {.ms = retire_delay_ms(own_probe_ms), .unknown = "the cluster"}};
    sem_init(&inquiry.done, 0, 0);
    node_call_on_thread(node, inquiry_begin, &inquiry);
    while (sem_wait(&inquiry.done) != 0)
        continue;
    sem_destroy(&inquiry.done);
    return inquiry.patience;
}
