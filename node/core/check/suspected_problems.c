/* suspected_problems: the possible problems that every pass of a check has seen so far. A pass
 * reads the keys at different times, so a concurrent writer can make it see a reference without its
 * target, or the reverse. Only what three passes in a row have seen becomes a finding
 * (protocol/checks.md#suspects-and-findings).
 *
 * A pass adds what it sees to SORTER_SUSPECTS, behind the suspects of the previous pass. At its
 * end, a job reads the records of each identity together, and keeps the confirmed suspects. */
#include "core/check/check_priv.h"

#include <stdlib.h>

/* The limit bounds the temporary file of a store that is damaged throughout. */
enum { SUSPECTS_OF_KIND_MAX = 10000000, NAMELESS_SETTLE_MS = 20000 };

static_assert(NAMELESS_SETTLE_MS > 2 * FILE_NAME_LATE_MS,
              "a name that is not late in a mount, nor in its backlog, must precede any repair");

/* How long a state must last, because correct writers pass through it: a put is acknowledged before
 * its last replica has it, and a record stays for up to 15 s after its last name. Garbage becomes a
 * suspect 6 s after it was made, and may need 8 s to be deleted or listed
 * (protocol/open-files.md#reclaiming). */
static const int settle_ms[CHECK_KINDS] = {[CHECK_DEGRADED] = 5000,
                                           [CHECK_WRONG_LINKS] = 20000,
                                           [CHECK_UNREACHABLE_FILE] = NAMELESS_SETTLE_MS,
                                           [CHECK_UNREACHABLE_DIRECTORY] = 20000,
                                           [CHECK_UNREFERENCED] = 4000};

/* ---- records ----
 *
 * The key is a FILEID and a tag. TAG_SUSPECT is followed by the identity; a record without a value
 * clears the suspect. TAG_NAME is followed by a byte that is less for a later pass. */

enum { TAG_SUSPECT, TAG_NAME };
enum { NAME_KEY_SIZE = OP_KEY_SIZE + 2, SUSPECT_KEY_SIZE = OP_KEY_SIZE + 1 + 16 };

struct suspect_header {
    view_set views;
    struct op_id version;
    uint64_t have, want;
    uint32_t key_size;
    uint16_t kind, pass;
};

/* Data that is short of copies in one pass may be lost in the next, so these kinds are one. */
static enum check_kind family_of(enum check_kind kind)
{
    return kind <= CHECK_DEGRADED ? CHECK_LOST : kind;
}

static struct slice suspect_key(uint8_t key[SUSPECT_KEY_SIZE], const struct suspect *suspect)
{
    struct hash128 identity = hash128(suspect->key);
    struct hash128 version = hash128(op_key(key, &suspect->version));
    hash128_xor(&identity, &version);
    if (suspect->kind == CHECK_WRONG_LINKS && suspect->entry.size > 0) { /* a directory's name */
        struct hash128 entry = hash128(suspect->entry);
        hash128_xor(&identity, &entry);
    }
    identity.bytes[0] ^= (uint8_t)family_of(suspect->kind);
    op_key(key, &suspect->file);
    key[OP_KEY_SIZE] = TAG_SUSPECT;
    memcpy(key + OP_KEY_SIZE + 1, identity.bytes, sizeof identity.bytes);
    return slice_of(key, SUSPECT_KEY_SIZE);
}

static void suspect_add(struct sorter *sorter, struct slice key, const struct suspect *suspect,
                        unsigned pass)
{
    struct suspect_header header = {.views = suspect->views,
                                    .version = suspect->version,
                                    .have = suspect->have,
                                    .want = suspect->want,
                                    .key_size = (uint32_t)suspect->key.size,
                                    .kind = (uint16_t)suspect->kind,
                                    .pass = (uint16_t)pass};
    SORTER_ADD(sorter, key, BYTES_OF(header), suspect->key, suspect->entry);
}

bool suspect_record_is_name(struct sorter_record record)
{
    return record.key.data[OP_KEY_SIZE] == TAG_NAME;
}

struct suspect suspect_of(struct sorter_record record)
{
    struct suspect_header header;
    struct slice rest = sorter_value_take(record.value, &header, sizeof header);
    return (struct suspect){.kind = header.kind,
                            .key = slice_of(rest.data, header.key_size),
                            .version = header.version,
                            .file = op_of_key(record.key.data),
                            .entry =
                                slice_of(rest.data + header.key_size, rest.size - header.key_size),
                            .views = header.views,
                            .have = header.have,
                            .want = header.want,
                            .pass = header.pass};
}

