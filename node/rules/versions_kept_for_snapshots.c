/* Keeps replaced versions in a register for snapshots; see versions_kept_for_snapshots.h. Each
 * entry of a register's history was current from its own stamp until that of the next one, and the
 * last one until the register's stamp. */
#include "rules/versions_kept_for_snapshots.h"

#include "wire/messages.h"

enum {
    /* Puts that follow each other this closely may all have missed their quorum: a round that
     * comes later finds the earlier one sealed, and deals with it first. */
    UNSEALED_US = 120 * 1000000,
    VERSION_FIELDS_MAX = 224, /* encoded bytes of a version, without its value, extra and covers */
    SESSION_ITEM_MAX = 48     /* encoded bytes of a cover, or of an item of `recent` */
};

static uint64_t sloppy_since_us(const struct sloppy *sloppy)
{
    return sloppy->since_us != 0 ? sloppy->since_us : sloppy->version.time_us;
}

static uint64_t sloppy_first_us(const struct sloppy *sloppy)
{
    return sloppy->since_us != 0 ? sloppy->first_us : sloppy->version.time_us;
}

static bool is_absorbed(const struct record *record, const struct sloppy *sloppy)
{
    return record->has_register && register_has(&record->reg, &sloppy->version.op);
}

static uint64_t stamp(const struct old_version_rules *rules, const struct record *base,
                      uint64_t asker_us)
{
    uint64_t base_us = base->has_register ? base->reg.since_us : 0;
    if (rules->monotonic) {
        for (size_t i = 0; i < base->sloppy_count; i++)
            if (!sloppy_is_unstamped(&base->sloppy[i]))
                base_us = max_u64(base_us, base->sloppy[i].since_us);
        return max_u64(rules->now_us, base_us + 1);
    }
    uint64_t most_us = rules->now_us + STAMP_AHEAD_MAX_US;
    uint64_t since_us = max_u64(rules->now_us, min_u64(asker_us, most_us));
    return base_us >= since_us && base_us <= most_us ? base_us + 1 : since_us;
}

/* ---- reading ---- */

/* A sibling that was too large for the register is read from its sloppy put. */
static enum old_version_result sibling_of(const struct record *record,
                                          const struct version **ret_version)
{
    const struct version *version = *ret_version = &record->reg.sibling->version;
    if (record->reg.sibling->how == PAST_WHOLE)
        return version->kind == TOYSTORE_TOMBSTONE ? OLD_VERSION_ABSENT : OLD_VERSION_FOUND;
    for (size_t i = 0; i < record->sloppy_count; i++) {
        if (op_id_equal(&record->sloppy[i].version.op, &version->op)) {
            *ret_version = &record->sloppy[i].version;
            return OLD_VERSION_FOUND;
        }
    }
    return OLD_VERSION_LOST;
}

/* Finds the version that was visible at a time when the register, if any, was already current. */
static enum old_version_result current_at(struct arena *arena, const struct record *record,
                                          uint64_t at_us, const struct version **ret_version)
{
    if (record->has_register && record->reg.sibling != NULL)
        return sibling_of(record, ret_version);
    struct record then = *record;
    then.sloppy = record->sloppy_count > 0
                      ? arena_alloc(arena, record->sloppy_count * sizeof *then.sloppy)
                      : NULL;
    then.sloppy_count = 0;
    for (size_t i = 0; i < record->sloppy_count; i++) {
        const struct sloppy *sloppy = &record->sloppy[i];
        if (sloppy_since_us(sloppy) <= at_us)
            then.sloppy[then.sloppy_count++] = *sloppy;
        else if (sloppy_first_us(sloppy) <= at_us && !is_absorbed(record, sloppy))
            return OLD_VERSION_LOST; /* it has replaced the sloppy put of that time */
    }
    struct visible visible;
    record_visible(&then, &visible);
    if (visible.count == 0)
        return OLD_VERSION_ABSENT;
    *ret_version = visible.sloppy[0] ? visible.versions[0] : &record->reg.version;
    return OLD_VERSION_FOUND;
}

