/* trash_entry_lease: one process's claim on an entry of the trash list (trash_list.h).
 *
 * The owner renews the claim every TRASH_RENEWAL_MS. Another process may take it over once it has
 * seen the same `beat` for long enough. Only intervals are measured, so wrong clocks do no harm.
 * Callbacks run exactly once, and never before the function that took them returns. */
#ifndef TOYSTORE_FS_TREE_TRASH_ENTRY_LEASE_H
#define TOYSTORE_FS_TREE_TRASH_ENTRY_LEASE_H

#include "fs/core/store/store_interface.h"
#include "tree/trash_list.h"

enum { TRASH_RENEWAL_MS = 3000 };

/* Completion callback of a tree operation. `error` is 0, or a negative errno that `why`
 * describes. */
typedef void tree_done_fn(void *arg, int error, const char *why);

enum claim_action {
    CLAIM_ADD,     /* add the entry as owned by this process; -EBUSY if the list is full */
    CLAIM_TAKE,    /* take the entry over; -ESTALE if its `owner` or `beat` has changed since */
    CLAIM_RENEW,   /* extend the claim; -ESTALE if another process has taken it over */
    CLAIM_LAPSE,   /* stop renewing, so that a node retries the work once the claim expires */
    CLAIM_RELEASE, /* leave the entry without an owner, so that any node can take it at once */
    CLAIM_FINISH   /* remove the entry from the trash list */
};

/* A renewed lease on an entry of the trash list. The struct must not be moved in memory. */
struct trash_claim {
    struct store_face face;
    struct trash_entry entry; /* the entry that the next update stores; the caller may change it */
    uint64_t owner;
    uint64_t timer;
    bool is_updating;
    struct claim_request {
        enum claim_action action;
        tree_done_fn *done; /* completion callback; NULL for a periodic renewal or no request */
        void *arg;
    } current, next;
};

/* Returns a random, nonzero id for a trash list entry or for the owner of one. */
uint64_t trash_id_new(const struct store_face *face);
/* Initializes a lease on a trash list entry, without taking it. Borrows the entry's slices. */
void trash_claim_init(struct trash_claim *claim, const struct store_face *face,
                      const struct trash_entry *entry);
/* Applies `action` to the trash list; one call at a time. After a successful ADD, TAKE or RENEW,
 * the claim renews itself until LAPSE, RELEASE or FINISH, and may be freed once that action has
 * ended. */
void trash_claim_do(struct trash_claim *claim, enum claim_action action, tree_done_fn *done,
                    void *arg);

#endif
