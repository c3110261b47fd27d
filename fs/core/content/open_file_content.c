/* open_file_content: the state of an open file: its last known version (the base), the log of
 * unpublished changes, and the view that results from applying the log to the base. */
#include "fs/core/content/pack_small_writes.h"
#include "fs/core/content/publish_file_changes.h"
#include "fs/core/store/xattr_list.h"

#include "base/bulk_buffer.h"
#include "base/hash.h"

#include <stdlib.h>

enum {
    TAIL_PIECES_MAX = 4096,     /* extents that are in no chunk stay in one sorted array */
    CROWDED_TAIL_MAX = 64 << 10 /* see has_many_tails() */
};

struct content *content_new(struct fs *fs, struct inode *inode, struct rename_pin *pin,
                            struct slice key, const struct toystore_op *file)
{
    struct content *content = base_alloc(sizeof *content);
    *content = (struct content){.fs = fs, .inode = inode, .pin = pin, .refs = 1, .file = *file};
    content->key = slice_of(base_string(key), key.size);
    content->outbox = outbox_new();
    list_push_back(&fs->contents->all, &content->link);
    list_init(&content->requests);
    return content;
}

struct content *content_new_unpublished(struct fs *fs, struct inode *inode, struct rename_pin *pin,
                                        struct slice key,
                                        const struct toystore_attributes *attributes,
                                        struct blob *xattrs)
{
    struct content *content = content_new(fs, inode, pin, key, &attributes->file);
    content->loaded = true;
    content->origin = ORIGIN_CREATED;
    content->base.file = attributes->file;
    content->base.image.attributes = content->view.attributes = *attributes;
    content->base.image.xattrs = xattrs;
    content->view.xattrs = blob_ref(xattrs);
    content->made_ns = attributes->ctime_ns;
    content->logged = 1; /* the creation is the first change */
    return content;
}

struct content *content_ref(struct content *content)
{
    content->refs++;
    return content;
}

void content_notify(struct content *content, enum content_event event)
{
    content->fs->told(content->inode, content, event);
}

void published_free(struct published *published)
{
    image_free(&published->image);
    blob_unref(&published->extra);
    blob_unref(&published->equal);
    for (size_t i = 0; i < published->name_count; i++)
        blob_unref(&published->names[i]);
    free(published->names);
    *published = (struct published){0};
}

void content_unref(struct content *content)
{
    assert(content->refs > 0);
    content_check(content);
    if (--content->refs > 0)
        return;
    struct fs *fs = content->fs;
    assert(waitq_empty(&content->waiters) && !content_loading(content));
    announcement_end(&content->announcement);
    fs_cancel_timer(fs, &content->timer);
    fs_cancel_timer(fs, &content->attributes_timer);
    outbox_sent(fs, content->outbox, content->outbox->unsent);
    outbox_unref(content->outbox);
    list_remove(&content->link);
    if (content->tail)
        segment_unref(content->tail);
    changes_free(&content->log);
    published_free(&content->base);
    image_free(&content->view);
    slice_free(content->key);
    content_notify(content, CONTENT_CLOSED);
    free(content);
}

void content_count_handles(struct content *content, int writers, int readers)
{
    content->writers += (unsigned)writers;
    content->readers += (unsigned)readers;
    if (writers > 0)
        content_announce(content);
}

static bool has_pieces(const struct extent_map *map)
{
    for (size_t i = 0; i < map->top.count; i++)
        if (!op_none(&map->top.items[i].segment->chunk))
            return true;
    return extent_map_has_pages(map);
}

void content_announce(struct content *content)
{
    const struct fs *fs = content->fs;
    const struct image *image = &content->base.image;
    bool needs_all = fs->config.fixes_versions && content->writers == 0;
    if (fs->face.announcer == NULL || !content->base.reference || !has_pieces(&image->extents))
        announcement_end(&content->announcement);
    else
        announce(fs->face.announcer, &content->announcement, &content->file,
                 needs_all ? OPEN_EVERY_VERSION : content_version_of(&image->attributes));
}

bool content_may_find_last_version(const struct content *content)
{
    return content->announcement.list != NULL && !content->fs->config.fixes_versions &&
           !content_nameless(content);
}

