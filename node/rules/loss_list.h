/* loss_list: a bounded list of losses of acknowledged data (protocol/losses.md#recording-a-loss).
 * Pure.
 *
 * The cluster's record of losses is such a list, and so are the losses that a process has yet to
 * deliver to it. A list that outgrows its bounds first forgets the paths of its oldest losses, and
 * then folds those losses into one. Only an acknowledgement removes a loss. */
#ifndef TOYSTORE_RULES_LOSS_LIST_H
#define TOYSTORE_RULES_LOSS_LIST_H

#include "base/buf.h"
#include "rules/health_warning_text.h"

#define KEY_LOSSES ".toystore/config/losses"

/* The format of the log line of one lost path: the path as "%.*s", then the reason. */
#define LOSS_LOG_FORMAT "data lost: %.*s%s%s; see toystore losses"

enum loss_cause {
#define LOSS(constant, word, finder) LOSS_##constant,
#include "rules/losses.def"
#undef LOSS
};

enum {
    LOSSES_MAX = 32,
    LOSS_PATH_BYTES_MAX = 8 << 10, /* most bytes of paths listed for one loss */
    /* Most bytes of paths in a list; keeps the record below 32 KiB. */
    LOSS_LIST_PATH_BYTES_MAX = 16 << 10,
    LOSS_WORD_SIZE = 24,
    LOSS_MEMBER_SIZE = 65,
    LOSS_REASON_SIZE = 200,
    LOSS_TEXT_SIZE = WARNING_LINE_SIZE
};

/* The paths that one process has lost for one reason. */
struct loss {
    /* Unique id, so that sending this loss to the cluster's record twice is harmless. */
    uint64_t id;
    uint64_t number;  /* sequence number in the list; a changed loss gets a new one */
    uint64_t time_us; /* time at which the first lost path was found */
    uint64_t count;   /* number of lost paths, including unlisted ones; only grows */
    char cause[LOSS_WORD_SIZE];
    char member[LOSS_MEMBER_SIZE];
    char reason[LOSS_REASON_SIZE];
    struct buf paths; /* the listed paths, each terminated by a NUL */
};

/* A bounded list of data losses. A zeroed list is empty. */
struct loss_list {
    uint64_t last_number;
    size_t count;
    struct loss items[LOSSES_MAX + 1]; /* sorted by ascending number; the last slot is spare */
};

const char *loss_cause_word(enum loss_cause cause);
/* Returns true if a loss with this cause is reported by the mount that has lost the data. */
bool loss_is_of_mount(enum loss_cause cause);
/* Returns the path after `path`, the first one if that is NULL, or NULL after the last one. */
const char *loss_next_path(const struct loss *loss, const char *path);

void loss_list_clear(struct loss_list *list);
/* Adds `path`, which may be empty, to the loss that has the cause, member and reason of `like`. If
 * there is none, it begins as a copy of `like`, whose paths and count are ignored. */
void loss_list_add(struct loss_list *list, const struct loss *like, struct slice path);
/* Adds the losses of `from` that `list` lacks, with new numbers. A loss replaces its own earlier
 * state, and an equal report of another process. Returns true if the list has changed. */
bool loss_list_merge(struct loss_list *list, const struct loss_list *from);
/* Removes from `list` the losses that `delivered` already has in their present state. */
void loss_list_subtract(struct loss_list *list, const struct loss_list *delivered);
/* Removes the losses numbered up to `number`, and returns how many it removed. */
size_t loss_list_acknowledge(struct loss_list *list, uint64_t number);

void loss_list_encode(const struct loss_list *list, struct buf *out);
/* Replaces *list with the list in `bytes`, and ignores fields that a later version has added.
 * Malformed bytes may have held losses, so they give false and a list of one loss that says so. */
bool loss_list_decode(struct slice bytes, struct loss_list *list);

/* Describes a list that is not empty, for a health warning. `holder` is the process that has not
 * yet sent the list to the cluster, or NULL for the cluster's record. */
void loss_list_warn(const struct loss_list *list, const char *holder, struct warning_line *ret);
/* Like loss_list_warn(), but returns only the text. */
void loss_list_describe(const struct loss_list *list, const char *holder, char ret[LOSS_TEXT_SIZE]);

#endif
