/* publish_firm: the publication steps that sync data. A version that replaces a published one
 * refers only to durable chunks, so that a power cut leaves the old or the new version intact. Any
 * mount may have synced the old one.
 *
 * If too few replicas can sync, the version is put anyway: the remaining replicas are unlikely to
 * lose power together, and the writer would otherwise fail now. But if the new data cannot even be
 * read, the publication fails, and the old version stays.
 *
 * This file also finds the outcome of a durable put whose sync has failed. */
#include "fs/core/chunks/firm.h"
#include "fs/core/content/publish.h"

/* Adds the new chunks and pages to the sync. Those of the replaced record are already as durable as
 * that record was. */
static void add_new(struct firm *firm, struct publication *publication)
{
    const struct extent_map *base = &publication->content->base.image.extents;
    const struct segments *chunks = &publication->chunks;
    const struct extent_page *page;
    for (size_t i = 0; i < chunks->count; i++)
        if (!chunks->items[i]->synced && !publish_names(publication, chunks->items[i]))
            firm_segment(firm, chunks->items[i]);
    for (size_t at[2] = {0};
         (page = extent_map_differs(&publication->target.extents, base, at)) != NULL;)
        if (!page->stored->synced)
            firm_segment(firm, page->stored);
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

static void sync_on_done(void *arg, int error)
{
    struct publication *publication = arg;
    if (error == FIRM_VANISHED) {
        publication->why = "the replicas have lost the new data, probably in a power cut";
        publication->last_try = true;
    }
    if (firm_found_no_data(error)) {
        publish_end(publication, -EIO);
        return;
    }
    publish_next(publication,
                 publication->state == PUBLISH_SYNC_DATA ? PUBLISH_RECORD : PUBLISH_REFERENCE);
}

void publish_sync_data(struct publication *publication)
{
    if (!publication->content->base.reference) {
        publish_next(publication, PUBLISH_RECORD);
        return;
    }
    struct firm *firm = firm_new(publication->fs);
    add_new(firm, publication);
    firm_try(firm, sync_on_done, publication);
}

void publish_sync_record(struct publication *publication)
{
    const struct content *content = publication->content;
    const struct published *base = &content->base;
    if (!base->born || (content->origin != ORIGIN_STORED && base->image.attributes.size == 0)) {
        publish_next(publication, PUBLISH_REFERENCE);
        return;
    }
    struct firm *firm = firm_new(publication->fs);
    firm_whole(firm, &content->file, base->record_op, &publication->target.extents);
    firm_try(firm, sync_on_done, publication);
}
