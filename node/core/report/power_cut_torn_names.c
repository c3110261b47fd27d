/* power_cut_torn_names: see power_cut_torn_names.h. */
#include "core/report/power_cut_torn_names.h"

#include "rules/listing_index_rows.h"
#include "rules/torn_files.h"

enum { PAGE_KEYS = 1000, CANDIDATES_MAX = 1 << 20 };

static void free_blobs(struct map *map)
{
    MAP_EACH(entry, map)
    {
        struct blob *blob = entry->value;
        blob_unref(&blob);
    }
    map_free(map);
    *map = (struct map){0};
}

void torn_names_free(struct torn_names *names)
{
    free_blobs(&names->by_file);
    free_blobs(&names->by_row);
    buf_free(&names->from);
}

void torn_names_forget(struct torn_names *names, const struct op_id *file)
{
    char text[OP_TEXT_SIZE + 1];
    op_text(text, file);
    struct blob *row = map_remove(&names->by_file, slice_str(text));
    blob_unref(&row);
}

void torn_names_scan(struct core *core, struct torn_names *names, struct resume resume)
{
    uint8_t end[TOYSTORE_KEY_SIZE_MAX + 1];
    memset(end, UINT8_MAX, sizeof end);
    if (names->stage == NAMES_IN_INDEX) {
        disk_scan(core, TOYSTORE_LISTING, buf_slice(&names->from), slice_of(end, sizeof end),
                  PAGE_KEYS, resume);
        return;
    }
    MAP_EACH(entry, &names->by_file)
    {
        struct slice row = blob_slice(entry->value);
        if (map_get(&names->by_row, row) == NULL)
            map_put(&names->by_row, row, blob_copy(map_key(entry)));
    }
    free_blobs(&names->by_file);
    disk_scan_keys(core, TOYSTORE_RECORDS, buf_slice(&names->from), slice_of(end, sizeof end),
                   PAGE_KEYS, resume);
}

static void take_row(struct torn_names *names, const struct scan_pair *pair, int64_t since_ns)
{
    char text[OP_TEXT_SIZE + 1];
    struct listing listing;
    if (!listing_row_decode(pair->key, pair->value, &listing) ||
        listing.kind != TOYSTORE_REFERENCE || (listing.attributes.flags & FLAG_UNSYNCED) == 0 ||
        listing.attributes.ctime_ns < since_ns || names->by_file.count == CANDIDATES_MAX)
        return;
    struct op_id file = op_from_public(listing.attributes.file);
    op_text(text, &file);
    if (map_get(&names->by_file, slice_str(text)) == NULL)
        map_put(&names->by_file, slice_str(text), blob_copy(pair->key));
}

static void take_key(struct core *core, struct torn_names *names, struct slice key,
                     torn_name_fn *found)
{
    struct buf row = {0};
    listing_row_of_key(&row, LISTING_MAIN, key);
    struct blob *file = map_remove(&names->by_row, buf_slice(&row));
    if (file != NULL)
        found(core, op_of_text(blob_slice(file)), key);
    blob_unref(&file);
    buf_free(&row);
}

void torn_names_take(struct core *core, struct torn_names *names, const struct core_event *event,
                     int64_t since_ns, torn_name_fn *found)
{
    size_t count = event->status == 0 ? event->pair_count : 0;
    for (size_t i = 0; i < count; i++)
        if (names->stage == NAMES_IN_INDEX)
            take_row(names, &event->pairs[i], since_ns);
        else if (event->pairs[i].key.size > 0)
            take_key(core, names, event->pairs[i].key, found);
    names->from.size = 0;
    if (count == 0 || !event->more || (names->stage == NAMES_IN_KEYS && names->by_row.count == 0)) {
        names->stage++;
        return;
    }
    buf_append(&names->from, event->pairs[count - 1].key.data, event->pairs[count - 1].key.size);
    buf_append(&names->from, "", 1);
}
