/* admin_change_log: the list of administrative changes, which is the value of KEY_ADMIN_LOG
 * (protocol/admin-log.md#adding-an-entry). Pure. The entries are in the order in which they were
 * added; their times decide nothing. */
#ifndef TOYSTORE_RULES_ADMIN_CHANGE_LOG_H
#define TOYSTORE_RULES_ADMIN_CHANGE_LOG_H

#include "base/buf.h"

struct admin_entry; /* defined in wire/messages.def */

#define KEY_ADMIN_LOG ".toystore/config/log"

/* With these limits, a full list is smaller than TOYSTORE_VALUE_SIZE_MAX. */
enum { ADMIN_ENTRIES_MAX = 1000, ADMIN_TEXT_MAX = 400, ADMIN_WORD_MAX = 64 };

/* The bits of admin_entry.flags. */
enum {
    ADMIN_OUTCOME_UNKNOWN = 1, /* the command did not learn whether the change was made */
    ADMIN_MIXED_RELEASES = 2,  /* older members or commands, which log no changes, were admitted */
    ADMIN_CREATES_CLUSTER = 4
};

/* The values of log_request.action. */
enum admin_action { ADMIN_BEGIN, ADMIN_MADE, ADMIN_NOT_MADE, ADMIN_PERHAPS_MADE };

struct admin_list {
    struct admin_entry *entries; /* array owned by the list; the entries' slices are borrowed */
    size_t count;
    uint64_t last_number;
    /* Highest cluster layout number in the log entries dropped for space. Entries for layouts up to
     * it are not added again. */
    uint32_t dropped_layout;
};

/* Returns false, and an empty list, if `bytes` is malformed. The entries borrow from `bytes`. */
bool admin_list_decode(struct slice bytes, struct admin_list *ret);
void admin_list_encode(const struct admin_list *list, struct buf *out);
void admin_list_free(struct admin_list *list);

/* Appends `entry` with the next number, and drops the oldest entry of a full list. If the list has
 * an entry with the same id, a higher revision replaces only its text. Returns false if the list is
 * unchanged. */
bool admin_list_add(struct admin_list *list, const struct admin_entry *entry);

/* Copies `text` to `ret` with a NUL. The middle of a longer text is replaced by "...". */
void admin_text_shorten(struct slice text, char ret[ADMIN_TEXT_MAX + 1]);

#endif