enum old_version_result old_version_newest(struct arena *arena, const struct record *record,
                                           const struct version **ret_version)
{
    return current_at(arena, record, SLOPPY_UNSTAMPED - 1, ret_version);
}

static uint64_t end_of(const struct past *list, size_t count, size_t index, uint64_t last_end_us)
{
    return index + 1 < count ? list[index + 1].since_us : last_end_us;
}

static struct op_id file_of(const struct old_version_rules *rules, const struct version *version)
{
    return rules->file.sequence != 0 ? rules->file : op_from_public(version->attributes.file);
}

static bool is_forgotten(const struct old_version_rules *rules, const struct past *entry,
                         uint64_t end_us)
{
    struct op_id file = file_of(rules, &entry->version);
    return entry->version.kind != TOYSTORE_TOMBSTONE &&
           retention_forgets(rules->plan, &entry->version.op, &file, end_us);
}

static enum old_version_result replaced_at(const struct old_version_rules *rules,
                                           const struct reg *reg, uint64_t at_us,
                                           const struct version **ret_version)
{
    for (size_t i = reg->past_count; i-- > 0;) {
        const struct past *entry = &reg->past[i];
        if (entry->since_us > at_us)
            continue;
        if (is_forgotten(rules, entry, end_of(reg->past, reg->past_count, i, reg->since_us)))
            return OLD_VERSION_ABSENT;
        *ret_version = &entry->version;
        return entry->how == PAST_GAP                      ? OLD_VERSION_LOST
               : entry->version.kind == TOYSTORE_TOMBSTONE ? OLD_VERSION_ABSENT
               : entry->how == PAST_COPY                   ? OLD_VERSION_COPIED
                                                           : OLD_VERSION_FOUND;
    }
    return OLD_VERSION_ABSENT;
}

enum old_version_result old_version_at(struct arena *arena, const struct old_version_rules *rules,
                                       const struct record *record, uint64_t at_us,
                                       const struct version **ret_version)
{
    enum old_version_result sight = record->has_register && record->reg.since_us > at_us
                                        ? replaced_at(rules, &record->reg, at_us, ret_version)
                                        : current_at(arena, record, at_us, ret_version);
    if (sight != OLD_VERSION_FOUND && sight != OLD_VERSION_COPIED)
        return sight;
    /* The name of a large file does not change with its contents. It must go with them. */
    struct op_id file = file_of(rules, *ret_version);
    return at_us < retention_visible_from(rules->plan, &file) ? OLD_VERSION_ABSENT : sight;
}

struct op_id old_version_copy_name(const struct op_id *op, struct slice value)
{
    struct cursor cursor = cursor_of(value);
    struct op_id name;
    return value.size > 0 && wire_get_OPID(&cursor, &name) ? name : *op;
}

/* ---- the list ---- */

static struct past entry_without_value(uint64_t since_us, enum past_how how)
{
    struct past entry = {.since_us = since_us, .how = (uint8_t)how};
    entry.version.kind = TOYSTORE_TOMBSTONE;
    entry.version.checksum = version_checksum(&entry.version);
    return entry;
}

static void leave_out_value(struct past *entry, enum past_how how)
{
    entry->how = (uint8_t)how;
    entry->version.value = entry->version.extra = slice_of(NULL, 0);
}

/* Returns true for a tombstone that no older entry precedes. Such an absence needs no entry. */
static bool is_redundant(const struct past *entry, size_t older_count)
{
    return older_count == 0 && entry->how != PAST_GAP && entry->version.kind == TOYSTORE_TOMBSTONE;
}

enum shown_by old_version_shown_by(const struct old_version_rules *rules, const struct past *entry)
{
    struct op_id file = file_of(rules, &entry->version);
    return entry->version.kind == TOYSTORE_TOMBSTONE ? SHOWN_BY_ALL : file_shown_by(&file);
}

