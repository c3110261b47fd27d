/* listing: the index entry of a key: what a record shows, without its value. */
#include "rules/listing.h"

#include "base/byte_order.h"
#include "rules/key.h"
#include "rules/version.h"
#include "wire/messages.h"
#include "wire/pack.h"

enum { LISTING_FORMAT = 1, LISTING_HEAD_SIZE = 16 + 8 };
enum { LISTING_FIELDS_MIN = 6, LISTING_FIELDS_PLAIN, LISTING_FIELDS_EXTRA };

bool listing_wanted(struct slice key)
{
    return key.size > 0 && !key_is_immutable(key);
}

void listing_of(const struct record *record, struct listing *ret)
{
    struct visible visible;
    record_visible(record, &visible);
    ret->kind = TOYSTORE_TOMBSTONE;
    ret->op = (struct op_id){0};
    ret->attributes = (struct toystore_attributes){0};
    ret->ballot = record->has_register ? record->reg.ballot : (struct ballot){0};
    ret->sloppy = record->sloppy_count > 0;
    ret->plain = true;
    ret->extra = slice_of(NULL, 0);
    const struct version *shown = NULL;
    if (visible.count > 0)
        shown = visible.versions[0];
    else if (record->has_register)
        shown = &record->reg.version;
    if (shown == NULL)
        return;
    ret->kind = visible.count > 0 ? shown->kind : TOYSTORE_TOMBSTONE;
    ret->op = shown->op;
    ret->attributes = shown->attributes;
    if (shown->kind == TOYSTORE_FILE || shown->kind == TOYSTORE_SYMLINK)
        ret->attributes.size = shown->value.size; /* whatever was put beside it */
    ret->plain = shown->extra.size == 0;
    if (ret->kind != TOYSTORE_TOMBSTONE && shown->extra.size <= LISTING_EXTRA_MAX)
        ret->extra = shown->extra;
}

void listing_encode(struct buf *out, const struct listing *listing)
{
    pack_array(out, listing->extra.size > 0 ? LISTING_FIELDS_EXTRA : LISTING_FIELDS_PLAIN);
    wire_put_U32(out, LISTING_FORMAT);
    wire_put_U32(out, listing->kind);
    wire_put_OPID(out, listing->op);
    wire_put_BALLOT(out, listing->ballot);
    wire_put_BOOL(out, listing->sloppy);
    wire_put_ATTRIBUTES(out, listing->attributes);
    wire_put_BOOL(out, listing->plain);
    if (listing->extra.size > 0) /* older releases ignore it */
        wire_put_BYTES(out, listing->extra);
}

bool listing_decode(struct slice key, struct slice value, struct listing *ret)
{
    if (key.size <= LISTING_HEAD_SIZE)
        return false;
    struct cursor cursor = cursor_of(value);
    uint32_t count, format, kind;
    struct listing listing = {0};
    if (!cursor_array(&cursor, &count) || count < LISTING_FIELDS_MIN ||
        !wire_get_U32(&cursor, &format) || format != LISTING_FORMAT ||
        !wire_get_U32(&cursor, &kind) || kind > TOYSTORE_INTERNAL ||
        !wire_get_OPID(&cursor, &listing.op) || !wire_get_BALLOT(&cursor, &listing.ballot) ||
        !wire_get_BOOL(&cursor, &listing.sloppy) ||
        !wire_get_ATTRIBUTES(&cursor, &listing.attributes) ||
        (count >= LISTING_FIELDS_PLAIN && !wire_get_BOOL(&cursor, &listing.plain)) ||
        (count >= LISTING_FIELDS_EXTRA && !wire_get_BYTES(&cursor, &listing.extra)))
        return false;
    listing.kind = (uint8_t)kind;
    listing.cookie = load_be(key.data + LISTING_HEAD_SIZE - 8, 8);
    listing.name = slice_of(key.data + LISTING_HEAD_SIZE, key.size - LISTING_HEAD_SIZE);
    *ret = listing;
    return true;
}
