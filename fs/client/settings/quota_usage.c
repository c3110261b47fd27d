/* The usage of a quota; see quota_usage.h. */
#include "client/settings/quota_usage.h"

#include "base/name_quoting.h"
#include "client/connection/cluster_version.h"

#include <stdio.h>

void usage_on_reply(void *arg, const struct toystore_result *result)
{
    struct quota_usage *usage = arg;
    struct use_aged_reply reply;
    *usage = (struct quota_usage){.state = USAGE_UNKNOWN};
    /* If the counter has failed, the result may still have the stored usage. */
    if (result->status != TOYSTORE_OK && result->version_count == 0) {
        snprintf(usage->problem, sizeof usage->problem, "%s; see toystore status",
                 toystore_status_meaning(result->status));
    } else if (result->version_count > 0 &&
               use_aged_reply_decode(slice_public(result->versions[0].value), &reply)) {
        *usage = (struct quota_usage){.state = reply.known ? USAGE_KNOWN : USAGE_FIRST_COUNT,
                                      .is_counting = reply.counting,
                                      .bytes = reply.bytes,
                                      .files = reply.files,
                                      .age_ms = reply.age_ms};
        if (reply.problem.size > 0)
            memcpy(usage->problem, reply.problem.data,
                   min_size(reply.problem.size, sizeof usage->problem - 1));
    }
}

bool usage_ask(struct remote *remote, const struct quota_item *item,
               struct use_aged_request request, struct quota_usage *ret)
{
    char key[PART_KEY_SIZE_MAX];
    struct buf value = {0};
    struct toystore_request use = quota_request(item, request, key, &value);
    bool is_alive = remote_call(remote, &use, usage_on_reply, ret);
    buf_free(&value);
    return is_alive;
}

static void gather_on_reply(void *arg, const struct toystore_result *result)
{
    *(bool *)arg = result->status == TOYSTORE_OK;
}

bool usage_gather(struct store_client *client)
{
    char key[PART_KEY_SIZE_MAX];
    struct buf value = {0};
    struct toystore_request gather =
        quota_request(&(struct quota_item){.prefix = slice_str("")},
                      (struct use_aged_request){.action = USE_GATHER}, key, &value);
    bool is_complete = false;
    if (cluster_allows(client, PROTOCOL_GATHERED_USAGE))
        remote_call(client->remote, &gather, gather_on_reply, &is_complete);
    buf_free(&value);
    return is_complete;
}

const char *usage_describe(const struct quota_usage *usage)
{
    enum { MINUTE_S = 60, HOUR_S = 3600, DAY_S = 86400 };
    static char text[sizeof usage->problem + 160];
    unsigned long long age_s = usage->age_ms / 1000;
    unsigned unit_s = age_s >= 2ULL * DAY_S      ? DAY_S
                      : age_s >= 2ULL * HOUR_S   ? HOUR_S
                      : age_s >= 2ULL * MINUTE_S ? MINUTE_S
                                                 : 1;
    const char *unit = unit_s == DAY_S      ? "days"
                       : unit_s == HOUR_S   ? "hours"
                       : unit_s == MINUTE_S ? "min"
                                            : "s";
    int size;
    if (usage->state == USAGE_KNOWN)
        size = snprintf(text, sizeof text, "counted %llu %s ago", age_s / unit_s, unit);
    else if (usage->state == USAGE_FIRST_COUNT)
        size = snprintf(text, sizeof text, "%s", FIRST_COUNT_TEXT);
    else
        size = snprintf(text, sizeof text, "cannot count its usage: %s", usage->problem);
    if (usage->state != USAGE_UNKNOWN && usage->problem[0] != '\0')
        snprintf(text + size, sizeof text - (size_t)size, "; the last attempt failed: %s",
                 usage->problem);
    return quote_text(text);
}