/* Returns true if the version is of a transient file, and no complete snapshot shows it. */
static bool is_omitted(const struct old_version_rules *rules, const struct past *entry,
                       uint64_t end_us)
{
    return old_version_shown_by(rules, entry) == SHOWN_BY_COMPLETE &&
           !retention_needs_for(rules->plan, SHOWN_BY_COMPLETE, entry->since_us, end_us, NULL);
}

bool old_version_is_needed(const struct old_version_rules *rules, const struct reg *reg,
                           size_t index, struct snapshot_span *ret_span)
{
    const struct past *entry = &reg->past[index];
    uint64_t end_us = end_of(reg->past, reg->past_count, index, reg->since_us);
    return retention_needs_for(rules->plan, old_version_shown_by(rules, entry), entry->since_us,
                               end_us, ret_span) &&
           !is_forgotten(rules, entry, end_us);
}

/* Shortens a list of more than PAST_VERSIONS_MAX entries at the cost of those that are kept only
 * for seconds beyond the plan's horizon: neighbours among them merge into one gap. A node that
 * cannot read the settings thus spoils no snapshot that it knows of. Returns the new count. */
static size_t merge_beyond_horizon(const struct retention *plan, struct past *list, size_t count,
                                   uint64_t last_end_us)
{
    if (count <= PAST_VERSIONS_MAX)
        return count;
    struct retention known = *plan;
    size_t kept = 0;
    bool follows_unknown = false;
    known.horizon_us = 0;
    for (size_t i = 0; i < count; i++) {
        uint64_t end_us = end_of(list, count, i, last_end_us);
        bool is_unknown = !retention_needs(&known, list[i].since_us, end_us, NULL);
        if (is_unknown && follows_unknown && kept + count - i > PAST_VERSIONS_MAX)
            list[kept - 1] = entry_without_value(list[kept - 1].since_us, PAST_GAP);
        else
            list[kept++] = list[i];
        follows_unknown = is_unknown;
    }
    return kept;
}

/* Cuts the list to PAST_VERSIONS_MAX entries and returns the new count. Only a node that cannot
 * read the settings exceeds it. The oldest entries belong to listed snapshots, so the gap is made
 * among the newest. */
static size_t limit_count(struct past *list, size_t count)
{
    if (count <= PAST_VERSIONS_MAX)
        return count;
    struct past *gap = &list[PAST_VERSIONS_MAX - 2];
    *gap = entry_without_value(gap->since_us, PAST_GAP);
    gap[1] = list[count - 1];
    return PAST_VERSIONS_MAX;
}

/* Filters `list` in place to the old versions that snapshots need, and makes it the history of
 * `reg`. The stamp of `reg` must be set. */
static void keep_needed(const struct old_version_rules *rules, struct past *list, size_t count,
                        struct reg *reg)
{
    size_t kept = 0;
    for (size_t i = 0; i < count; i++) {
        uint64_t end_us = end_of(list, count, i, reg->since_us);
        /* An absence stays, or else the version before it would show in its snapshots. */
        if (is_forgotten(rules, &list[i], end_us) || is_omitted(rules, &list[i], end_us))
            list[i] = entry_without_value(list[i].since_us, PAST_WHOLE);
        if (retention_needs(rules->plan, list[i].since_us, end_us, NULL) &&
            !is_redundant(&list[i], kept))
            list[kept++] = list[i];
    }
    reg->past = list;
    reg->past_count =
        limit_count(list, merge_beyond_horizon(rules->plan, list, kept, reg->since_us));
}

static struct past *copy_list(struct arena *arena, const struct reg *reg, size_t more)
{
    struct past *list = arena_alloc(arena, (reg->past_count + more + 1) * sizeof *list);
    if (reg->past_count > 0)
        memcpy(list, reg->past, reg->past_count * sizeof *list);
    return list;
}

