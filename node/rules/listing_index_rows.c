/* Encodes and updates the rows of the directory listing index; see listing_index_rows.h. */
#include "rules/listing_index_rows.h"

#include "rules/hidden_bucket_dirs.h"
#include "rules/key.h"

#include <sys/stat.h>

enum {
    HASH_SIZE = sizeof(struct hash128),
    COOKIE_SIZE = 8,
    TAG_AT = HASH_SIZE + COOKIE_SIZE,
    TAG_DELETED = 'd',
    TAG_SORTED = 's',
    TAGGED_SIZE = COOKIE_SIZE + 1 /* extra key bytes of a row in LISTING_DELETED */
};

/* A sorted row's value has the kind and these flags in one byte, and the file type in another. */
enum { SORTED_KIND = 0x3f, SORTED_SLOPPY = 0x40, SORTED_MOVING = 0x80, TYPE_SHIFT = 12 };

/* ---- names of rows ---- */

static void append_tag(struct buf *out, struct slice directory, uint8_t tag)
{
    key_listing(out, directory, UINT64_MAX, slice_of(&tag, 1));
}

static uint8_t tag_of_range(enum listing_range range)
{
    return range == LISTING_DELETED ? TAG_DELETED : TAG_SORTED;
}

/* Returns the byte that identifies the range of a listing row, or 0 for LISTING_MAIN. */
static uint8_t tag_of_row(struct slice row)
{
    return row.size > TAG_AT && row.data[HASH_SIZE] == UINT8_MAX ? row.data[TAG_AT] : 0;
}

void listing_row(struct buf *out, enum listing_range range, struct slice directory, uint64_t cookie,
                 struct slice name)
{
    if (range == LISTING_MAIN) {
        key_listing(out, directory, cookie, name);
        return;
    }
    append_tag(out, directory, tag_of_range(range));
    for (int shift = 8 * (COOKIE_SIZE - 1); range == LISTING_DELETED && shift >= 0; shift -= 8)
        buf_append(out, &(uint8_t){(uint8_t)(cookie >> shift)}, 1);
    buf_append(out, name.data, name.size);
}

void listing_row_of_key(struct buf *out, enum listing_range range, struct slice key)
{
    struct slice name = key_name(key);
    listing_row(out, range, key_parent(key), key_cookie(name), name);
}

void listing_range_end(struct buf *out, enum listing_range range, struct slice directory)
{
    if (range == LISTING_MAIN)
        key_listing(out, directory, UINT64_MAX, slice_of(NULL, 0));
    else
        append_tag(out, directory, tag_of_range(range) + 1);
}

bool listing_main_row(struct buf *out, struct slice row)
{
    uint8_t tag = tag_of_row(row);
    if (tag == TAG_SORTED)
        return false;
    size_t rest = tag == TAG_DELETED ? TAG_AT + 1 : 0;
    buf_append(out, row.data, tag == TAG_DELETED ? HASH_SIZE : 0);
    buf_append(out, row.data + rest, row.size - rest);
    return true;
}

bool listing_row_decode(struct slice row, struct slice value, struct listing *ret)
{
    uint8_t tag = tag_of_row(row);
    if (tag == TAG_DELETED) /* listing_decode() skips the hash without reading it */
        row = slice_of(row.data + TAGGED_SIZE, row.size - TAGGED_SIZE);
    if (tag != TAG_SORTED)
        return listing_decode(row, value, ret);
    if (row.size == TAG_AT + 1 || value.size < 2 ||
        (value.data[0] & SORTED_KIND) > TOYSTORE_INTERNAL)
        return false;
    *ret = (struct listing){.name = slice_of(row.data + TAG_AT + 1, row.size - TAG_AT - 1),
                            .kind = value.data[0] & SORTED_KIND,
                            .sloppy = (value.data[0] & SORTED_SLOPPY) != 0};
    ret->attributes.mode = (uint32_t)value.data[1] << TYPE_SHIFT & S_IFMT;
    ret->attributes.flags = value.data[0] & SORTED_MOVING ? TOYSTORE_FLAG_MOVING : 0;
    return true;
}

bool listing_row_decode_name(struct slice row, struct listing *ret)
{
    uint8_t tag = tag_of_row(row);
    size_t name_at = tag == TAG_SORTED    ? TAG_AT + 1
                     : tag == TAG_DELETED ? TAG_AT + TAGGED_SIZE
                                          : TAG_AT;
    if (row.size <= name_at)
        return false;
    *ret = (struct listing){.name = slice_of(row.data + name_at, row.size - name_at)};
    for (size_t at = name_at - COOKIE_SIZE; tag != TAG_SORTED && at < name_at; at++)
        ret->cookie = ret->cookie << 8 | row.data[at];
    return true;
}

