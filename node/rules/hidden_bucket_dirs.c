/* The FILEID and keys of an annex, twin numbers and tallies; see hidden_bucket_dirs.h. */
#include "rules/hidden_bucket_dirs.h"

/* From the top, an `rdev` has a zero bit, the slot, a bit that is set, and the rest. */
enum { SLOT_SHIFT = 47, REST_BITS = 46, COUNT_BITS = REST_BITS / 2 };

struct op_id annex_id(struct slice owner_prefix, enum annex_kind kind)
{
    struct op_id id = {.sequence = kind};
    struct hash128 hash = hash128(owner_prefix);
    memcpy(id.session.bytes, hash.bytes, SESSION_SIZE);
    return id;
}

void annex_prefix(struct buf *out, struct slice owner_prefix, enum annex_kind kind)
{
    struct op_id id = annex_id(owner_prefix, kind);
    key_entries(out, slice_of(NULL, 0), TOYSTORE_FLAG_APART, &id, slice_of(NULL, 0));
}

void annex_key(struct buf *out, struct slice outer, struct slice owner_prefix, enum annex_kind kind)
{
    static const char *const words[] = {
        [ANNEX_VERSIONS] = "versions-", [ANNEX_UPLOADS] = "uploads-", [ANNEX_LISTS] = "lists-"};
    struct op_id id = annex_id(owner_prefix, kind);
    char digits[OP_TEXT_SIZE + 1];
    op_text(digits, &id);
    key_join(out, outer.size > 0 ? outer : slice_str(HIDDEN_ROOT), slice_str(words[kind]));
    buf_append(out, digits, OP_TEXT_SIZE);
}

static uint64_t in_slot_of(struct slice key, uint64_t rest)
{
    const uint64_t mark = 1ULL << REST_BITS;
    return (hash64(key) & UINT16_MAX) << SLOT_SHIFT | mark | (rest & (mark - 1));
}

uint64_t version_twin(struct slice key, struct op_id identity)
{
    return in_slot_of(
        key, hash64_seeded(slice_of(identity.session.bytes, SESSION_SIZE), identity.sequence));
}

uint64_t version_tally_pack(struct slice key, struct version_tally tally)
{
    assert(tally.needed <= tally.allowed && tally.allowed >> COUNT_BITS == 0);
    return in_slot_of(key, (uint64_t)tally.allowed << COUNT_BITS | tally.needed);
}

struct version_tally version_tally_unpack(uint64_t rdev)
{
    const uint64_t mask = (1U << COUNT_BITS) - 1;
    return (struct version_tally){(uint32_t)(rdev & mask), (uint32_t)(rdev >> COUNT_BITS & mask)};
}

uint16_t version_slot(uint64_t rdev)
{
    return (uint16_t)(rdev >> SLOT_SHIFT);
}

/* ---- names of version lists ---- */

enum {
    HIGH_BIT = 0x80,
    SECOND_BIT = 0x40,
    LEAD_OF_TWO = 0xc0,
    LEAD_OF_THREE = 0xe0,
    LEAD_OF_FOUR = 0xf0
};

void annex_list_name_encode(char *key)
{
    assert(key[0] != '\0');
    uint8_t *last = (uint8_t *)key + strlen(key) - 1;
    *last |= *last < HIGH_BIT ? HIGH_BIT : SECOND_BIT;
}

uint8_t annex_list_name_last_byte(struct slice name)
{
    size_t next = 0; /* the start of a character */
    while (next + 1 < name.size) {
        uint8_t lead = name.data[next];
        next += 1U + (lead >= LEAD_OF_TWO) + (lead >= LEAD_OF_THREE) + (lead >= LEAD_OF_FOUR);
    }
    return name.data[name.size - 1] & (uint8_t)~(next == name.size - 1 ? HIGH_BIT : SECOND_BIT);
}

void annex_list_name_decode(char *name)
{
    if (name[0] != '\0')
        name[strlen(name) - 1] = (char)annex_list_name_last_byte(slice_str(name));
}