void content_note_read(struct content *content)
{
    content->read_ns = fs_now_ns(content->fs);
}

bool content_invariant(const struct content *content)
{
    const struct published *base = &content->base;
    bool idle = content->publication == NULL;
    /* Only a publication freezes changes, and none is published or lost before it is logged. */
    return content->frozen <= (idle ? 0 : content->log.count) &&
           content->published <= content->logged && content->lost <= content->logged &&
           /* Changes need a version to apply to, and a name under which to be published. */
           (content->loaded || (idle && content->logged == 0 && !base->born)) &&
           (!idle || !content_nameless(content) || content->log.count == 0) &&
           /* A file that is not in the store was created here, and has no file record yet. */
           (base->born || !content->loaded || content->origin != ORIGIN_STORED) &&
           (base->born || !base->reference) &&
           (content->name != NAME_DELETE_PENDING || content->doomed_ns != 0) &&
           (!content->held || content->timer == 0);
}

bool content_nameless(const struct content *content)
{
    return content_is_unlinked(content) || content->key.size == 0;
}

unsigned content_doomed_ms(const struct content *content)
{
    if (content->name != NAME_DELETE_PENDING)
        return 0;
    uint64_t passed_ms = (fs_now_ns(content->fs) - content->doomed_ns) / 1000000;
    return passed_ms < DOOMED_MS ? DOOMED_MS - (unsigned)passed_ms : 0;
}

bool content_made_in(const struct fs *fs, struct slice prefix)
{
    LIST_ITEMS (const struct content, content, &fs->contents->all, link)
        if (!content->base.born && content_dirty(content) &&
            slice_equal(key_parent_of(content->key), prefix))
            return true;
    return false;
}

void content_note_changer(struct content *content, uint32_t thread)
{
    struct changers *changers = &content->changers;
    if (!content_dirty(content))
        *changers = (struct changers){0};
    for (size_t i = 0; i < changers->count; i++)
        if (changers->threads[i] == thread)
            return;
    if (thread == 0 || changers->count == CHANGERS_MAX)
        changers->anybody = true;
    else
        changers->threads[changers->count++] = thread;
}

bool content_changed_by(const struct content *content, uint32_t thread)
{
    for (size_t i = 0; i < content->changers.count; i++)
        if (content->changers.threads[i] == thread)
            return true;
    return false;
}

void content_note_unwatched(struct content *content)
{
    content->unwatched = content->logged;
}

bool content_dirty(const struct content *content)
{
    if (content_nameless(content))
        return false;
    bool waits = content->base.born ? content->as_record && !content->base.reference
                                    : content->origin != ORIGIN_ABANDONED;
    return content->log.count > 0 || waits;
}

bool content_matches(const struct content *content, const struct seen *seen)
{
    const struct published *base = &content->base;
    if (!op_equal(&base->file, &seen->file))
        return false;
    if (base->reference)
        return op_equal(&base->record_op, &seen->record_op);
    return (seen->kind == TOYSTORE_FILE || seen->kind == TOYSTORE_SYMLINK) &&
           op_equal(&base->name_op, &seen->op);
}

uint64_t content_version(const struct content *content)
{
    struct toystore_op ops[2] = {content->base.file, *content_op(content)};
    return hash64(slice_of(ops, sizeof ops)) | 1;
}

bool content_small(const struct content *content)
{
    return !content->base.reference && !content->as_record &&
           content->view.attributes.size <= INLINE_SIZE_MAX &&
           blob_slice(content->view.xattrs).size == 0;
}

void content_rebase(struct content *content)
{
    bool included = content->publication && content->publication->included;
    image_copy(&content->view, &content->base.image);
    image_replay(&content->view, &content->log, included ? content->frozen : 0, content->log.count);
}

/* ---- changing ---- */

void content_change(struct content *content, struct change change)
{
    assert(content->loaded);
    if (change.time_ns == 0)
        change.time_ns = fs_wall_ns(content->fs);
    image_apply(&content->view, &change);
    if (content->origin == ORIGIN_ABANDONED)
        content->origin = ORIGIN_CREATED;
    if (change.type != CHANGE_WRITE || change.awaited)
        content->packing = PACK_NOTHING;
    content->logged++;
    if (content_nameless(content)) { /* nothing will be published */
        change_free(&change);
        content->published = content->logged;
    } else {
        changes_add(&content->log, change, content->frozen);
    }
    content_check(content);
}

