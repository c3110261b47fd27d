/* Reads and changes the quotas (protocol/quotas.md#enforcement). They are in one record of the
 * cluster's settings, which is changed by a conditional put. Mounts read that record and enforce
 * the limits.
 *
 * Functions that return false have printed the cause and set client->exit_status. */
#ifndef TOYSTORE_FS_CLIENT_SETTINGS_QUOTAS_H
#define TOYSTORE_FS_CLIENT_SETTINGS_QUOTAS_H

#include "client/client.h"
#include "wire/messages.h"

enum { QUOTAS_MAX = 1000 };

/* The cluster's list of quotas, as read from the store. The items borrow from `value`. */
struct stored_quotas {
    enum toystore_status status;
    struct toystore_op op; /* version of the record of quotas; unset if there is none */
    struct blob *value;
    struct quota_item items[QUOTAS_MAX + 1];
    size_t count;
    bool malformed;
};

/* Reads all quotas with a quorum. The caller releases ret->value. */
bool stored_quotas_read(struct store_client *client, struct stored_quotas *ret);
/* Like stored_quotas_read(), for the list of quotas that is stored at `key`. */
bool stored_quotas_read_from(struct store_client *client, const char *key,
                             struct stored_quotas *ret);
/* Calls `each` for every quota. */
bool quotas_each(struct store_client *client,
                 void (*each)(void *arg, const struct quota_item *item), void *arg);
/* Returns true if all members enforce quotas; older ones would ignore them. */
bool cluster_has_quotas(struct store_client *client);
/* Sets the directory's quota, or with 0 `bytes` removes it. Returns an exit status. */
int quota_change(struct store_client *client, const char *path, uint64_t bytes, uint64_t files);
/* Sets the quota of the directory that `wanted` identifies, whatever its path is now, and starts
 * counting its usage. Returns an exit status. */
int quota_set(struct store_client *client, const struct quota_item *wanted);

#endif
