/* Merges two records of one key whose histories have diverged; see diverged_record_merge.h. */
#include "rules/diverged_record_merge.h"

#include "rules/admin_change_log.h"
#include "rules/hidden_bucket_dirs.h"
#include "rules/directory_delegation.h"
#include "rules/diverged_file_compare.h"
#include "rules/key.h"
#include "rules/version.h"

static bool precedes_collection(const struct fork_facts *facts, const struct reg *reg)
{
    return era_compare(reg->ballot.era, facts->collected) < 0;
}

static bool is_since_rollback(const struct fork_facts *facts, const struct reg *own)
{
    return facts->served_since_us != 0 && own->version.time_us >= facts->served_since_us;
}

bool fork_is_obsolete(const struct fork_facts *facts, const struct reg *own)
{
    return facts->served_since_us != 0 && precedes_collection(facts, own) &&
           !is_since_rollback(facts, own);
}

/* Returns true if the history of `reg` includes the put of `ancestor`, or `ancestor` has no put. */
static bool descends_from(const struct reg *reg, const struct reg *ancestor)
{
    return ancestor->version.op.sequence == 0 || register_has(reg, &ancestor->version.op);
}

/* ---- two versions of which neither writer has seen the other ---- */

/* Returns true if `one` wins over the concurrent version `other`. A write beats a deletion. A
 * directory does not: its removal may be half of a rename, and it would get two names. A directory
 * beats a file, so that its entries stay reachable. A write beats a later change of attributes. */
static bool beats(const struct version *one, const struct version *other)
{
    bool deletes = one->kind == TOYSTORE_TOMBSTONE, is_directory = one->kind == TOYSTORE_DIRECTORY;
    if (deletes != (other->kind == TOYSTORE_TOMBSTONE))
        return deletes ? other->kind == TOYSTORE_DIRECTORY : !is_directory;
    if (is_directory != (other->kind == TOYSTORE_DIRECTORY))
        return is_directory;
    if (fork_file_has_last_write(one, other) || fork_file_has_last_write(other, one))
        return fork_file_has_last_write(one, other);
    if (one->time_us != other->time_us)
        return one->time_us > other->time_us;
    return op_id_compare(&one->op, &other->op) > 0;
}

static void put_entries_key(struct buf *out, struct slice key, const struct version *directory)
{
    struct op_id id = op_from_public(directory->attributes.file);
    key_entries(out, key, directory->attributes.flags, &id, directory->value);
}

bool fork_has_same_entries(struct slice key, const struct version *a, const struct version *b)
{
    struct buf of_a = {0}, of_b = {0};
    put_entries_key(&of_a, key, a);
    put_entries_key(&of_b, key, b);
    bool is_same = slice_equal(buf_slice(&of_a), buf_slice(&of_b));
    buf_free(&of_a);
    buf_free(&of_b);
    return is_same;
}

static bool has_same_content(struct slice key, const struct version *a, const struct version *b)
{
    struct op_id file_a = op_from_public(a->attributes.file);
    struct op_id file_b = op_from_public(b->attributes.file);
    if (a->kind != b->kind)
        return false;
    if (a->kind == TOYSTORE_DIRECTORY)
        return fork_has_same_entries(key, a, b);
    if (a->kind == TOYSTORE_REFERENCE && !op_id_equal(&file_a, &file_b))
        return false;
    return a->kind == TOYSTORE_TOMBSTONE ||
           (slice_equal(a->value, b->value) && slice_equal(a->extra, b->extra));
}

bool fork_is_bookkeeping(struct slice key)
{
    static const char *const prefixes[] = {KEY_LOCKS,
                                           KEY_RECLAIM,
                                           KEY_SESSIONS,
                                           KEY_LAYOUTS,
                                           KEY_DELEGATORS,
                                           KEY_HISTORY,
                                           KEY_ADMIN_LOG,
                                           KEY_BACKUP,
                                           KEY_QUOTA_USE,
                                           KEY_MERGE_RECEIPTS,
                                           ".toystore/config/check",
                                           ".toystore/config/clock",
                                           ".toystore/config/failures",
                                           ".toystore/config/lifecycle"};
    for (size_t i = 0; i < ARRAY_COUNT(prefixes) && key_is_reserved(key); i++)
        if (key_has_prefix(key, prefixes[i]))
            return true;
    return false;
}

bool fork_is_location(struct slice key)
{
    return key_has_prefix(key, KEY_DIRS) && key.size == strlen(KEY_DIRS) + OP_TEXT_SIZE;
}

static bool is_plain_name(const struct version *version)
{
    return version->kind != TOYSTORE_DIRECTORY && version->kind != TOYSTORE_INTERNAL &&
           (version->attributes.flags & FLAG_VERSIONED) == 0;
}