/* Returns a buffer for a chunk that begins with `data` where it is, or NULL. The kernel passes a
 * write of a chunk from unaligned memory as most of it, and then the rest. */
static struct blob *chunk_in_place(struct slice data)
{
    if (data.size == SEQUENTIAL_CHUNK_SIZE)
        return bulk_share(data);
    struct blob *extended =
        data.size > SEQUENTIAL_CHUNK_SIZE / 8 * 7 ? bulk_extend(data, SEQUENTIAL_CHUNK_SIZE) : NULL;
    return extended != NULL ? extended : bulk_find_whole(data);
}

/* Appends `data` to the tail segment, without a copy where possible. The segment gets a capacity of
 * `expected` bytes at least, if it must grow. */
static void tail_append(struct segment *tail, struct slice data, size_t expected)
{
    size_t size = tail->size + data.size;
    struct blob *in_place = tail->size == 0 ? chunk_in_place(data) : NULL;
    if (in_place != NULL) {
        segment_set_buffer(tail, in_place);
        return;
    }
    if (size > tail->capacity) {
        size_t capacity = max_size(max_size(tail->capacity * (size_t)2, size), expected);
        struct blob *larger = bulk_new(min_size(capacity, SEQUENTIAL_CHUNK_SIZE));
        if (tail->size > 0)
            memcpy(larger->data, tail->data, tail->size);
        segment_set_buffer(tail, larger);
    }
    memcpy(tail->data + tail->size, data.data, data.size);
}

/* Closes the tail segment, and uploads it at once unless it consists of small scattered writes. */
static void close_tail(struct content *content)
{
    struct segment *tail = content->tail;
    bool later = pack_later(content, tail);
    content->tail = NULL;
    content->tail_pieces = 0;
    if (content->packing == PACK_NEXT_TAIL)
        content->packing = PACK_TAIL;
    if (!later)
        segment_send(content->fs, content->outbox, &content->file, tail);
    segment_unref(tail);
}

void content_send_tail(struct content *content)
{
    if (content->tail && content->tail->size >= CHUNK_SIZE_MAX)
        close_tail(content);
}

/* Writers wait at DIRTY_MAX only while uploads are in progress, so memory beyond that is in the
 * tails of many files, which must then stay small. */
static bool has_many_tails(const struct fs *fs)
{
    return fs->chunks->memory->unsent >= DIRTY_MAX + 2 * SEQUENTIAL_CHUNK_SIZE;
}

/* Returns the size at which the tail is full. */
static size_t tail_limit(const struct content *content)
{
    const struct fs *fs = content->fs;
    bool large = content->tail_pieces <= 1 && fs_allows(fs, PROTOCOL_FRAMES) && !has_many_tails(fs);
    return large ? SEQUENTIAL_CHUNK_SIZE : CHUNK_SIZE_MAX;
}

/* A smaller chunk of a coded file would be stored as copies. */
static bool tail_must_leave(const struct content *content)
{
    bool is_coded = content->outbox->class.layout == LAYOUT_CODED;
    return content->tail != NULL && has_many_tails(content->fs) &&
           content->tail->size >= (is_coded ? CODED_SIZE_MIN : CROWDED_TAIL_MAX);
}

