/* publish_reupload_chunks: the publication step that uploads chunks again. A mount that was
 * declared dead continues with a new session, and the unpublished chunks of its old session may be
 * swept. They are uploaded under the new session before a file record refers to them. So are the
 * chunks of a new file that has merged with another file at its name. Chunks of the published
 * version are safe.
 *
 * Chunks are uploaded one at a time, because they may be many and may have to be fetched first. */
#include "fs/core/content/publish_file_changes.h"

bool publish_names(struct publication *publication, const struct segment *chunk)
{
    struct content *content = publication->content;
    const struct published *base = &content->base;
    if (!base->reference || !op_equal(&chunk->file, &content->file))
        return false;
    /* A change can take over an extent of the base's pages (vfs_gather()). Unlike an upload, such a
     * chunk is not deleted with its segment. */
    return segments_have(&publication->base_chunks, &chunk->chunk) ||
           (chunk->state == SEGMENT_STORED && chunk->unnamed == NULL &&
            extent_map_has_pages(&base->image.extents));
}

/* Returns true if the segment was stored for another FILEID or session. */
static bool is_stale(const struct publication *publication, const struct segment *segment,
                     const struct toystore_op *now)
{
    return !op_equal(&segment->file, &publication->content->file) ||
           memcmp(segment->chunk.session, now->session, sizeof now->session) != 0;
}

/* Returns the next unpublished chunk that must be uploaded again, or NULL. */
static struct segment *next_stale(struct publication *publication, const struct toystore_op *now)
{
    for (; publication->anew_at < publication->chunks.count; publication->anew_at++) {
        struct segment *segment = publication->chunks.items[publication->anew_at];
        if (is_stale(publication, segment, now) && !publish_names(publication, segment))
            return segment;
    }
    return NULL;
}

static void stored(void *arg, int error)
{
    if (error < 0)
        publish_end(arg, error);
    else
        publish_anew(arg);
}

static void anew_fetched(void *arg, int error)
{
    struct publication *publication = arg;
    struct content *content = publication->content;
    struct segment *segment = publication->chunks.items[publication->anew_at];
    if (error < 0) {
        fs_log(publication->fs, 0,
               "%.*s: cannot read back data that was written before the cluster declared this "
               "mount dead; write the file again",
               (int)content->key.size, (const char *)content->key.data);
        publication->last_try = error == -ESTALE;
        publish_end(publication, error == -ESTALE ? -EIO : error);
        return;
    }
    segment_send_again(publication->fs, content->outbox, &content->file, segment);
    segment_wait(segment, stored, publication);
}

void publish_anew(struct publication *publication)
{
    struct fs *fs = publication->fs;
    struct toystore_op now = fs_session(fs);
    struct segment *segment = next_stale(publication, &now);
    if (segment && segment->state == SEGMENT_SENDING)
        segment_wait(segment, stored, publication);
    else if (segment)
        segment_fetch(fs, segment, anew_fetched, publication);
    else
        publish_next(publication, PUBLISH_PAGES);
}

bool publish_is_stale(struct publication *publication, const struct toystore_op *now)
{
    for (size_t i = 0; i < publication->changes.pages.count; i++)
        if (is_stale(publication, publication->changes.pages.items[i], now))
            return true;
    publication->anew_at = 0;
    return next_stale(publication, now) != NULL;
}
