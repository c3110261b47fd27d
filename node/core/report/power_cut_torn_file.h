/* power_cut_torn_file: decides whether a power cut has torn one file, and empties a file that is
 * listed as torn (protocol/losses.md#torn-files). */
#ifndef TOYSTORE_CORE_REPORT_POWER_CUT_TORN_FILE_H
#define TOYSTORE_CORE_REPORT_POWER_CUT_TORN_FILE_H

#include "core/losses/torn_file_list.h"
#include "core/state/operation.h"
#include "wire/page_cursor.h"

enum torn_verdict {
    TORN_NOT,      /* the file is intact, deleted or emptied, or its damage counts as a data loss */
    TORN_UNLISTED, /* the file is torn; list it, and visit it again to empty it */
    TORN_WAITS,    /* an absent disk may have the file's data, or a program has the file open */
    TORN_FAILED    /* undecided, because a request has failed */
};

/* Receives the result of torn_file_visit(). `name`, which is borrowed, is the key of one of the
 * file's names, or else of its record. */
typedef void torn_file_done_fn(struct core *core, enum torn_verdict verdict, struct slice name);

/* The private state of torn_file_visit(). Zeroed, it is idle. */
struct torn_file {
    struct operation operation;
    struct op_id id;
    const char *entry; /* key of a name whose file record seems to be missing, or NULL */
    struct power_cut cut;
    torn_file_done_fn *done;
    enum torn_verdict verdict;
    bool is_listed;
    /* The file record; its op is zero if the record must be created. */
    struct toystore_version version;
    struct arena arena;
    struct page_cursor cursor;
    /* The file's chunks and pages known so far, as an array of struct torn_part. */
    struct buf parts;
    size_t at; /* byte offset in `parts` of the chunk or page being checked */
};

/* Decides whether the power cut `cut` has torn (lost unsynced data of) the new file `id`, and
 * empties the file if it is listed as torn. One visit may run at a time. `entry` is NULL, or the
 * key of a name whose file record seems to be missing, and must outlive the visit. Calls `done`
 * exactly once, never before it returns. */
void torn_file_visit(struct core *core, struct op_id id, const char *entry, struct power_cut cut,
                     torn_file_done_fn *done);
void torn_file_clear(struct torn_file *file);

#endif
