/* body_model: the body store of core/state/chunk_body_store.h in memory, for drivers in tests. The
 * index lives in a simulated disk, so that a power cut takes it back together with the heads. The
 * bodies lie on three disks of their own, and are synced, torn and lost separately. */
#ifndef TOYSTORE_SIM_BODY_MODEL_H
#define TOYSTORE_SIM_BODY_MODEL_H

#include "base/map.h"
#include "disk.h"

enum { MODEL_DISKS = 3 };

struct model_body {
    struct blob *key, *bytes;
    unsigned disk;
    bool synced;
    enum { MODEL_INTACT, MODEL_BAD_UNNOTICED, MODEL_BAD, MODEL_ROLLED_BACK } state;
    bool is_falsely_confirmed; /* a check has succeeded after the rollback */
};

struct body_model {
    struct model_body *bodies; /* by ticket, which counts from 1; none is ever removed */
    size_t count;
    enum disk_state disks[MODEL_DISKS];
    bool is_in_doubt[MODEL_DISKS]; /* from a rollback until the next scrub */
    bool trusts_index;             /* a check does not notice a rollback */
    bool has_own_devices;          /* the bodies are not on the metadata device */
    bool is_tight;                 /* one more body would make snapshots expire */
    uint64_t corrupt, scrubbed, bytes_read, checks, drain_steps;
    struct body_report report;
};

void body_model_free(struct body_model *model);

/* Adds to `batch` the write to the index that `change` needs. */
void body_model_commit(const struct disk *index, const struct body_change *change,
                       struct batch *batch);

/* Carries out an ACTION_BODY, and fills in the answer, whose bytes and pairs the caller frees.
 * Returns true if a body was found corrupt. */
bool body_model_serve(struct body_model *model, const struct disk *index,
                      const struct action *action, struct core_event *ret_event);

/* Updates and returns model->report. */
const struct body_report *body_model_report(struct body_model *model, const struct disk *index);

/* Returns the body that the index locates for `key`, or NULL. */
struct model_body *body_model_find(const struct body_model *model, const struct disk *index,
                                   struct slice key);
/* Returns true if the key's body would be read without an error. */
bool body_model_has(const struct body_model *model, const struct disk *index, struct slice key);

/* The worst power cut. By chance alone, one of three replicas would nearly always keep a body. */
void body_model_lose_unsynced(struct body_model *model);
void body_model_sync(struct body_model *model);
/* Takes the disk back to the time when the model had `count` bodies. */
void body_model_roll_back(struct body_model *model, unsigned disk, size_t count);
/* Notices all bad sectors and rollbacks. Returns true if that changes the report. */
bool body_model_scrub(struct body_model *model);

#endif