/* Adds `loser` to `record` as a sibling. Returns false if it is too large, or not of a file. */
static bool add_sibling(struct arena *arena, struct slice key, const struct fork_facts *facts,
                        const struct version *loser, struct record *record)
{
    const struct version *winner = &record->reg.version;
    if (key_is_internal(key) || !is_plain_name(loser) || !is_plain_name(winner))
        return false;
    if (loser->kind == TOYSTORE_TOMBSTONE)
        return true;
    uint64_t stamp_us = facts->unstamped ? SLOPPY_UNSTAMPED : 0;
    struct sloppy sibling = {.version = *loser, .since_us = stamp_us, .first_us = stamp_us};
    struct record merged;
    struct buf bytes = {0};
    record_merge(arena, record, &(struct record){.sloppy = &sibling, .sloppy_count = 1}, &merged);
    record_encode(&bytes, &merged);
    bool fits = bytes.size <= RECORD_SIZE_MAX;
    buf_free(&bytes);
    if (fits)
        *record = merged;
    return fits;
}

/* Keeps in `record` what only the concurrent version `loser` has, if that is possible. */
static enum fork_outcome keep_loser(struct arena *arena, struct slice key,
                                    const struct fork_facts *facts, const struct version *loser,
                                    struct record *record)
{
    const struct version *winner = &record->reg.version;
    enum fork_access access = fork_file_access(winner, loser);
    enum fork_outcome kept = access == ACCESS_OF_LOSER ? FORK_MODE_LEFT : FORK_MERGED;
    if (access != ACCESS_UNKNOWN && has_same_content(key, winner, loser))
        return kept;
    if (access == ACCESS_OF_LOSER && winner->kind == TOYSTORE_FILE &&
        fork_file_includes(winner, loser) && slice_equal(winner->extra, loser->extra))
        return kept;
    return add_sibling(arena, key, facts, loser, record) ? kept : FORK_DISPLACED;
}

/* ---- the ballot of the result ---- */

/* Returns true if `reg` was written after the merge had begun. Replicas may serve it already. */
static bool is_after_merge(const struct fork_facts *facts, const struct reg *reg)
{
    return era_compare(reg->ballot.era, facts->era) >= 0 && reg->ballot.node != 0;
}

/* Gives a merged register a Paxos ballot above those of both histories, and below every later
 * round. It has no leader, and includes a hash, so that only equal registers get equal ballots. */
static void assign_ballot(const struct fork_facts *facts, struct reg *reg)
{
    struct buf bytes = {0};
    reg->ballot = (struct ballot){.era = facts->era};
    record_encode(&bytes, &(struct record){.has_register = true, .reg = *reg});
    reg->ballot.turn = hash64(buf_slice(&bytes));
    buf_free(&bytes);
}

enum fork_outcome fork_merge(struct arena *arena, struct slice key, const struct fork_facts *facts,
                             const struct record *own, const struct record *theirs,
                             struct record *ret)
{
    if (!own->has_register || !theirs->has_register ||
        op_id_equal(&own->reg.version.op, &theirs->reg.version.op))
        return FORK_BY_BALLOT;
    int order = ballot_compare(&own->reg.ballot, &theirs->reg.ballot);
    const struct record *high = order > 0 ? own : theirs, *low = order > 0 ? theirs : own;
    bool may_be_forgotten = precedes_collection(facts, &low->reg) &&
                            !(low == own && is_since_rollback(facts, &own->reg));
    bool is_replaced =
        descends_from(&high->reg, &low->reg) || record_has(high, &low->reg.version.op);
    if (order != 0 && (is_replaced || may_be_forgotten))
        return FORK_BY_BALLOT;

    bool is_fixed = is_after_merge(facts, &high->reg);
    bool low_wins =
        !is_fixed && !is_replaced &&
        (descends_from(&low->reg, &high->reg) || beats(&low->reg.version, &high->reg.version));
    const struct reg *winner = low_wins ? &low->reg : &high->reg;
    const struct reg *loser = low_wins ? &high->reg : &low->reg;
    record_merge(arena, own, theirs, ret);
    ret->reg = *winner;
    enum fork_outcome outcome = descends_from(winner, loser) || fork_is_bookkeeping(key)
                                    ? FORK_MERGED
                                    : keep_loser(arena, key, facts, &loser->version, ret);
    if (!is_fixed) {
        /* The next replica that has the loser must not report it again. */
        if (outcome != FORK_MERGED && !record_has(ret, &loser->version.op))
            covers_add_one(arena, &ret->reg.version, &loser->version.op, facts->era);
        assign_ballot(facts, &ret->reg);
    }
    return outcome;
}

const struct cover *fork_find_displaced(const struct reg *reg)
{
    for (size_t i = 0; reg->ballot.node == 0 && i < reg->version.cover_count; i++)
        if (era_compare(reg->version.covers[i].era, reg->ballot.era) == 0)
            return &reg->version.covers[i];
    return NULL;
}
