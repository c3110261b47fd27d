/* Copies a visible sloppy put into the register, for snapshots; see sloppy_put_in_snapshot.h. */
#include "rules/sloppy_put_in_snapshot.h"

static bool has_unstamped(const struct record *record)
{
    for (size_t i = 0; i < record->sloppy_count; i++)
        if (sloppy_is_unstamped(&record->sloppy[i]))
            return true;
    return false;
}

/* Returns the version that the key shows, or NULL if it is absent. */
static const struct version *shown_now(const struct record *record)
{
    struct visible visible;
    record_visible(record, &visible);
    return visible.count > 0 ? visible.versions[0] : NULL;
}

bool shown_sibling_is_due(const struct record *record)
{
    if (record->reg.sibling == NULL && !has_unstamped(record))
        return false;
    struct arena arena = {0};
    const struct version *now = shown_now(record), *then = NULL;
    enum old_version_result sight = old_version_newest(&arena, record, &then);
    bool same = now == NULL ? sight == OLD_VERSION_ABSENT
                            : sight == OLD_VERSION_FOUND && op_id_equal(&now->op, &then->op);
    arena_free(&arena);
    return !same;
}

static size_t size_of(const struct version *version)
{
    return version->value.size + version->extra.size;
}

static size_t record_bytes(const struct record *record)
{
    size_t bytes = size_of(&record->reg.version);
    for (size_t i = 0; i < record->reg.past_count; i++)
        bytes += size_of(&record->reg.past[i].version);
    for (size_t i = 0; i < record->sloppy_count; i++)
        bytes += size_of(&record->sloppy[i].version);
    return bytes;
}

void shown_sibling_set(struct arena *arena, struct record *record)
{
    record->reg.sibling = NULL;
    /* No sloppy put has seen the new ballot. */
    struct record next = *record;
    next.reg.ballot.era = (struct era){UINT32_MAX, UINT32_MAX};
    if (!shown_sibling_is_due(&next))
        return;
    const struct version *shown = shown_now(&next);
    struct past *sibling = arena_alloc(arena, sizeof *sibling);
    *sibling = (struct past){.since_us = record->reg.since_us, .how = PAST_WHOLE};
    if (shown != NULL)
        sibling->version = *shown;
    else
        sibling->version.kind = TOYSTORE_TOMBSTONE;
    struct version *version = &sibling->version;
    version->covers = NULL;
    version->cover_count = 0;
    version->checksum = version_checksum(version);
    if (record_bytes(record) + size_of(version) > OLD_VERSIONS_RECORD_MAX) {
        sibling->how = PAST_GAP; /* readers take the value from the sloppy put while it is there */
        version->value = version->extra = slice_of(NULL, 0);
    }
    record->reg.sibling = sibling;
}

bool shown_sibling_admit(struct arena *arena, const struct old_version_rules *rules, struct era era,
                         struct record *record, struct old_version_copy *ret_copy)
{
    struct record next = *record;
    if (!next.has_register) {
        next.has_register = true;
        next.reg = (struct reg){.born = era, .version.kind = TOYSTORE_TOMBSTONE};
        next.reg.version.checksum = version_checksum(&next.reg.version);
    }
    next.reg.has_final_stamp = false;
    if (!old_versions_on_put(arena, rules, record, 0, &next.reg, ret_copy))
        return false;
    shown_sibling_set(arena, &next);
    *record = next;
    return true;
}
