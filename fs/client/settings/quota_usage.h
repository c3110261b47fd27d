/* Fetches the usage of a quota from the node that counts it (protocol/quotas.md#the-usage). */
#ifndef TOYSTORE_FS_CLIENT_SETTINGS_QUOTA_USAGE_H
#define TOYSTORE_FS_CLIENT_SETTINGS_QUOTA_USAGE_H

#include "client/client.h"
#include "client/connection/remote.h"
#include "rules/quota.h"

#define FIRST_COUNT_TEXT "its first count is in progress, and no write is refused until that ends"

struct quota_usage {
    enum { USAGE_UNKNOWN, USAGE_FIRST_COUNT, USAGE_KNOWN } state;
    bool is_counting;
    /* The space and files in use, and the time since their count; valid only with USAGE_KNOWN. */
    uint64_t bytes, files, age_ms;
    char problem[240]; /* why the usage is unknown, or why the last count failed */
};

/* Asks the node that counts a quota for its usage; an older release gives USAGE_UNKNOWN. Returns
 * false if the connection is lost. */
bool usage_ask(struct remote *remote, const struct quota_item *item,
               struct use_aged_request request, struct quota_usage *ret);
/* Has all members read the list of quotas and report their changes of usage. Returns true if all
 * have, and false if one is silent or too old, or if the connection is lost. */
bool usage_gather(struct store_client *client);
/* The callback of a quota_request() whose argument is a `struct quota_usage`. */
toystore_done_fn usage_on_reply;
/* Returns a text that says when a quota's usage was counted, or why it is unknown. The text is
 * valid until the next call. */
const char *usage_describe(const struct quota_usage *usage);

#endif