/* ---- the Bloom filter, which keeps later passes from sorting what they would drop ---- */

enum { FILTER_BYTES_PER_SUSPECT = 4, FILTER_BUFFERS_MAX = 4 };

static void filter_add(struct suspects *suspects, struct slice key)
{
    uint64_t hash = hash64(key);
    suspects->filter[(hash >> 8) % suspects->filter_size] |=
        (uint8_t)(1U << (hash & 7) | 1U << (hash >> 3 & 7));
}

static bool filter_may_have(const struct suspects *suspects, struct slice key)
{
    uint64_t hash = hash64(key);
    unsigned bits = 1U << (hash & 7) | 1U << (hash >> 3 & 7);
    return (suspects->filter[(hash >> 8) % suspects->filter_size] & bits) == bits;
}

bool suspects_may_have_file(const struct suspects *suspects, const struct op_id *file)
{
    uint8_t key[OP_KEY_SIZE];
    return filter_may_have(suspects, op_key(key, file));
}

/* ---- during a pass ---- */

void suspect_note(struct check *check, const struct suspect *seen)
{
    struct suspects *suspects = &check->suspects;
    uint8_t bytes[SUSPECT_KEY_SIZE];
    assert(seen->kind < CHECK_KINDS && check->pass >= 1 && check->pass <= CHECK_PASSES);
    assert((seen->views & ~check->views.all) == 0);
    /* Only the whole store shows that nothing refers to a key. */
    assert(check_is_whole(check) ||
           (seen->kind != CHECK_UNREFERENCED && seen->kind != CHECK_UNREACHABLE_DIRECTORY));
    struct slice key = suspect_key(bytes, seen);
    if (check->pass > 1 && !filter_may_have(suspects, key))
        return;
    if (check->pass == 1 && suspects->counts[seen->kind] == SUSPECTS_OF_KIND_MAX) {
        suspects->overflowed[seen->kind] = true;
        return;
    }
    suspects->counts[seen->kind] += check->pass == 1;
    suspects->last_file = seen->file;
    suspect_add(&check->sorters[SORTER_SUSPECTS], key, seen, check->pass);
}

void suspect_note_copies(const struct core *core, struct check *check,
                         const struct scanned *scanned, struct suspect like)
{
    unsigned needed = scanned->stripe != 0 ? scanned->stripe : 1;
    like.key = scanned->key;
    like.have = scanned->copies;
    like.want = scanned_wanted(core, scanned);
    like.kind = scanned->copies >= needed                     ? CHECK_DEGRADED
                : scanned->copies + scanned->absent >= needed ? CHECK_UNAVAILABLE
                                                              : CHECK_LOST;
    if (like.have < like.want)
        suspect_note(check, &like);
}

void suspects_note_referenced(struct check *check, struct slice chunk)
{
    uint8_t key[SUSPECT_KEY_SIZE];
    struct suspect suspect = {.kind = CHECK_UNREFERENCED, .key = chunk, .file = key_file(chunk)};
    if (check_is_whole(check))
        sorter_add(&check->sorters[SORTER_SUSPECTS], suspect_key(key, &suspect), NULL, 0);
}

void suspects_note_name(struct check *check, const struct reference *name)
{
    uint8_t key[NAME_KEY_SIZE];
    op_key(key, &name->file);
    key[OP_KEY_SIZE] = TAG_NAME;
    key[OP_KEY_SIZE + 1] = (uint8_t)(CHECK_PASSES - check->pass);
    reference_add(&check->sorters[SORTER_SUSPECTS], BYTES_OF(key), name);
}

/* ---- the end of a pass ---- */

/* Reads the records with this key. Returns false if the suspect is cleared. It keeps the mildest
 * kind that a pass has seen. The result borrows from `copy`. */
