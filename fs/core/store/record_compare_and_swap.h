/* record_compare_and_swap: the compare-and-swap loop for an internal record. The owner reads and
 * edits the record; this module puts the result, and has the owner start again after a conflict.
 * Most code uses it through internal_record_io.h, or through client/settings/setting_update.h if
 * the edit blocks. */
#ifndef TOYSTORE_FS_CORE_STORE_RECORD_COMPARE_AND_SWAP_H
#define TOYSTORE_FS_CORE_STORE_RECORD_COMPARE_AND_SWAP_H

#include "base/base.h"
#include "fs/core/store/store_interface.h"

struct record_update {
    struct store_face face;
    const char *key;
    bool is_durable;
    unsigned deadline_ms; /* timeout of each put; 0: the default */
    unsigned tries_max;
    unsigned pause_step_ms; /* each conflict lengthens the next pause by this much */
    /* Reads the record, and then calls record_update_put() or abandons the update. The owner makes
     * the first call, and a timer makes the others. */
    void (*attempt)(void *arg);
    toystore_done_fn *done; /* gets the last put's result: CONFLICT only after `tries_max` puts */
    void *arg;

    unsigned conflicts;
    uint64_t timer; /* timer of the latest pause after a conflict; 0: there was none */
};

/* Puts *value, or deletes the record if `value` is NULL, provided that the record still has
 * `version` (NULL: is still absent). Returns 0, and later calls `attempt` or `done`; or returns the
 * negative errno with which the store has refused the request. */
int record_update_put(struct record_update *update, const struct toystore_op *version,
                      const struct slice *value);

#endif
