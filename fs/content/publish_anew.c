/* publish_anew: a mount that was taken for dead has another session when it wakes up, and what it
 * had stored under the old one and not published may be swept: it is stored anew, under the new
 * session, before a file record names it. What the version that is being replaced names stays:
 * nobody sweeps that. The same for chunks that were made for another file: a new one that found its
 * name taken, and goes on as that one.
 *
 * One chunk at a time: they may be many, and their bytes may have to be fetched first.
 * Enters from content/publish.c. */
#include "content/publish.h"

bool publish_names(struct publication *publication, const struct segment *chunk)
{
    struct content *content = publication->content;
    struct published *base = &content->base;
    if (!base->reference || !op_equal(&chunk->file, &content->file))
        return false;
    chunk_refs_count(&base->named, &base->image.extents);
    return chunk_refs_has(&base->named, &chunk->chunk);
}

/* Its name is not of this file, or not of this session. */
static bool is_stale(const struct publication *publication, const struct segment *segment,
                     const struct toystore_op *now)
{
    return !op_equal(&segment->file, &publication->content->file) ||
           memcmp(segment->chunk.session, now->session, sizeof now->session) != 0;
}

/* The next chunk that is not published and has a name that does not hold. */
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
    const struct extent_map *base = &publication->content->base.image.extents;
    const struct extent_page *page;
    for (size_t at[2] = {0};
         (page = extent_map_differs(&publication->target.extents, base, at)) != NULL;)
        if (page->stored == NULL || is_stale(publication, page->stored, now))
            return true;
    publication->anew_at = 0;
    return next_stale(publication, now) != NULL;
}
