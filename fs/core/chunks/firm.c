/* firm: names, file records, pages and chunks become durable at their owners, some thousand with
 * each request: all keys of a large file would outgrow a frame.
 *
 * A chunk is marked, and the version of a name or record noted, once a SYNC that named it was
 * answered, so that what is stored meanwhile is not taken for covered. Of a record it is noted,
 * too, that all it names is durable: a file that was opened again is synced like one that was never
 * closed, however large it is.
 *
 * Enters from requests/fsync.c, content/publish_file_record.c, rename/file.c; leaves to
 * store/submit.c. */
#include "fs/core/chunks/firm.h"
#include "fs/core/chunks/extent_page_walk.h"
#include "fs/core/chunks/record_load.h"
#include "fs/core/chunks/segments.h"

#include <stdlib.h>

enum { FIRM_KEYS_MAX = 4096, FIRM_PAUSE_MS = 10000, FIRM_KNOWN_MAX = 4096 };

/* What fs->chunks->durable knows of a key. */
struct durable {
    struct toystore_op version;
    bool whole; /* and all that it names */
};

struct firm_key {
    struct slice text;       /* owned */
    struct durable becomes;  /* no version: there is one only, or what a quorum shows */
    struct segment *segment; /* a reference; NULL: a name or a record */
};

struct firm {
    struct fs *fs;
    struct firm_key *keys;
    size_t count, capacity;
    size_t synced, asked;
    bool pauses;             /* all that try, when this one fails */
    bool is_quiet;           /* see firm_attempt() */
    struct page_walk *walk;  /* of pages whose batches are synced before `keys`; or NULL */
    struct toystore_op file; /* of the segments */
    struct piece_list batch;
    bool has_skipped; /* the walk has met a deleted page */
    int failure;      /* of the sync, while the remaining keys are being read */
    void (*done)(void *arg, int error);
    void *arg;
};

struct firm *firm_new(struct fs *fs)
{
    struct firm *firm = base_alloc(sizeof *firm);
    firm->fs = fs;
    return firm;
}

static struct firm_key *firm_add(struct firm *firm, struct slice text)
{
    ARRAY_RESERVE(firm->keys, firm->count, firm->capacity, 16);
    struct firm_key *key = &firm->keys[firm->count++];
    *key = (struct firm_key){.text = slice_of(base_string(text), text.size)};
    return key;
}

static const struct durable *known(const struct fs *fs, struct slice key,
                                   const struct toystore_op *version)
{
    const struct durable *durable = map_get(&fs->chunks->durable, key);
    return durable && !op_none(version) && op_equal(&durable->version, version) ? durable : NULL;
}

static void note_durable(struct fs *fs, struct slice key, const struct durable *becomes)
{
    struct durable *durable = map_get(&fs->chunks->durable, key);
    if (op_none(&becomes->version))
        return;
    if (durable == NULL) {
        if (fs->chunks->durable.count >= FIRM_KNOWN_MAX)
            firm_forget(fs);
        durable = base_alloc(sizeof *durable);
        map_put(&fs->chunks->durable, key, durable);
    }
    *durable = *becomes;
}

void firm_forget(struct fs *fs)
{
    map_free_with_values(&fs->chunks->durable);
    fs->chunks->durable = (struct map){0};
}

void firm_stands(struct fs *fs, struct slice key, struct toystore_op version)
{
    note_durable(fs, key, &(struct durable){.version = version});
}

void firm_name(struct firm *firm, struct slice key, struct toystore_op version)
{
    if (!known(firm->fs, key, &version))
        firm_add(firm, key)->becomes.version = version;
}

void firm_record(struct firm *firm, const struct toystore_op *file, struct toystore_op version)
{
    struct file_key key;
    file_record_key(&key, file);
    firm_name(firm, file_key_slice(&key), version);
}

void firm_segment(struct firm *firm, struct segment *segment)
{
    struct file_key key;
    segment_key(segment, &key);
    firm->file = segment->file;
    firm_add(firm, file_key_slice(&key))->segment = segment_ref(segment);
}

