/* torn_file: decides whether a power cut has torn one file, and empties a file that is listed as
 * torn (PROTOCOL 18). */
#ifndef TOYSTORE_CORE_REPORT_TORN_FILE_H
#define TOYSTORE_CORE_REPORT_TORN_FILE_H

#include "core/losses/torn_list.h"
#include "core/state/operation.h"
#include "wire/page_cursor.h"

enum torn_verdict {
    TORN_NOT,      /* it is intact, deleted or emptied, or its damage is a loss */
    TORN_UNLISTED, /* it is torn; list it, and visit it again to empty it */
    TORN_WAITS,    /* an absent disk may have its data, or a program has it open */
    TORN_FAILED    /* a request has failed */
};

/* `name` is the key of one of the file's names, or else of its record. It is borrowed. */
typedef void torn_file_done_fn(struct core *core, enum torn_verdict verdict, struct slice name);

/* Private. A zeroed one is idle. */
struct torn_file {
    struct operation operation;
    struct op_id id;
    const char *entry; /* see torn_file_visit() */
    struct power_cut cut;
    torn_file_done_fn *done;
    enum torn_verdict verdict;
    bool is_listed;
    struct toystore_version version; /* of the record, or without an op if that is to be made */
    struct arena arena;
    struct page_cursor cursor;
    struct buf parts; /* of struct torn_part: the chunks and pages that are known so far */
    size_t at;        /* in `parts` */
};

/* Visits one file at a time. `entry` is NULL, or the key of a name whose file record seems to be
 * missing, and must outlive the visit. Calls `done` exactly once, never before it returns. */
void torn_file_visit(struct core *core, struct op_id id, const char *entry, struct power_cut cut,
                     torn_file_done_fn *done);
void torn_file_clear(struct torn_file *file);

#endif
