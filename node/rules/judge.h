/* judge: what a put does to a key's record (protocol/exclusive-put.md#a-full-round): a pure
 * function of the op and what the owners showed. */
#ifndef TOYSTORE_RULES_JUDGE_H
#define TOYSTORE_RULES_JUDGE_H

#include "rules/versions_kept_for_snapshots.h"

/* One put, as a coordinator got it. Slices are borrowed. */
struct judge_put {
    struct op op;
    bool again; /* given to another coordinator before: a refusal must be remembered */
    enum toystore_condition condition;
    const struct op_id *match;
    size_t match_count;
    enum toystore_change change;
    enum toystore_kind kind;
    struct toystore_attributes attributes;
    struct slice value, extra;
    node_id node;         /* the coordinator, for display */
    struct era era;       /* of the coordinator's view */
    /* What covers of an older era cover has left all disks
     * (protocol/tombstones.md#covered-sloppy-puts). */
    struct era collected;
    const struct old_version_rules *past; /* NULL: it is not kept */
};

enum verdict {
    VERDICT_APPLY,    /* accept *ret_record; the answer is OK */
    VERDICT_REMEMBER, /* the same, whose recent holds the op as refused; then the answer */
    VERDICT_ANSWERED, /* recent knows the answer; give it once the base is chosen */
    VERDICT_REFUSED,  /* CONFLICT, IS_DIRECTORY, NOT_FOUND; give it once the base is chosen */
    VERDICT_TOO_LATE, /* never applied */
    VERDICT_SESSION,  /* never applied in this session: it would stand for a sibling that stays */
    VERDICT_TOO_LARGE,
    /* Not yet: `copy` must be stored first, since a moment shows it
     * (protocol/snapshots.md#large-old-values). */
    VERDICT_COPY
};

struct judgement {
    enum verdict verdict;
    enum toystore_status answer;
    struct record record;    /* to accept; its ballot is the caller's to set */
    bool created;            /* a name that was not there before */
    struct version replaced; /* its kind and file, if that is in chunks; else a TOMBSTONE */
    uint64_t floor_us;       /* TOO_LATE: what a new op must be above */
    struct era born;
    struct old_version_copy copy;
};

/* Results borrow from `base`, `put` and the arena. */
void judge(struct arena *arena, const struct record *shown, const struct judge_put *put,
           struct judgement *ret);

/* Returns the record to accept if the put changes nothing: `base`, with a tombstone of no op if it
 * has no register. */
void judge_unchanged(const struct record *base, const struct judge_put *put, struct record *ret);

/* What is put unconditionally replaces whatever its session has put before, read or not. */
bool judge_whole(const struct judge_put *put);

/* Stands a visible sibling of the op's own session beside what the put replaces? A later op of a
 * session stands for all its earlier ones (protocol/terms.md#sessions-and-op-ids): this one needs
 * another session. */
bool judge_own_sibling(const struct record *base, const struct judge_put *put);

/* The version that a change makes of what is visible; covers are the caller's. OK, or a refusal. */
enum toystore_status judge_change(const struct record *base, const struct judge_put *put,
                                  struct version *ret_version);

#endif
