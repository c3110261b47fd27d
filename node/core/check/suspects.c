/* suspects: what is wrong in every pass so far. A pass reads the keys at different times, so a
 * concurrent writer can make it see a reference without its target, or the reverse. Only what three
 * passes in a row have seen becomes a finding (PROTOCOL 19). */
#include "core/check/check_priv.h"

#include "rules/annex.h"

#include <stdlib.h>

enum { SUSPECTS_OF_KIND_MAX = 200000, NAMELESS_SETTLE_MS = 20000 };

static_assert(NAMELESS_SETTLE_MS > 2 * FILE_NAME_LATE_MS,
              "a name that is not late in a mount, nor in its backlog, must precede any repair");

/* How long a state must last, because correct writers pass through it: a put is acknowledged before
 * its last replica has it, and a record stays for up to 15 s after its last name. */
static const int settle_ms[CHECK_KINDS] = {[CHECK_DEGRADED] = 5000,
                                           [CHECK_WRONG_LINKS] = 20000,
                                           [CHECK_UNREACHABLE_FILE] = NAMELESS_SETTLE_MS,
                                           [CHECK_UNREACHABLE_DIRECTORY] = 20000};

enum { OP_BYTES = SESSION_SIZE + sizeof(uint64_t) };

static struct slice op_bytes(uint8_t bytes[OP_BYTES], const struct op_id *op)
{
    memcpy(bytes, op->session.bytes, SESSION_SIZE);
    memcpy(bytes + SESSION_SIZE, &op->sequence, sizeof op->sequence);
    return slice_of(bytes, OP_BYTES);
}

struct suspect_file *suspects_find_file(const struct suspects *suspects, const struct op_id *file)
{
    uint8_t bytes[OP_BYTES];
    return map_get(&suspects->files, op_bytes(bytes, file));
}

/* Files are checked in order, so appending keeps `ordered` sorted. */
static void add_file(struct suspects *suspects, const struct op_id *id)
{
    uint8_t bytes[OP_BYTES];
    if (id->sequence == 0 || suspects_find_file(suspects, id) != NULL)
        return;
    assert(suspects->file_count == 0 ||
           op_id_compare(&suspects->ordered[suspects->file_count - 1]->id, id) < 0);
    if (suspects->file_count == suspects->file_capacity) {
        suspects->file_capacity = max_size(64, 2 * suspects->file_capacity);
        suspects->ordered = (struct suspect_file **)base_realloc(
            (void *)suspects->ordered, suspects->file_capacity * sizeof(struct suspect_file *));
    }
    struct suspect_file *file = base_alloc(sizeof *file);
    file->id = *id;
    suspects->ordered[suspects->file_count++] = file;
    map_put(&suspects->files, op_bytes(bytes, id), file);
}

static struct suspect *suspect_copy(const struct suspect *seen)
{
    struct suspect *suspect = base_alloc(sizeof *suspect + seen->key.size + seen->entry.size);
    uint8_t *bytes = (uint8_t *)(suspect + 1);
    *suspect = *seen;
    suspect->key = slice_of(memcpy(bytes, seen->key.data, seen->key.size), seen->key.size);
    if (seen->entry.size > 0)
        suspect->entry.data = memcpy(bytes + seen->key.size, seen->entry.data, seen->entry.size);
    return suspect;
}

/* Data that is short of copies in one pass may be lost in the next, so these kinds are one. */
static enum check_kind family_of(enum check_kind kind)
{
    return kind <= CHECK_DEGRADED ? CHECK_LOST : kind;
}

void suspect_note(struct check *check, const struct suspect *seen)
{
    struct suspects *suspects = &check->suspects;
    uint8_t bytes[OP_BYTES];
    assert(seen->kind < CHECK_KINDS && check->pass >= 1 && check->pass <= CHECK_PASSES);
    assert((seen->views & ~check->views.all) == 0);
    /* Only the whole store shows that nothing refers to a key. */
    assert(check_is_whole(check) ||
           (seen->kind != CHECK_UNREFERENCED && seen->kind != CHECK_UNREACHABLE_DIRECTORY));
    struct hash128 identity = hash128(seen->key);
    struct hash128 version = hash128(op_bytes(bytes, &seen->version));
    hash128_xor(&identity, &version);
    if (seen->kind == CHECK_WRONG_LINKS && seen->entry.size > 0) { /* one of a directory's names */
        struct hash128 entry = hash128(seen->entry);
        hash128_xor(&identity, &entry);
    }
    identity.bytes[0] ^= (uint8_t)family_of(seen->kind);
    struct slice id = slice_of(identity.bytes, sizeof identity.bytes);
    struct suspect *suspect = map_get(&suspects->all, id);
    if (suspect == NULL && check->pass > 1)
        return;
    if (suspect == NULL && suspects->counts[seen->kind] == SUSPECTS_OF_KIND_MAX) {
        suspects->overflowed[seen->kind] = true;
        return;
    }
    if (suspect == NULL) {
        suspect = suspect_copy(seen);
        suspects->counts[seen->kind]++;
        map_put(&suspects->all, id, suspect);
        add_file(suspects, &seen->file);
        if (seen->kind == CHECK_UNREFERENCED)
            suspects_find_file(suspects, &seen->file)->has_unreferenced = true;
    }
    if (suspect->pass != check->pass) {
        suspect->pass = check->pass;
        suspect->kind_now = CHECK_KINDS;
        suspect->views_now = 0;
    }
    if (seen->kind > suspect->kind_now)
        return;
    suspect->views_now = (seen->kind == suspect->kind_now ? suspect->views_now : 0) | seen->views;
    suspect->kind_now = seen->kind;
    suspect->have = seen->have;
    suspect->want = seen->want;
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

/* Returns false if the suspect is cleared. It keeps the mildest kind that a pass has seen. */
static bool confirm(const struct check *check, struct suspect *suspect)
{
    if (suspect->pass != check->pass)
        return false;
    if (check->pass == 1) {
        suspect->views = suspect->views_now;
        suspect->kind = suspect->kind_now;
    }
    suspect->views &= suspect->views_now;
    suspect->kind = suspect->kind_now > suspect->kind ? suspect->kind_now : suspect->kind;
    return suspect->views != 0;
}

int suspects_end_pass(struct check *check)
{
    struct map confirmed = {0};
    int wait_ms = -1;
    MAP_EACH(entry, &check->suspects.all)
    {
        struct suspect *suspect = entry->value;
        if (!confirm(check, suspect)) {
            free(suspect);
            continue;
        }
        map_put(&confirmed, map_key(entry), suspect);
        int lasts_ms =
            key_has_prefix(suspect->key, VERSION_SLOT_KEY) ? 0 : settle_ms[suspect->kind];
        wait_ms = lasts_ms > wait_ms ? lasts_ms : wait_ms;
    }
    map_free(&check->suspects.all);
    check->suspects.all = confirmed;
    return wait_ms;
}

void suspects_clear(struct suspects *suspects)
{
    MAP_EACH(entry, &suspects->all)
    free(entry->value);
    for (size_t i = 0; i < suspects->file_count; i++) {
        reference_list_free(suspects->ordered[i]->names);
        free(suspects->ordered[i]);
    }
    free((void *)suspects->ordered);
    map_free(&suspects->all);
    map_free(&suspects->files);
    *suspects = (struct suspects){0};
}
