/* torn_names: finds the names of new files whose file record a power cut has taken (PROTOCOL 18).
 *
 * The listing index shows this node's recent references with FLAG_UNSYNCED, but not their keys. The
 * caller removes those whose record exists. Only if some remain are this node's keys searched. */
#ifndef TOYSTORE_CORE_REPORT_TORN_NAMES_H
#define TOYSTORE_CORE_REPORT_TORN_NAMES_H

#include "core/state/state.h"

/* A zeroed one is ready to scan. */
struct torn_names {
    enum { NAMES_IN_INDEX, NAMES_IN_KEYS, NAMES_FOUND } stage;
    struct buf from;    /* where the scan of this stage continues */
    struct map by_file; /* the text of a FILEID -> the blob of its reference's row */
    struct map by_row;  /* in NAMES_IN_KEYS: that row -> the blob of that text */
};

void torn_names_free(struct torn_names *names);
/* Scans one page of the current stage. `resume` must pass its event to torn_names_take(). */
void torn_names_scan(struct core *core, struct torn_names *names, struct resume resume);
/* Notes the references that have changed since `since_ns`, or calls `found` for those whose key is
 * in the page. A failed scan ends the stage, so the files that it hides count as lost. */
typedef void torn_name_fn(struct core *core, struct op_id file, struct slice key);
void torn_names_take(struct core *core, struct torn_names *names, const struct core_event *event,
                     int64_t since_ns, torn_name_fn *found);
/* Forgets the reference to a file that has its record. Call it before the second stage. */
void torn_names_forget(struct torn_names *names, const struct op_id *file);

#endif