void old_versions_expire(struct arena *arena, const struct old_version_rules *rules,
                         struct reg *reg)
{
    if (reg->past_count > 0)
        keep_needed(rules, copy_list(arena, reg, 0), reg->past_count, reg);
}

/* ---- a put ---- */

/* Returns the next time after `after_us` at which a sloppy put changes the visible version. */
static uint64_t next_change_us(const struct record *base, uint64_t after_us)
{
    uint64_t next_us = UINT64_MAX;
    for (size_t i = 0; i < base->sloppy_count && base->reg.sibling == NULL; i++) {
        const struct sloppy *sloppy = &base->sloppy[i];
        uint64_t first_us = sloppy_first_us(sloppy);
        uint64_t at_us = first_us > after_us ? first_us : sloppy_since_us(sloppy);
        if (at_us > after_us && !is_absorbed(base, sloppy))
            next_us = min_u64(next_us, at_us);
    }
    return next_us;
}

static struct past entry_at(struct arena *arena, const struct old_version_rules *rules,
                            const struct record *base, uint64_t at_us)
{
    const struct version *version = NULL;
    enum old_version_result sight = current_at(arena, base, at_us, &version);
    if (sight != OLD_VERSION_FOUND)
        return entry_without_value(at_us, sight == OLD_VERSION_LOST ? PAST_GAP : PAST_WHOLE);
    struct past entry = {.since_us = at_us, .how = PAST_WHOLE, .version = *version};
    entry.version.covers = NULL;
    entry.version.cover_count = 0;
    if (rules->unread)
        leave_out_value(&entry, PAST_GAP);
    return entry;
}

/* Gives `reg` the history of `base`, followed by the versions that were visible in `base` until the
 * stamp of `reg`. Returns that list. */
static struct past *inherit(struct arena *arena, const struct old_version_rules *rules,
                            const struct record *base, struct reg *reg)
{
    static const struct reg none;
    const struct reg *old = base->has_register ? &base->reg : &none;
    struct past *list = copy_list(arena, old, 2 * base->sloppy_count);
    size_t count = old->past_count;
    /* Under protocol 4, a stamp from a clock far ahead is followed by an earlier one. */
    uint64_t at_us = max_u64(count > 0 ? list[count - 1].since_us : 0,
                             min_u64(old->since_us, reg->since_us - 1));
    do {
        list[count++] = entry_at(arena, rules, base, at_us);
        at_us = next_change_us(base, at_us);
    } while (at_us < reg->since_us);
    keep_needed(rules, list, count, reg);
    return list;
}

static size_t size_of(const struct past *entry)
{
    return entry->how == PAST_WHOLE ? entry->version.value.size + entry->version.extra.size : 0;
}

static bool is_large(const struct past *entry)
{
    return size_of(entry) > OLD_VERSION_INLINE_MAX;
}

static size_t inline_bytes(const struct reg *reg)
{
    size_t bytes = reg->version.value.size + reg->version.extra.size;
    for (size_t i = 0; i < reg->past_count; i++)
        bytes += size_of(&reg->past[i]);
    return bytes;
}

/* Replaces large old values in `list` by gaps, newest first, until the register's values fit into
 * OLD_VERSIONS_RECORD_MAX. Values without a copy stay in the record as long as it has room for
 * them. */
static void fit_record(struct past *list, const struct reg *reg)
{
    for (size_t i = reg->past_count; i-- > 0 && inline_bytes(reg) > OLD_VERSIONS_RECORD_MAX;)
        if (is_large(&list[i]))
            leave_out_value(&list[i], PAST_GAP);
}

static const struct old_version_copy *copy_of(const struct old_version_rules *rules,
                                              const struct op_id *op)
{
    for (size_t i = 0; i < rules->copy_count; i++)
        if (op_id_equal(&rules->copies[i].op, op))
            return &rules->copies[i];
    return NULL;
}

/* Returns the description of the copy to store for the old version list[first]: its op, and when it
 * was current. A sloppy put can have several entries, which share one copy. */