static bool confirm(const struct check *check, struct sorter *seen, struct slice key,
                    struct buf *copy, struct suspect *ret)
{
    struct suspect now = {.kind = CHECK_KINDS}; /* the worst that this pass has seen */
    struct sorter_record record;
    bool is_cleared = false;
    copy->size = 0;
    for (; sorter_peek(seen, &record) && slice_equal(record.key, key); sorter_pop(seen)) {
        is_cleared = is_cleared || record.value.size == 0;
        if (is_cleared)
            continue;
        if (copy->size == 0)
            buf_append(copy, record.value.data, record.value.size);
        struct suspect sighting = suspect_of(record);
        if (sighting.pass != check->pass || sighting.kind > now.kind)
            continue;
        sighting.views |= sighting.kind == now.kind ? now.views : 0;
        now = sighting;
    }
    if (is_cleared || now.kind == CHECK_KINDS)
        return false;
    *ret = suspect_of((struct sorter_record){key, buf_slice(copy)});
    if (check->pass > 1 && ret->pass == check->pass)
        return false;
    ret->views = check->pass == 1 ? now.views : ret->views & now.views;
    ret->kind = check->pass == 1 || now.kind > ret->kind ? now.kind : ret->kind;
    ret->have = now.have;
    ret->want = now.want;
    return ret->views != 0;
}

static void keep(struct check *check, struct slice key, const struct suspect *suspect)
{
    struct suspects *suspects = &check->suspects;
    int lasts_ms = key_has_prefix(suspect->key, VERSION_SLOT_KEY) ? 0 : settle_ms[suspect->kind];
    suspects->settle_ms = lasts_ms > suspects->settle_ms ? lasts_ms : suspects->settle_ms;
    suspects->confirmed++;
    suspect_add(&check->sorters[SORTER_SUSPECTS], key, suspect, check->pass);
    filter_add(suspects, key);
    silent_mounts_note(check, suspect);
}

static bool peek_file(struct sorter *seen, struct slice file, struct sorter_record *ret)
{
    return sorter_peek(seen, ret) && memcmp(ret->key.data, file.data, file.size) == 0;
}

/* A file keeps the names from the last pass that found any. */
static void confirm_file(struct check *check, struct sorter *seen, struct slice file)
{
    uint8_t key[SUSPECT_KEY_SIZE];
    struct sorter_record record;
    struct buf copy = {0};
    bool is_suspect = false, has_unreferenced = false;
    while (peek_file(seen, file, &record) && !suspect_record_is_name(record)) {
        struct suspect suspect;
        memcpy(key, record.key.data, sizeof key);
        if (!confirm(check, seen, BYTES_OF(key), &copy, &suspect))
            continue;
        keep(check, BYTES_OF(key), &suspect);
        is_suspect = true;
        has_unreferenced = has_unreferenced || suspect.kind == CHECK_UNREFERENCED;
    }
    buf_free(&copy);
    for (uint8_t age = UINT8_MAX; peek_file(seen, file, &record); sorter_pop(seen)) {
        age = (uint8_t)min_u64(age, record.key.data[OP_KEY_SIZE + 1]);
        if (is_suspect && age == record.key.data[OP_KEY_SIZE + 1])
            SORTER_ADD(&check->sorters[SORTER_SUSPECTS], record.key, record.value);
    }
    if (is_suspect && op_of_key(file.data).sequence != 0) {
        SORTER_ADD(&check->sorters[SORTER_SUSPECT_FILES], file, BYTES_OF(has_unreferenced));
        filter_add(&check->suspects, file);
    }
}

void suspects_end_pass(struct check *check)
{
    struct suspects *suspects = &check->suspects;
    struct sorter seen = check->sorters[SORTER_SUSPECTS];
    uint64_t count = 1;
    for (unsigned kind = 0; kind < CHECK_KINDS; kind++)
        count += suspects->counts[kind];
    free(suspects->filter);
    suspects->filter_size =
        min_u64(count * FILTER_BYTES_PER_SUSPECT, FILTER_BUFFERS_MAX * check->scratch.buffer_size);
    suspects->filter = base_alloc(suspects->filter_size);
    suspects->confirmed = 0;
    suspects->settle_ms = -1;
    silent_mounts_free(&check->silent);
    sorter_init(&check->sorters[SORTER_SUSPECTS], &check->scratch);
    sorter_clear(&check->sorters[SORTER_SUSPECT_FILES]);
    sorter_seal(&seen);
    for (struct sorter_record record; sorter_peek(&seen, &record);) {
        uint8_t file[OP_KEY_SIZE];
        memcpy(file, record.key.data, sizeof file);
        confirm_file(check, &seen, BYTES_OF(file));
    }
    sorter_clear(&seen);
    sorter_seal(&check->sorters[SORTER_SUSPECT_FILES]);
}

void suspects_clear(struct check *check)
{
    sorter_clear(&check->sorters[SORTER_SUSPECTS]);
    sorter_clear(&check->sorters[SORTER_SUSPECT_FILES]);
    free(check->suspects.filter);
    check->suspects = (struct suspects){0};
}
