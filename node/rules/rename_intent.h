/* The intent records of a rename, and the entry that each stands for
 * (protocol/directory-rename.md#steps). Mounts, path walks, usage counts and snapshot reads must
 * agree on that, so all of them decide it here. */
#ifndef TOYSTORE_RULES_RENAME_INTENT_H
#define TOYSTORE_RULES_RENAME_INTENT_H

#include "wire/messages.h"

/* The state of a rename's intent record at one name. The values are stored: never renumber them. */
enum moving_state {
    MOVING_NONE = 0,  /* the name has no intent record */
    MOVING_BEGUN = 1, /* at the old name: the rename is not yet committed */
    MOVING_DONE = 2,  /* at the old name: the rename is committed, for the recorded claim */
    MOVING_CLAIM = 3  /* at the new name: the rename has claimed this name */
};

/* The record at one of the two names of a rename. Its slices point into the decoded value. */
struct rename_end {
    enum moving_state state;
    struct op_id op;   /* version of this intent record */
    struct op_id move; /* id of the rename attempt */
    /* With MOVING_DONE, the version of the intent record that reserved the new name. */
    struct op_id claim;
    struct slice other;          /* key of the rename's other name */
    struct standing here, comes; /* the name's entry before and after the rename */
};

enum rename_outcome {
    RENAME_PENDING,   /* not committed yet: the name has the entry `here` */
    RENAME_COMMITTED, /* the name has the entry `comes` */
    /* The record claims the new name, but the old name's record does not confirm it. If the claim
     * still exists after the old name was read, it can never be committed, and the name has the
     * entry `here`. */
    RENAME_VOID
};

bool version_is_rename_intent(const struct toystore_version *version);
/* Decodes the newest version in the result of a get as a rename's intent record. A key without an
 * intent record gives MOVING_NONE. With an `arena`, the value is copied there first. Returns false
 * if the record is malformed. */
bool rename_intent_decode(const struct toystore_result *result, struct arena *arena,
                          struct rename_end *ret);
/* Returns whether the rename with the intent record `end` is pending, committed or void. For a
 * claim, `source` is the record at `end->other`, read later than the claim; otherwise it is
 * ignored. */
enum rename_outcome rename_intent_resolve(const struct rename_end *end,
                                          const struct rename_end *source);
/* Returns the directory entry that the intent record `end` stands for: the one after the rename if
 * that is committed, else the one before. The arguments are those of rename_intent_resolve(). */
const struct standing *rename_intent_entry(const struct rename_end *end,
                                           const struct rename_end *source);

#endif
