/* ledger_read: reads the value files of chunks and pages on threads, so that seeks do not block the
 * event loop. The answer to such a load may come after those of later actions. The core's pools
 * bound the number of loads. */
#include <stdlib.h>

#include "io/store/ledger.h"
#include "io/store/stores.h"
#include "io/store/value_files.h"
#include "rules/key.h"

struct value_read {
    struct job job;
    struct ledger *ledger;
    struct resume resume;
    struct blob *key, *value;
    char *directory;
    struct value_reference reference;
    int status;
};

static void read_run(struct job *job)
{
    struct value_read *read = container_of(job, struct value_read, job);
    read->status = value_file_read(read->directory, &read->reference, &read->value);
}

/* Returns true if the record no longer refers to the value file that was read, or has a pending
 * write. A commit may replace the record, and a sync delete its file, while the read is queued. */
static bool was_replaced(const struct value_read *read)
{
    struct value_reference now;
    return ledger_is_pending(read->ledger, TOYSTORE_RECORDS, blob_slice(read->key)) ||
           rocksdb_find_value_file(read->ledger->store, blob_slice(read->key), &now) == NULL ||
           now.number != read->reference.number;
}

static void read_on_done(struct job *job)
{
    struct value_read *read = container_of(job, struct value_read, job);
    struct ledger *ledger = read->ledger;
    if (job->cancelled || ledger->driver->closing) {
        /* the core gets no more events */
    } else if (read->status < 0 && was_replaced(read)) {
        ledger_load_action(
            ledger,
            &(struct action){.space = TOYSTORE_RECORDS, .key = read->key, .resume = read->resume});
    } else {
        driver_event(ledger->driver, &(struct core_event){.type = EVENT_LOADED,
                                                          .resume = read->resume,
                                                          .status = read->status,
                                                          .bytes = read->value});
    }
    blob_unref(&read->key);
    blob_unref(&read->value);
    free(read->directory);
    free(read);
}

bool ledger_read_begin(struct ledger *ledger, const struct action *action)
{
    struct slice key = blob_slice(action->key);
    struct value_reference reference;
    if (action->space != TOYSTORE_RECORDS || ledger->store == NULL ||
        ledger->store->ops != &store_rocksdb || !key_is_immutable(key) ||
        ledger_is_pending(ledger, TOYSTORE_RECORDS, key))
        return false;
    const char *directory = rocksdb_find_value_file(ledger->store, key, &reference);
    if (directory == NULL)
        return false;
    struct value_read *read = base_alloc(sizeof *read);
    *read = (struct value_read){.job = {.run = read_run, .done = read_on_done},
                                .ledger = ledger,
                                .resume = action->resume,
                                .key = blob_ref(action->key),
                                .directory = base_string(slice_str(directory)),
                                .reference = reference};
    lane_submit(ledger->value_reads, &read->job, JOB_CLIENT);
    return true;
}
