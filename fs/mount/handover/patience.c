/* patience: see patience.h. The probe intervals are in the members' status reports. */
#include "mount/handover/patience.h"

#include "core/retire/retire_delay.h"
#include "node_thread.h"
#include "rules/key.h"
#include "verdict/fields.h"

#include <semaphore.h>
#include <stdio.h>

struct inquiry {
    struct toystore *node;
    struct patience patience;
    sem_t done;
};

static void take_member(struct patience *patience, const json_t *member, json_t *report)
{
    json_t *status = json_is_string(report) ? json_loads(text_of(report), JSON_ALLOW_NUL, NULL)
                                            : json_incref(report);
    long long probe_ms = field_number(status, "probe_interval_ms");
    if (probe_ms > 0) {
        patience->ms = min_u64(patience->ms, retire_delay_ms((uint64_t)probe_ms));
    } else if (field_is(member, "state", "alive") || field_is(member, "state", "suspect")) {
        snprintf(patience->unknown, sizeof patience->unknown, "%s", field_text(member, "name"));
        patience->has_answered = json_object_size(status) > 0;
    }
    json_decref(status);
}

static void inquiry_on_report(void *arg, const struct toystore_result *result)
{
    struct inquiry *inquiry = arg;
    struct toystore_bytes text = result->status == TOYSTORE_OK && result->version_count > 0
                                     ? result->versions[0].value
                                     : (struct toystore_bytes){"", 0};
    json_t *cluster = json_loadb(text.data, text.size, JSON_ALLOW_NUL, NULL);
    const json_t *members = json_object_get(cluster, "members");
    if (json_array_size(members) > 0)
        inquiry->patience.unknown[0] = '\0';
    for (size_t i = 0; i < json_array_size(members); i++) {
        const json_t *member = json_array_get(members, i);
        if (field_is_true(member, "storing"))
            take_member(
                &inquiry->patience, member,
                json_object_get(json_object_get(cluster, "reports"), field_text(member, "id")));
    }
    json_decref(cluster);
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
