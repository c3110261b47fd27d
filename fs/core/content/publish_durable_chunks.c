/* publish_durable_chunks: the publication steps that sync data. A version that replaces a published
 * one refers only to durable chunks, so that a power cut leaves the old or the new version intact.
 * Any mount may have synced the old one.
 *
 * If too few replicas can sync, the version is put anyway: the remaining replicas are unlikely to
 * lose power together, and the writer would otherwise fail now. But if the new data cannot even be
 * read, the publication fails, and the old version stays.
 *
 * A record with many chunks notes that they are all durable, so that an fsync on any mount need not
 * look each one up. That passes from version to version, and is established once where it is
 * missing.
 *
 * The first version of a new file is put without a sync, and has FLAG_UNSYNCED
 * (rules/torn_files.h). An fsync or the next change of its contents syncs its chunks, and removes
 * the flag.
 *
 * This file also finds the outcome of a durable put whose sync has failed. */
#include "fs/core/chunks/firm.h"
#include "fs/core/content/publish_file_changes.h"
#include "rules/content_version.h"
#include "rules/torn_files.h"

/* With fewer chunks, looking them up costs about as much as a small write. */
enum { UNNOTED_CHUNKS_MAX = 16 };

bool publish_notes_durability(const struct publication *publication)
{
    const struct extent_map *map = &publication->target.extents;
    if (extent_map_has_pages(map))
        return map->usage.height > 0;
    return fs_allows(publication->fs, PROTOCOL_PAGE_TREES) &&
           publication->chunks.count > UNNOTED_CHUNKS_MAX;
}

static bool replaces_inline_data(const struct content *content)
{
    return content->base.born &&
           (content->origin == ORIGIN_STORED || content->base.image.attributes.size > 0);
}

static bool is_base_unsynced(const struct content *content)
{
    return content->base.reference && (content->base.image.attributes.flags & FLAG_UNSYNCED) != 0;
}

bool publish_is_unsynced(const struct publication *publication)
{
    const struct content *content = publication->content;
    const struct published *base = &content->base;
    if (content->held || extent_map_is_durable(&publication->target.extents))
        return false;
    if (is_base_unsynced(content))
        return !publish_options_of(content).durable &&
               content_version_of(&publication->target.attributes) ==
                   content_version_of(&base->image.attributes);
    return !base->reference && op_none(&base->record_op) && !replaces_inline_data(content) &&
           fs_allows(publication->fs, PROTOCOL_TORN_FILES);
}

static void unsynced_looked(void *arg, const struct toystore_result *result)
{
    struct publication *publication = arg;
    bool stands = result->status == TOYSTORE_OK && result->version_count > 0 &&
                  op_equal(&result->versions[0].op, &publication->unsynced);
    publication->put_done(publication, &(struct toystore_result){
                                           .status = stands ? TOYSTORE_OK : TOYSTORE_INDETERMINATE,
                                           .message = "",
                                           .op = publication->unsynced,
                                           .sloppy = stands && result->versions[0].sloppy});
}

bool publish_unsynced(struct publication *publication, struct slice key,
                      const struct toystore_result *result, toystore_done_fn *done)
{
    if (!publication->durable || result->status != TOYSTORE_INDETERMINATE)
        return false;
    publication->durable = false;
    publication->unsynced = result->op;
    publication->put_done = done;
    fs_get(publication->fs, key, 0, unsynced_looked, publication);
    return true;
}

/* Ends the publication, and returns true, if a sync has shown that the new data is missing. */
static bool ends_without_data(struct publication *publication, int error)
{
    if (error == FIRM_VANISHED) {
        publication->why = "the replicas have lost the new data, probably in a power cut";
        publication->last_try = true;
    }
    if (firm_found_no_data(error))
        publish_end(publication, -EIO);
    return firm_found_no_data(error);
}

static void record_on_synced(void *arg, int error)
{
    if (!ends_without_data(arg, error))
        publish_next(arg, PUBLISH_REFERENCE);
}

/* ---- SYNC_DATA ---- */

/* Returns true if the chunks of earlier versions are worth a sync, for the sake of the note. */
static bool syncs_all(const struct publication *publication)
{
    return publish_notes_durability(publication) &&
           (publication->changes.pages.count > 0 ||
            publish_options_of(publication->content).durable);
}

/* If the pages were durable before the merges, those have added only pieces that are listed. */
static void note_merges_synced(struct publication *publication)
{
    struct extent_map *map = &publication->target.extents;
    bool is_durable =
        map->has_unsynced_pages && extent_map_pages_are_durable(&publication->unpaged);
    for (size_t i = 0;
         is_durable && publication->changes.pages.count > 0 && i < publication->chunks.count; i++)
        is_durable = publication->chunks.items[i]->synced;
    if (is_durable || extent_map_pages_are_durable(map))
        extent_map_pages_synced(map);
}

/* A loss among the old chunks must not keep the file from being overwritten. An fsync reports it.
 */
static void old_data_on_synced(void *arg, int error)
{
    struct publication *publication = arg;
    publish_discount_transfer(publication);
    if (error == 0)
        note_merges_synced(publication);
    publish_next(publication, PUBLISH_RECORD);
}

static void new_data_on_synced(void *arg, int error)
{
    struct publication *publication = arg;
    if (ends_without_data(publication, error))
        return;
    if (error < 0 || (!syncs_all(publication) && publication->changes.pages.count == 0)) {
        old_data_on_synced(publication, error);
        return;
    }
    struct firm *sync_set = firm_new(publication->fs);
    if (syncs_all(publication) && !extent_map_pages_are_durable(&publication->unpaged))
        firm_map(sync_set, &publication->target.extents);
    else
        for (size_t i = 0; i < publication->chunks.count; i++)
            if (!publication->chunks.items[i]->synced)
                firm_segment(sync_set, publication->chunks.items[i]);
    firm_attempt(sync_set, old_data_on_synced, publication);
}

void publish_sync_data(struct publication *publication)
{
    const struct segments *chunks = &publication->chunks, *pages = &publication->changes.pages;
    const struct content *content = publication->content;
    bool is_for_fsync = publish_options_of(content).durable;
    if (!content->base.reference && !syncs_all(publication) && !is_for_fsync) {
        publish_next(publication, PUBLISH_RECORD);
        return;
    }
    struct firm *sync_set = firm_new(publication->fs);
    bool drops_flag = is_base_unsynced(content) && !publish_is_unsynced(publication);
    for (size_t i = 0; i < chunks->count; i++)
        if (!chunks->items[i]->synced &&
            (drops_flag || !publish_names(publication, chunks->items[i])))
            firm_segment(sync_set, chunks->items[i]);
    for (size_t i = 0; i < pages->count; i++)
        if (!pages->items[i]->synced)
            firm_segment(sync_set, pages->items[i]);
    publication->transfer_ns = fs_clock_ns(publication->fs);
    firm_try(sync_set, new_data_on_synced, publication);
}

/* ---- SYNC_RECORD ---- */

void publish_sync_record(struct publication *publication)
{
    const struct content *content = publication->content;
    const struct published *base = &content->base;
    if (!replaces_inline_data(content)) {
        publish_next(publication, PUBLISH_REFERENCE);
        return;
    }
    struct firm *sync_set = firm_new(publication->fs);
    firm_whole(sync_set, &content->file, base->record_op, &publication->target.extents);
    firm_try(sync_set, record_on_synced, publication);
}