static struct old_version_copy wanted_copy(const struct past *list, size_t count, size_t first)
{
    size_t last = count - 1;
    while (!op_id_equal(&list[last].version.op, &list[first].version.op))
        last--;
    return (struct old_version_copy){.op = list[first].version.op,
                                     .since_us = list[first].since_us,
                                     .until_us = end_of(list, count, last, 0),
                                     .version = &list[first].version};
}

static void refer_to_copy(struct arena *arena, struct past *entry,
                          const struct old_version_copy *copy)
{
    struct buf name = {0};
    leave_out_value(entry, PAST_COPY);
    if (op_id_equal(&copy->name, &copy->op))
        return;
    wire_put_OPID(&name, copy->name);
    entry->version.value = arena_copy(arena, buf_slice(&name));
    buf_free(&name);
}

static size_t encoded_size_max(const struct version *version)
{
    return VERSION_FIELDS_MAX + version->value.size + version->extra.size +
           version->cover_count * SESSION_ITEM_MAX;
}

/* Returns true if `reg`, which replaces `base`, keeps its large old values itself. */
static bool may_carry(const struct old_version_rules *rules, const struct record *base,
                      const struct reg *reg)
{
    size_t large_count = 0, value_bytes = 0;
    size_t bytes = encoded_size_max(&reg->version) + reg->recent_count * SESSION_ITEM_MAX;
    for (size_t i = 0; i < reg->past_count; i++) {
        large_count += is_large(&reg->past[i]);
        value_bytes += size_of(&reg->past[i]);
        bytes += encoded_size_max(&reg->past[i].version);
    }
    if (reg->version.kind == TOYSTORE_TOMBSTONE)
        return value_bytes <= OLD_VERSIONS_CARRIED_MAX;
    for (size_t i = 0; i < base->sloppy_count; i++) /* it may also become the register's sibling */
        bytes += 2 * encoded_size_max(&base->sloppy[i].version);
    /* A file record is put at every write of its file, and its patches need the room. */
    bool is_busy =
        rules->file.sequence != 0 || (base->reg.ballot.turn + 1) % OLD_VERSIONS_TURNS_MAX == 0;
    return rules->carries && !is_busy && large_count <= OLD_VERSIONS_LARGE_MAX &&
           bytes <= OLD_VERSIONS_CARRIED_MAX;
}

static const struct old_version_copy *
add_wanted(struct arena *arena, const struct old_version_copy *wanted, struct old_version_copy copy)
{
    for (const struct old_version_copy *other = wanted; other != NULL; other = other->next)
        if (op_id_equal(&other->op, &copy.op))
            return wanted;
    struct old_version_copy *first = arena_alloc(arena, sizeof *first);
    *first = copy;
    first->next = wanted;
    return first;
}

/* Replaces the large old values in `list` by references to their separately stored copies. They all
 * move at once, so that one wait for the disks makes room for several changes. Returns false if the
 * copies *ret_copy must be stored first. */
static bool move_to_copies(struct arena *arena, const struct old_version_rules *rules,
                           struct past *list, const struct reg *reg,
                           struct old_version_copy *ret_copy)
{
    const struct old_version_copy *wanted = NULL;
    for (size_t i = 0; i < reg->past_count; i++) {
        if (!is_large(&list[i]))
            continue;
        const struct old_version_copy *copy = copy_of(rules, &list[i].version.op);
        if (copy == NULL)
            wanted = add_wanted(arena, wanted, wanted_copy(list, reg->past_count, i));
        else if (!copy->lost)
            refer_to_copy(arena, &list[i], copy);
    }
    if (wanted != NULL) {
        *ret_copy = *wanted;
        return false;
    }
    fit_record(list, reg);
    return true;
}