/* Appends the data to the file's tail segment, whatever its offset, and logs the write. */
void content_write(struct content *content, uint64_t offset, struct slice data, unsigned how)
{
    struct fs *fs = content->fs;
    while (data.size > 0) {
        /* A write that is a chunk by itself would have to be copied to continue the tail. */
        bool starts_chunk = offset != content->tail_end || data.size == SEQUENTIAL_CHUNK_SIZE;
        if (content->tail && starts_chunk &&
            (content->tail->size >= CHUNK_SIZE_MAX || content->tail_pieces >= TAIL_PIECES_MAX))
            close_tail(content);
        if (content->tail == NULL)
            content->tail = segment_new(0);
        struct segment *tail = content->tail;
        content->tail_pieces += offset != content->tail_end;
        size_t limit = tail->size < CHUNK_SIZE_MAX ? tail_limit(content) : SEQUENTIAL_CHUNK_SIZE;
        size_t size = min_size(data.size, limit - tail->size);
        bool streams = offset > 0 && offset == content->tail_end && offset % limit == 0;
        tail_append(tail, slice_of(data.data, size), streams ? limit : 4096);
        struct change change = {.type = how & WRITE_APPEND ? CHANGE_APPEND : CHANGE_WRITE,
                                .awaited = how & WRITE_AWAITED,
                                .offset = offset,
                                .size = (uint32_t)size,
                                .start = tail->size,
                                .segment = segment_ref(tail)};
        tail->size += (uint32_t)size;
        content->tail_end = offset + size;
        content_change(content, change);
        outbox_add(fs, content->outbox, size);
        offset += size;
        data = slice_of(data.data + size, data.size - size);
        if (tail->size == limit)
            close_tail(content);
    }
    if (tail_must_leave(content))
        close_tail(content);
}

static void lose_privileges(struct content *content, unsigned set_id, bool awaited)
{
    static const char capability[] = "security.capability";
    if (set_id && (content->view.attributes.mode & (S_ISUID | S_ISGID)))
        content_change(content,
                       (struct change){.type = CHANGE_SET, .set = set_id, .awaited = awaited});
    if (xattr_has(blob_slice(content->view.xattrs), capability))
        content_change(content, (struct change){.type = CHANGE_XATTR,
                                                .name = blob_copy(slice_str(capability)),
                                                .awaited = awaited});
}

void content_lose_privileges(struct content *content, unsigned set_id)
{
    struct changes *log = &content->log;
    if (log->count > content->frozen) /* it may be replayed on a version that has the bits */
        log->items[log->count - 1].set |= set_id;
    lose_privileges(content, set_id, false);
}

/* Logs a change of size. Extending the file is logged as CHANGE_GROW, so that it never cuts off
 * data that another mount appends before the publication. */
void content_truncate(struct content *content, uint64_t size, bool awaited)
{
    bool grows = size > content->view.attributes.size;
    if (!grows)
        content->had_bytes = max_u64(content->had_bytes, content->view.extents.bytes);
    if (size == 0)
        content->replacing = content->base.image.attributes.size > 0;
    content_change(content, (struct change){.type = grows ? CHANGE_GROW : CHANGE_TRUNCATE,
                                            .offset = size,
                                            .awaited = awaited});
}

void content_setattr(struct content *content, struct change change)
{
    if (change.type == CHANGE_TRUNCATE)
        content_truncate(content, change.offset, change.awaited);
    else
        content_change(content, change);
    if (change.type == CHANGE_TRUNCATE || (change.set & (SET_UID | SET_GID)))
        lose_privileges(content, 0, change.awaited);
}

/* Logs a hole. The range is clipped to the current size, so that it cannot erase later appends. */
void content_punch(struct content *content, uint64_t offset, uint64_t size)
{
    uint64_t end = min_u64(offset + size, content->view.attributes.size);
    content_change(content, (struct change){.type = CHANGE_PUNCH,
                                            .offset = offset,
                                            .length = end > offset ? end - offset : 0});
}

void content_set_ctime(struct content *content, int64_t ctime_ns)
{
    if (content->log.count > 0) /* otherwise the logged changes would restore their ctime */
        content_change(content, (struct change){.type = CHANGE_SET});
    else
        content->view.attributes.ctime_ns = content->base.image.attributes.ctime_ns = ctime_ns;
}

void content_note_synced(struct content *content)
{
    if (content->base.born)
        content->origin = ORIGIN_STORED;
}

void content_drop_log(struct content *content, size_t count)
{
    changes_drop(&content->log, count);
    if (content->log.count > 0)
        return;
    /* A file record has its own copy of the tail's bytes. Filled up, the tail would become a chunk
     * that is mostly dead. */
    if (content->tail && content->base.reference) {
        segment_unref(content->tail);
        content->tail = NULL;
        content->tail_pieces = 0;
        content->packing = PACK_TAIL;
    }
    content->replacing = false;
    content->outbox->failed = 0;
    outbox_sent(content->fs, content->outbox, content->outbox->unsent);
}

