/* power_cut_torn_names: finds the names of new files whose file record a power cut has taken
 * (protocol/losses.md#torn-files).
 *
 * The listing index shows this node's recent references with FLAG_UNSYNCED, but not their keys. The
 * caller removes those whose record exists. Only if some remain are this node's keys searched. */
#ifndef TOYSTORE_CORE_REPORT_POWER_CUT_TORN_NAMES_H
#define TOYSTORE_CORE_REPORT_POWER_CUT_TORN_NAMES_H

#include "core/state/state.h"

/* The search for names whose file record a power cut has lost. Zeroed, it is ready to scan. */
struct torn_names {
    enum { NAMES_IN_INDEX, NAMES_IN_KEYS, NAMES_FOUND } stage;
    /* Key at which the scan of the listing index, or later of the keys, continues. */
    struct buf from;
    /* FILEID as text -> listing index row of the entry that refers to the file. */
    struct map by_file;
    struct map by_row; /* listing index row -> FILEID, while the keys are scanned (NAMES_IN_KEYS) */
};

void torn_names_free(struct torn_names *names);
/* Scans one page of the listing index, or later of the keys, for names whose file record a power
 * cut may have lost. `resume` must pass its event to torn_names_take(). */
void torn_names_scan(struct core *core, struct torn_names *names, struct resume resume);
/* torn_names_take() processes one scanned page. In stage NAMES_IN_INDEX, it collects the entries
 * that have changed since `since_ns`; in NAMES_IN_KEYS, it calls `found` with their keys. A failed
 * scan ends the stage, so the files that it hides count as lost. */
typedef void torn_name_fn(struct core *core, struct op_id file, struct slice key);
void torn_names_take(struct core *core, struct torn_names *names, const struct core_event *event,
                     int64_t since_ns, torn_name_fn *found);
/* Drops `file` from the files whose record a power cut may have lost, because its record exists.
 * Call it before the stage NAMES_IN_KEYS. */
void torn_names_forget(struct torn_names *names, const struct op_id *file);

#endif
