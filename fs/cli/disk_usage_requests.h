/* Requests for the disk usage of a directory or a quota
 * (protocol/directory-usage.md#counting-a-tree, protocol/quotas.md#the-usage). Functions that
 * return false have lost the connection. */
#ifndef TOYSTORE_FS_CLI_DISK_USAGE_REQUESTS_H
#define TOYSTORE_FS_CLI_DISK_USAGE_REQUESTS_H

#include "client/settings/quota_usage.h"
#include "wire/report_codec.h"

/* A quota whose usage is unknown: its first count has not ended (`counting`), or else the node that
 * counts it does not answer. */
#define FIELDS_uncounted_quota(F) F(REQUIRED, BYTES, path) F(REQUIRED, BOOL, counting)
REPORT_DECLARE(uncounted_quota)

/* Requests the usage of the directory with key prefix `prefix`, and of up to `lines` of its
 * subdirectories, and passes it to `done`. Blocks while the node answers; the node aborts a stalled
 * count. Returns false if the connection is lost. */
bool usage_count(struct remote *remote, struct slice prefix, unsigned lines, toystore_done_fn *done,
                 void *arg);
/* Lists the quotas whose usage is not known yet. The list belongs to `arena`, and is unknown if the
 * quotas cannot be read. Prints nothing. */
struct uncounted_quota_list usage_first_counts(struct remote *remote, struct arena *arena);

#endif