bool content_keeps(const struct content *content)
{
    return content->writers > 0 && !content_nameless(content) && !content->held &&
           !content->lock_lost && !content->unlocking;
}

void content_unlock(struct content *content)
{
    content->unlocking = content_dirty(content);
}

void content_note_lock(struct content *content)
{
    content->never_sloppy = true;
}

void content_set_lock_session(struct content *content, struct toystore_op session)
{
    content->locked_by = session;
}

void content_lose_locks(struct content *content)
{
    if (!content->loaded)
        return;
    content->lock_lost = true;
    if (!content->publication)
        content_lose(content, -EIO);
}

void content_drop_all(struct content *content)
{
    if (!content->base.born) /* the writer gets an error, so the file must not appear later */
        content->origin = ORIGIN_ABANDONED;
    content->lost_from = content->published;
    content->lost = content->published = content->logged;
    content_drop_log(content, content->log.count);
    content_rebase(content);
    content_notify(content, CONTENT_LOST);
}

void content_lose(struct content *content, int error)
{
    content->failures++;
    content->failure = error;
    if (content->published < content->unwatched && content_dirty(content))
        content_report_loss(content, error);
    content->lock_lost = content->as_record = false;
    if (content_nameless(content)) /* the view is kept */
        content_drop_log(content, 0);
    else
        content_drop_all(content);
}

int content_lose_failed(struct content *content)
{
    int failed = content->publication || content_keeps(content) ? 0 : content->outbox->failed;
    if (failed != 0)
        content_lose(content, failed);
    return failed;
}

/* ---- its name ---- */

void content_rename(struct content *content, struct slice key)
{
    if (!slice_equal(content->key, key))
        content->base.name_op = (struct toystore_op){0}; /* a version of the old name */
    slice_replace(&content->key, key);
}

void content_set_entry_version(struct content *content, const struct toystore_op *op,
                               struct blob *extra)
{
    blob_unref(&content->base.extra);
    blob_unref(&content->base.equal);
    content->base.extra = blob_ref(extra);
    content->base.name_op = *op;
}

void content_name(struct content *content, struct slice key)
{
    content->view.attributes.ctime_ns = fs_wall_ns(content->fs);
    image_copy(&content->base.image, &content->view);
    content_rename(content, key);
    content->logged++;
}

void content_name_record(struct content *content, struct slice key)
{
    assert(content->key.size == 0 && !content->base.born);
    content->base.born = content->base.reference = true;
    content_rename(content, key);
}

void content_unname(struct content *content)
{
    changes_drop(&content->log, content->log.count);
    content->published = content->logged;
    content_rename(content, slice_of(NULL, 0));
}

void content_name_event(struct content *content, enum name_event event)
{
    bool was_unlinked = content_is_unlinked(content);
    content->removed = content->removed || event == NAME_ON_REMOVED;
    content->name = name_state_after(content->name, event, content->removed);
    if (event == NAME_ON_LAST_REMOVED || event == NAME_ON_ADDED)
        content->doomed_ns = event == NAME_ON_ADDED ? 0 : fs_now_ns(content->fs);
    if (!was_unlinked && content_is_unlinked(content) && !content->publication && content->loaded) {
        content_drop_log(content, content->log.count);
        content->published = content->logged;
    }
    if (content->publication && content->name != NAME_DELETE_PENDING)
        publish_resume(content->publication);
    content_check(content);
}

void content_note_promotion(struct content *content, int error)
{
    if (error < 0)
        content->as_record = false;
    if (content_is_unlinked(content))
        content_name_event(content, NAME_ON_UNTRACEABLE);
    else
        content_name_event(content, error < 0 ? NAME_ON_SHARED : NAME_ON_PROMOTED);
}

bool content_shows(struct fs *fs, const struct toystore_op *file, uint64_t before_ns)
{
    LIST_ITEMS (const struct content, content, &fs->contents->all, link)
        if (op_equal(&content->file, file) && content->base.at_ns < before_ns)
            return true;
    return false;
}
