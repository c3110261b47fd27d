/* scratch_model: a node's temporary files (core/state/scratch_file_job.h), in memory. */
#ifndef TOYSTORE_SIM_SCRATCH_MODEL_H
#define TOYSTORE_SIM_SCRATCH_MODEL_H

#include "base/buf.h"
#include "base/map.h"

struct action;

/* A zeroed model has no files. */
struct scratch_model {
    struct map files; /* by id */
    uint64_t transfers;
    uint64_t failing_transfer; /* the number of the transfer that fails with ENOSPC; 0: none */
    size_t size;               /* of all files */
    bool keeps_lasting_files;  /* clear it before the last scratch_model_free() */
    bool fails_saves;
};

/* Carries out ACTION_SCRATCH at once. Returns true if the caller must send EVENT_SCRATCH. */
bool scratch_model_act(struct scratch_model *model, const struct action *action);
/* Deletes the temporary files, as the end of a process does. With `keeps_lasting_files`, the
 * lasting ones stay. */
void scratch_model_free(struct scratch_model *model);
/* Returns the checkpoint of a lasting file, or NULL. */
struct buf *scratch_model_checkpoint(struct scratch_model *model, unsigned number);

#endif
