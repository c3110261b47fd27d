/* usage: the requests of commands for the usage of a directory or a quota (PROTOCOL 14 and 15).
 * Functions that return false have lost the connection. */
#ifndef TOYSTORE_FS_CLI_USAGE_H
#define TOYSTORE_FS_CLI_USAGE_H

#include "client/remote.h"
#include "rules/quota.h"

struct json_t;

#define FIRST_COUNT_TEXT "its first count is in progress, and no write is refused until that ends"

struct quota_usage {
    enum { USAGE_UNKNOWN, USAGE_FIRST_COUNT, USAGE_KNOWN } state;
    bool is_counting;
    uint64_t bytes, files, age_ms; /* with USAGE_KNOWN */
    char problem[240];             /* why the usage is unknown, or the last count has failed */
};

/* Counts the directory with this prefix, and passes the result to `done`. Waits for as long as the
 * node answers, which ends a count that makes no progress. */
bool usage_count(struct remote *remote, struct slice prefix, unsigned lines, toystore_done_fn *done,
                 void *arg);
/* Sends `request` to the quota's counter. The reply of an older one gives USAGE_UNKNOWN. */
bool usage_ask(struct remote *remote, const struct quota_item *item,
               struct use_aged_request request, struct quota_usage *ret);
/* Returns [{"path", "counting"}] for the quotas that have no usage: with "counting" because their
 * first count has not ended, and otherwise because their counter does not answer. Returns NULL if
 * the quotas cannot be read. Prints nothing. */
struct json_t *usage_first_counts(struct remote *remote);

#endif