bool old_versions_on_put(struct arena *arena, const struct old_version_rules *rules,
                         const struct record *base, uint64_t asker_us, struct reg *reg,
                         struct old_version_copy *ret_copy)
{
    reg->since_us = 0;
    reg->past = reg->sibling = NULL;
    reg->past_count = 0;
    if (rules->now_us == 0)
        return true;
    reg->since_us = stamp(rules, base, asker_us);
    struct past *list = inherit(arena, rules, base, reg);
    return may_carry(rules, base, reg) || move_to_copies(arena, rules, list, reg, ret_copy);
}

void old_versions_stamp_sloppy(const struct old_version_rules *rules, const struct record *base,
                               struct sloppy *sloppy)
{
    if (rules->audited)
        sloppy->since_us = sloppy->first_us = SLOPPY_UNSTAMPED;
    if (rules->audited || rules->now_us == 0 || !rules->monotonic)
        return;
    sloppy->since_us = sloppy->first_us = stamp(rules, base, 0);
    for (size_t i = 0; i < base->sloppy_count; i++) {
        const struct sloppy *other = &base->sloppy[i];
        /* Also if the register of `base` has absorbed it: that register may still lose. */
        if (version_covers(&sloppy->version, &other->version.op))
            sloppy->first_us = min_u64(sloppy->first_us, sloppy_first_us(other));
    }
}

/* ---- a put that is found after its stamp was sealed ---- */

void old_versions_restamp(struct arena *arena, const struct old_version_rules *rules,
                          const struct record *chosen, struct reg *reg)
{
    reg->since_us = max_u64(stamp(rules, chosen, 0), reg->since_us + 1);
    fit_record(inherit(arena, rules, chosen, reg), reg);
}

void old_versions_restamp_after(struct arena *arena, const struct old_version_rules *rules,
                                const struct record *audited_copy, uint64_t audited_us,
                                struct reg *reg)
{
    reg->since_us = audited_us + 1;
    if (!audited_copy->has_register || audited_copy->reg.since_us <= audited_us) {
        fit_record(inherit(arena, rules, audited_copy, reg), reg);
        return;
    }
    struct past *list = copy_list(arena, &audited_copy->reg, 0);
    size_t count = audited_copy->reg.past_count;
    while (count > 0 && list[count - 1].since_us > audited_us)
        count--;
    keep_needed(rules, list, count, reg);
    fit_record(list, reg);
}

void old_versions_restamp_with_gap(struct arena *arena, const struct old_version_rules *rules,
                                   const struct record *older, struct reg *reg)
{
    struct past *list = copy_list(arena, reg, 1);
    size_t count = reg->past_count;
    uint64_t gap_us = reg->since_us, older_us = older->has_register ? older->reg.since_us : 0;
    while (count > 0 && list[count - 1].since_us > older_us &&
           list[count - 1].since_us + UNSEALED_US > reg->since_us)
        gap_us = list[--count].since_us;
    list[count++] = entry_without_value(gap_us, PAST_GAP);
    reg->since_us = max_u64(rules->now_us, reg->since_us + 1);
    keep_needed(rules, list, count, reg);
}

/* ---- the reply to a read ---- */

bool old_versions_reduce(struct arena *arena, uint64_t at_us, struct reg *reg)
{
    struct past *list = NULL;
    bool reads_old = at_us != 0 && at_us < reg->since_us;
    for (size_t i = 0; i < reg->past_count; i++) {
        if (!is_large(&reg->past[i]))
            continue;
        if (list == NULL)
            reg->past = list = copy_list(arena, reg, 0);
        bool is_read = reads_old && list[i].since_us <= at_us &&
                       at_us < end_of(list, reg->past_count, i, reg->since_us);
        if (!is_read)
            leave_out_value(&list[i], PAST_GAP);
    }
    if (list != NULL && reads_old) {
        reg->version.value = reg->version.extra = slice_of(NULL, 0);
        reg->version.checksum = version_checksum(&reg->version);
    }
    return list != NULL;
}

bool old_versions_have_gap(const struct reg *reg)
{
    for (size_t i = 0; i < reg->past_count; i++)
        if (reg->past[i].how == PAST_GAP)
            return true;
    return false;
}