bool firm_is_whole(const struct fs *fs, const struct toystore_op *file,
                   const struct toystore_op *version)
{
    struct file_key key;
    file_record_key(&key, file);
    const struct durable *durable = known(fs, file_key_slice(&key), version);
    return durable && durable->whole;
}

void firm_map(struct firm *firm, const struct extent_map *map)
{
    struct segments segments = {0};
    extent_map_unsynced(map, SIZE_MAX, &segments);
    for (size_t i = 0; i < segments.count; i++)
        firm_segment(firm, segments.items[i]);
    segments_free(&segments);
    if (extent_map_pages_are_durable(map))
        return;
    assert(firm->walk == NULL);
    firm->walk = page_walk_new(firm->fs, map, WALK_UNSYNCED);
    firm->file = *page_cache_file(map->cache);
}

/* The record comes last: when that is durable, all the others are. */
void firm_whole(struct firm *firm, const struct toystore_op *file, struct toystore_op version,
                const struct extent_map *map)
{
    if (firm_is_whole(firm->fs, file, &version))
        return;
    struct file_key key;
    file_record_key(&key, file);
    firm_map(firm, map);
    if (extent_map_is_durable(map) && known(firm->fs, file_key_slice(&key), &version))
        note_durable(firm->fs, file_key_slice(&key), &(struct durable){version, true});
    else
        firm_add(firm, file_key_slice(&key))->becomes = (struct durable){version, true};
}

bool firm_pauses(const struct fs *fs)
{
    return fs_clock_ns(fs) < fs->chunks->sync_again_ns;
}

void firm_pause(struct fs *fs)
{
    fs->chunks->sync_again_ns = fs_clock_ns(fs) + FIRM_PAUSE_MS * 1000000ull;
}

static void firm_end(struct firm *firm, int error)
{
    if (error < 0 && !firm_found_no_data(error) && firm->pauses)
        firm_pause(firm->fs);
    for (size_t i = 0; i < firm->count; i++) {
        slice_free(firm->keys[i].text);
        if (firm->keys[i].segment)
            segment_unref(firm->keys[i].segment);
    }
    free(firm->keys);
    page_walk_free(firm->walk);
    piece_list_free(&firm->batch);
    firm->done(firm->arg, error);
    free(firm);
}

static void firm_next(struct firm *firm);

static void firm_probe_next(struct firm *firm);

static void firm_on_probe(void *arg, const struct toystore_result *result)
{
    struct firm *firm = arg;
    bool is_absent = result->status == TOYSTORE_NOT_FOUND;
    bool is_deleted = is_absent && !firm->keys[firm->synced].segment && !op_none(&result->op);
    firm->synced++;
    if (result->status == TOYSTORE_OK || is_deleted)
        firm_probe_next(firm);
    else
        firm_end(firm, is_absent ? FIRM_VANISHED : FIRM_UNREADABLE);
}

/* The caller of firm_try() goes on after a failed sync, whose cause may have been a power cut. So
 * this reads the file records, and the chunks of this session, to see that they still exist. */
static void firm_probe_next(struct firm *firm)
{
    struct toystore_op session = fs_session(firm->fs);
    for (; firm->synced < firm->count; firm->synced++) {
        const struct firm_key *key = &firm->keys[firm->synced];
        if (key->segment ? !session_equal(&key->segment->chunk, &session) : !key->becomes.whole)
            continue;
        struct toystore_request request = {.type = key->segment ? TOYSTORE_PART : TOYSTORE_GET,
                                           .key = bytes_of(key->text),
                                           .limit = key->segment ? 1 : 0};
        fs_submit(firm->fs, &request, firm_on_probe, firm);
        return;
    }
    firm_end(firm, firm->failure);
}

static void firm_fail(struct firm *firm, int error)
{
    firm->failure = error;
    if (firm->pauses)
        firm_probe_next(firm);
    else
        firm_end(firm, error);
}

