/* usage: the requests of commands for the usage of a directory or a quota (PROTOCOL 14 and 15).
 * Functions that return false have lost the connection. */
#ifndef TOYSTORE_FS_CLI_USAGE_H
#define TOYSTORE_FS_CLI_USAGE_H

#include "client/quota_usage.h"

struct json_t;

/* Counts the directory with this prefix, and passes the result to `done`. Waits for as long as the
 * node answers, which ends a count that makes no progress. */
bool usage_count(struct remote *remote, struct slice prefix, unsigned lines, toystore_done_fn *done,
                 void *arg);
/* Returns [{"path", "counting"}] for the quotas that have no usage: with "counting" because their
 * first count has not ended, and otherwise because their counter does not answer. Returns NULL if
 * the quotas cannot be read. Prints nothing. */
struct json_t *usage_first_counts(struct remote *remote);

#endif