/* ---- positions ---- */

void listing_position(struct buf *out, struct slice name, bool is_directory)
{
    buf_append(out, name.data, name.size);
    if (is_directory) {
        buf_append(out, "/", 1);
        return;
    }
    uint8_t last = name.data[name.size - 1];
    uint8_t decoded = annex_list_name_last_byte(name);
    if (decoded == last)
        return;
    out->size--;
    buf_append(out, (uint8_t[]){decoded, 0, last}, 3);
}

bool listing_position_is_directory(struct slice position)
{
    return position.size > 0 && position.data[position.size - 1] == '/';
}

void listing_position_name(struct buf *out, struct slice position)
{
    bool is_list = position.size >= 3 && position.data[position.size - 2] == 0;
    size_t suffix = is_list ? 3 : listing_position_is_directory(position);
    buf_append(out, position.data, position.size - suffix);
    if (is_list)
        buf_append(out, &position.data[position.size - 1], 1);
}

/* ---- changes ---- */

struct listing_state listing_state_of(const struct listing *listing)
{
    if (listing == NULL)
        return (struct listing_state){.presence = LISTED_NOT};
    if (listing->kind == TOYSTORE_TOMBSTONE && !listing->sloppy)
        return (struct listing_state){.presence = LISTED_DELETED};
    bool is_moving = (listing->attributes.flags & TOYSTORE_FLAG_MOVING) != 0;
    return (struct listing_state){LISTED_LIVE,
                                  {(uint8_t)(listing->kind | (listing->sloppy ? SORTED_SLOPPY : 0) |
                                             (is_moving ? SORTED_MOVING : 0)),
                                   (uint8_t)((listing->attributes.mode & S_IFMT) >> TYPE_SHIFT)}};
}

/* Returns true if the name has a sorted row as a directory (`is_directory`), or else as a file. A
 * name with siblings, or one that is being renamed, may turn out to be either, so it has both. */
static bool has_position(const struct listing_state *state, bool is_directory)
{
    uint8_t first = state->sorted_value[0];
    return state->presence == LISTED_LIVE &&
           ((first & (SORTED_SLOPPY | SORTED_MOVING)) != 0 ||
            ((first & SORTED_KIND) == TOYSTORE_DIRECTORY) == is_directory);
}

static void write_sorted_row(struct slice key, bool is_directory, const struct listing_state *state,
                             listing_write_fn *write, void *arg)
{
    struct buf row = {0}, value = {0};
    append_tag(&row, key_parent(key), TAG_SORTED);
    listing_position(&row, key_name(key), is_directory);
    if (state != NULL)
        buf_append(&value, state->sorted_value, sizeof state->sorted_value);
    write(arg, buf_slice(&row), state != NULL ? &value : NULL);
    buf_free(&row);
    buf_free(&value);
}

void listing_write_sorted_rows(struct slice key, const struct listing_state *before,
                               const struct listing_state *after, listing_write_fn *write,
                               void *arg)
{
    bool is_same = before->presence == after->presence &&
                   memcmp(before->sorted_value, after->sorted_value, 2) == 0;
    if (is_same || key_is_internal(key))
        return;
    for (int is_directory = 0; is_directory <= 1; is_directory++)
        if (has_position(after, is_directory))
            write_sorted_row(key, is_directory, after, write, arg);
        else if (has_position(before, is_directory) || before->presence == LISTED_UNKNOWN)
            write_sorted_row(key, is_directory, NULL, write, arg);
}

static void write_entry(struct slice key, enum listing_range range, const struct listing *listing,
                        listing_write_fn *write, void *arg)
{
    struct buf row = {0}, value = {0};
    listing_row_of_key(&row, range, key);
    if (listing != NULL)
        listing_encode(&value, listing);
    write(arg, buf_slice(&row), listing != NULL ? &value : NULL);
    buf_free(&row);
    buf_free(&value);
}

void listing_write_rows(struct slice key, const struct listing_state *before,
                        const struct listing *after, listing_write_fn *write, void *arg)
{
    struct listing_state state = listing_state_of(after);
    if (state.presence == LISTED_LIVE)
        write_entry(key, LISTING_MAIN, after, write, arg);
    else if (before->presence != LISTED_NOT)
        write_entry(key, LISTING_MAIN, NULL, write, arg);
    if (state.presence == LISTED_DELETED)
        write_entry(key, LISTING_DELETED, after, write, arg);
    else if (before->presence == LISTED_DELETED || before->presence == LISTED_UNKNOWN)
        write_entry(key, LISTING_DELETED, NULL, write, arg);
    listing_write_sorted_rows(key, before, &state, write, arg);
}