/* Ends the operation, and returns true, if a SYNC has failed. */
static bool firm_ends_with(struct firm *firm, const struct toystore_result *result)
{
    if (result->status == TOYSTORE_INDETERMINATE && firm->is_quiet) {
        firm_end(firm, FIRM_VANISHED);
    } else if (result->status == TOYSTORE_INDETERMINATE) {
        struct slice first = result->entry_count > 0      ? slice_from(result->entries[0].name)
                             : firm->synced < firm->count ? firm->keys[firm->synced].text
                                                          : slice_str("a large file");
        fs_log(firm->fs, 1, "%.*s: %s", (int)first.size, (const char *)first.data, result->message);
        for (size_t i = 0; i < result->entry_count; i++)
            firm->fs->lost(firm->fs, LOSS_VANISHED, slice_from(result->entries[i].name),
                           "a quorum of its replicas lacks its last version; they probably lost "
                           "power before it was synced");
        firm_end(firm, firm->pauses && result->entry_count > 0 ? FIRM_VANISHED : -EIO);
    } else if (result->status != TOYSTORE_OK) {
        firm_fail(firm, error_of(result));
    }
    return result->status != TOYSTORE_OK;
}

static void firm_synced(void *arg, const struct toystore_result *result)
{
    struct firm *firm = arg;
    if (firm_ends_with(firm, result))
        return;
    if (!op_none(&firm->file))
        chunks_note_progress(firm->fs, &firm->file);
    for (; firm->asked > 0; firm->asked--) {
        struct firm_key *key = &firm->keys[firm->synced++];
        if (key->segment)
            key->segment->synced = true;
        else
            note_durable(firm->fs, key->text, &key->becomes);
    }
    firm_next(firm);
}

static bool is_at_or_below(struct slice key, struct slice name)
{
    return key.size >= name.size && memcmp(key.data, name.data, name.size) == 0 &&
           (key.size == name.size || key.data[name.size] == '/');
}

static bool is_held(const struct firm *firm)
{
    LIST_EACH(link, &firm->fs->chunks->sync_holds)
    {
        const struct firm_hold *hold = container_of(link, struct firm_hold, link);
        for (size_t i = firm->synced; i < firm->count; i++)
            if (is_at_or_below(firm->keys[i].text, hold->names[0]) ||
                is_at_or_below(firm->keys[i].text, hold->names[1]))
                return true;
    }
    return false;
}

static void firm_on_released(void *arg, int error)
{
    (void)error;
    firm_next(arg);
}

/* ---- the pages of a file, and their chunks ---- */

static void batch_on_synced(void *arg, const struct toystore_result *result)
{
    struct firm *firm = arg;
    if (firm_ends_with(firm, result))
        return;
    chunks_note_progress(firm->fs, &firm->file);
    firm_next(firm);
}

static void sync_batch(struct firm *firm)
{
    size_t count = min_size(firm->batch.count, FIRM_KEYS_MAX);
    struct file_key *texts = base_alloc(count * sizeof *texts);
    struct toystore_bytes *keys = base_alloc(count * sizeof *keys);
    struct toystore_op *ops = base_alloc(count * sizeof *ops);
    for (size_t i = 0; i < count; i++) {
        const struct leftover_piece *piece = &firm->batch.items[--firm->batch.count];
        (piece->is_page ? page_key : chunk_key)(&texts[i], &firm->file, &piece->op);
        keys[i] = bytes_of(file_key_slice(&texts[i]));
    }
    struct toystore_request request = {
        .type = TOYSTORE_SYNC, .key = keys[0], .keys = keys, .key_count = count, .key_ops = ops};
    fs_submit(firm->fs, &request, batch_on_synced, firm);
    free(texts);
    free(keys);
    free(ops);
}

/* A page is synced before it is read. If it is gone then, it was deleted and not lost: a later
 * version, which is durable, has replaced it. The pages that were not read prove nothing. */
