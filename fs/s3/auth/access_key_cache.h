/* access_key_cache: the server's copy of the access keys.
 *
 * A copy counts as of the time at which its read was started, because it then reflects every change
 * that was acknowledged before. Each caller specifies how old a copy it accepts. Without a quorum
 * there is no newer copy, so new requests are refused, and transfers pause. */
#ifndef TOYSTORE_FS_S3_AUTH_ACCESS_KEY_CACHE_H
#define TOYSTORE_FS_S3_AUTH_ACCESS_KEY_CACHE_H

#include "base/list.h"
#include "s3/auth/access_keys.h"
#include "fs/core/store/store_interface.h"

struct s3_keyring {
    const struct store_face *face;
    struct s3_access_keys keys;
    struct toystore_op version; /* version of the stored record from which `keys` was read */
    uint64_t read_ns;    /* start time of the read that returned `keys`; 0: there is no copy yet */
    uint64_t reading_ns; /* start time of the read in progress; 0: there is none */
    struct list waiters;
};

struct s3_keyring_waiter {
    struct list link;
    uint64_t since_ns;
    /* Called when the wait ends. `problem` is NULL if the access keys were read at `since_ns` or
     * later, and otherwise describes the failure. */
    void (*done)(struct s3_keyring_waiter *waiter, const char *problem);
};

void s3_keyring_init(struct s3_keyring *keyring, const struct store_face *face);
void s3_keyring_free(struct s3_keyring *keyring);
bool s3_keyring_is_since(const struct s3_keyring *keyring, uint64_t since_ns);
/* Queues `waiter` until the access keys have been read from the store at `since_ns` or later, and
 * starts a read if none is in progress. Returns 0 and calls the waiter's `done` later, or returns a
 * negative errno. */
int s3_keyring_wait(struct s3_keyring *keyring, struct s3_keyring_waiter *waiter);

#endif