static void walk_on_batch(void *arg, int error)
{
    struct firm *firm = arg;
    firm->has_skipped = firm->has_skipped || error < 0;
    if (error < 0 && error != -ESTALE)
        firm_fail(firm, error);
    else
        firm_next(firm);
}

/* Returns false once the walk is over. */
static bool walk_continue(struct firm *firm)
{
    while (firm->batch.count == 0 && !page_walk_is_over(firm->walk))
        if (!page_walk_next(firm->walk, &firm->batch, walk_on_batch, firm))
            return true;
    if (firm->batch.count > 0) {
        sync_batch(firm);
        return true;
    }
    if (!firm->has_skipped)
        page_walk_note_durable(firm->walk);
    page_walk_free(firm->walk);
    firm->walk = NULL;
    return false;
}

/* ---- all keys ---- */

static void firm_next(struct firm *firm)
{
    if (firm->walk != NULL && walk_continue(firm))
        return;
    size_t count = min_size(firm->count - firm->synced, FIRM_KEYS_MAX);
    if (count == 0) {
        firm_end(firm, 0);
        return;
    }
    if (is_held(firm)) {
        waitq_add(&firm->fs->chunks->sync_waiters, firm_on_released, firm);
        return;
    }
    struct toystore_bytes *keys = base_alloc(count * sizeof *keys);
    struct toystore_op *ops = base_alloc(count * sizeof *ops);
    for (size_t i = 0; i < count; i++) {
        const struct firm_key *key = &firm->keys[firm->synced + i];
        keys[i] = bytes_of(key->text);
        ops[i] = key->becomes.version;
    }
    firm->asked = count;
    struct toystore_request request = {
        .type = TOYSTORE_SYNC, .key = keys[0], .keys = keys, .key_count = count, .key_ops = ops};
    fs_submit(firm->fs, &request, firm_synced, firm);
    free(keys);
    free(ops);
}

void firm_hold(struct fs *fs, struct firm_hold *hold)
{
    list_push_back(&fs->chunks->sync_holds, &hold->link);
}

bool firm_wait(struct fs *fs, struct slice key, void (*done)(void *arg, int error), void *arg)
{
    LIST_EACH(link, &fs->chunks->sync_holds)
    {
        struct firm_hold *hold = container_of(link, struct firm_hold, link);
        if (!slice_equal(key, hold->names[0]) && !slice_equal(key, hold->names[1]))
            continue;
        waitq_add(&hold->waiters, done, arg);
        return true;
    }
    return false;
}

/* Those that wait for another rename, too, take their places again. */
void firm_let(struct fs *fs, struct firm_hold *hold)
{
    list_remove(&hold->link);
    waitq_wake(&fs->chunks->sync_waiters, 0);
    waitq_wake(&hold->waiters, 0);
}

void firm_sync(struct firm *firm, void (*done)(void *arg, int error), void *arg)
{
    firm->done = done;
    firm->arg = arg;
    firm_next(firm);
}

void firm_attempt(struct firm *firm, void (*done)(void *arg, int error), void *arg)
{
    firm->is_quiet = true;
    firm_sync(firm, done, arg);
}

void firm_try(struct firm *firm, void (*done)(void *arg, int error), void *arg)
{
    if (firm_pauses(firm->fs)) {
        firm->done = done;
        firm->arg = arg;
        firm_end(firm, FIRM_SKIPPED);
        return;
    }
    firm->pauses = true;
    firm_sync(firm, done, arg);
}

/* ---- a whole file, from its record ---- */

void firm_file(struct fs *fs, const struct seen *seen, void (*done)(void *arg, int error),
               void *arg)
{
    struct file_record record;
    struct extent_map map = {0};
    if (file_record_decode(blob_slice(seen->value), &seen->file, &record) < 0) {
        done(arg, -EIO);
        return;
    }
    struct firm *firm = firm_new(fs);
    record_outline(fs, &seen->file, &record, &map);
    firm_whole(firm, &seen->file, seen->record_op, &map);
    extent_map_free(&map);
    file_record_free(&record);
    firm_try(firm, done, arg);
}
