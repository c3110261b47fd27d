/* load_file_version: loads a version of a file, which replaces the content's base.
 *
 * Replies from the store arrive in any order. A read that started before the current version was
 * known may return an older one, which must not replace it. */
#include "fs/core/chunks/firm.h"
#include "fs/core/chunks/record_load.h"
#include "fs/core/content/publish_file_changes.h"
#include "fs/core/entries/dentry_read.h"
#include "fs/core/store/xattr_list.h"

#include "base/hash.h"
#include "rules/torn_files.h"

#include <stdlib.h>

/* The load of one version. */
struct loading {
    struct content *content; /* reference to the open file that is being loaded */
    struct toystore_op file;
    uint64_t key; /* hash of the directory entry's key; 0: unknown */
    struct published next;
    struct file_record record;
    /* pins the extent pages needed to compare the new version with the current one */
    struct page_hold pages;
    bool append_only; /* use the version only if it appends to the current one */
    unsigned fetches; /* chunk fetches so far to compare the new version with the current one */
};

/* An append moves the patches of a file record into at most two chunks. */
enum { COMPARED_CHUNKS_MAX = 8 };

/* Returns true if the base already contains the frozen changes. A record that was made from the
 * same version as the one we have put is built on ours. */
static bool includes_frozen(const struct publication *publication)
{
    const struct published *base = &publication->content->base;
    return !op_none(&publication->put_record) && base->reference &&
           op_equal(&base->made_from, &publication->put_record_from);
}

static void install_version(struct loading *loading)
{
    struct content *content = loading->content;
    /* The local changes now follow that version. A publication restamps its own. */
    if (!content->publication &&
        content->base.image.attributes.mtime_ns != loading->next.image.attributes.mtime_ns)
        changes_restamp(&content->log, content->log.count, fs_wall_ns(content->fs));
    /* No fsync of the torn version may succeed in the empty one (protocol/losses.md#torn-files). */
    if (torn_is_emptied(&content->base.image.attributes, &loading->next.image.attributes)) {
        content->failures++;
        content->failure = -EIO;
    }
    published_free(&content->base);
    content->base = loading->next;
    if (loading->key != hash64(content->key)) /* the version was read under another name */
        content->base.name_op = (struct toystore_op){0};
    loading->next = (struct published){0};
    content->known_ns = max_u64(content->known_ns, content->base.at_ns);
    content->file = loading->file;
    content->loaded = true;
    content->origin = ORIGIN_STORED;
    if (content->publication)
        content->publication->included = includes_frozen(content->publication);
    content_rebase(content);
    content_announce(content);
    content_notify(content, CONTENT_LOADED);
}

static void load_end(void *arg, int error);

/* A current version that has lost a page cannot be kept. */
static void load_on_compared_pages(void *arg, int error)
{
    struct loading *loading = arg;
    loading->append_only = error != -ESTALE;
    load_end(loading, error == -ESTALE ? 0 : error);
}

/* A chunk that cannot be read proves no append. */
static void load_on_compared_chunk(void *arg, int error)
{
    struct loading *loading = arg;
    loading->fetches = error < 0 ? COMPARED_CHUNKS_MAX : loading->fetches + 1;
    load_end(loading, 0);
}

static bool only_appends(struct loading *loading, struct segment **ret_missing)
{
    const struct image *current = &loading->content->base.image, *next = &loading->next.image;
    return next->attributes.size >= current->attributes.size &&
           extent_map_extends(&next->extents, &current->extents, current->attributes.size,
                              &loading->pages, ret_missing);
}

static void load_end(void *arg, int error)
{
    struct loading *loading = arg;
    struct content *content = loading->content;
    struct segment *missing = NULL;
    bool keep_current = content->loaded && error == 0 &&
                        (content_nameless(content) || /* the view is the only copy */
                         (loading->append_only && !only_appends(loading, &missing)));
    if (page_hold_lacks(&loading->pages)) {
        page_hold_fetch(&loading->pages, load_on_compared_pages, loading);
        return;
    }
    if (missing != NULL && loading->fetches < COMPARED_CHUNKS_MAX) {
        segment_fetch(content->fs, missing, load_on_compared_chunk, loading);
        return;
    }
    page_hold_free(&loading->pages);
    struct published *next = &loading->next;
    if (error == 0 && next->reference &&
        firm_is_whole(content->fs, &loading->file, &next->record_op))
        extent_map_synced(&next->image.extents); /* an fsync before its last close covered it */
    if (error == 0 && !keep_current)
        install_version(loading);
    published_free(&loading->next);
    file_record_free(&loading->record);
    free(loading);
    waitq_wake(&content->load_waiters, error);
    content_unref(content);
}

static void take_record(struct loading *loading)
{
    const struct file_record *record = &loading->record;
    struct published *next = &loading->next;
    next->names = base_alloc((record->name_count + 1) * sizeof(void *));
    for (size_t i = 0; i < record->name_count; i++)
        next->names[next->name_count++] = blob_copy(record->names[i]);
    next->sure_count = record->sure_count;
    next->made_from = record->made_from;
    next->image.xattrs = record->xattrs.size ? blob_copy(record->xattrs) : NULL;
}

static void take_inline(struct loading *loading, struct slice value)
{
    if (value.size == 0)
        return;
    struct segment *segment = segment_of_bytes(value);
    extent_map_write(&loading->next.image.extents, 0, (uint32_t)value.size, segment, 0);
    segment_unref(segment);
}

void content_wait_loaded(struct content *content, void (*done)(void *arg, int error), void *arg)
{
    assert(content_loading(content));
    waitq_add(&content->load_waiters, done, arg);
}

/* Starts to load the version `seen` (its inline data or its file record) as the content's base,
 * unless a load is in progress. Calls `done` when either load ends. */
static void load_begin(struct content *content, const struct seen *seen, bool append_only,
                       bool name_pending, waitq_fn *done, void *arg)
{
    bool in_progress = content_loading(content);
    waitq_add(&content->load_waiters, done, arg);
    if (in_progress)
        return;
    struct loading *loading = base_alloc(sizeof *loading);
    loading->content = content_ref(content);
    loading->file = seen->file;
    loading->append_only = append_only;
    loading->next = (struct published){.at_ns = seen->at_ns,
                                       .born = true,
                                       .reference = seen->kind == TOYSTORE_REFERENCE,
                                       .name_pending = name_pending,
                                       .file = seen->file,
                                       .name_op = seen->op,
                                       .record_op = seen->record_op,
                                       .extra = blob_ref(seen->extra),
                                       .equal = blob_ref(seen->equal),
                                       .image = {.attributes = seen->attributes}};
    loading->key = seen->key;
    if (!loading->next.reference) {
        struct slice xattrs = xattr_of_extra(blob_slice(seen->extra)); /* of a symlink */
        loading->next.image.xattrs = xattrs.size ? blob_copy(xattrs) : NULL;
        take_inline(loading, blob_slice(seen->value));
        load_end(loading, 0);
    } else if (file_record_decode(blob_slice(seen->value), &seen->file, &loading->record) < 0) {
        fs_log(content->fs, 0,
               "%.*s: cannot open the file: its record is corrupt or has a newer format; upgrade "
               "this mount, or restore the file",
               (int)content->key.size, (const char *)content->key.data);
        load_end(loading, -EIO);
    } else {
        take_record(loading);
        record_load(content->fs, &loading->file, &loading->record, &content->base.image.extents,
                    &loading->next.image.extents, load_end, loading);
    }
}

void content_load(struct content *content, const struct seen *seen,
                  void (*done)(void *arg, int error), void *arg)
{
    load_begin(content, seen, false, false, done, arg);
}

void content_load_record(struct content *content, const struct toystore_version *version,
                         void (*done)(void *arg, int error), void *arg)
{
    struct seen seen = {.at_ns = fs_now_ns(content->fs),
                        .kind = TOYSTORE_REFERENCE,
                        .key = hash64(content->key),
                        .op = content->base.name_op,
                        .file = content->file,
                        .extra = blob_ref(content->base.extra),
                        .equal = blob_ref(content->base.equal)};
    seen.attributes.mode = content->base.image.attributes.mode;
    seen_take_record(&seen, version);
    load_begin(content, &seen, false, content->base.name_pending, done, arg);
    seen_free(&seen);
}

/* ---- revalidation: making the base at least as new as a version that was read ---- */

struct revalidation {
    struct content *content; /* reference to the open file that is being revalidated */
    struct seen seen;
    bool append_only;
    void (*done)(void *arg, int error);
    void *arg;
};

static void revalidate_step(struct revalidation *revalidation);

static void revalidate_end(void *arg, int error)
{
    struct revalidation *revalidation = arg;
    revalidation->done(revalidation->arg, error);
    seen_free(&revalidation->seen);
    content_unref(revalidation->content);
    free(revalidation);
}

/* Repeats the comparison of the base with the version that was read, after another version was
 * loaded or a local one was published. */
static void revalidate_on_base_changed(void *arg, int error)
{
    (void)error; /* reported to the callers of that operation */
    revalidate_step(arg);
}

static void revalidate_on_entry_read(void *arg, int error, const struct seen *seen)
{
    struct revalidation *revalidation = arg;
    const struct published *base = &revalidation->content->base;
    bool other_file = error == 0 && (!kind_is_file(seen->kind) ||
                                     (base->born && !op_equal(&seen->file, &base->file)));
    if (error == -ENOENT || other_file)
        error = -ESTALE;
    if (error < 0) {
        revalidate_end(revalidation, error);
        return;
    }
    seen_take(&revalidation->seen, seen);
    revalidate_step(revalidation);
}

static void revalidate_step(struct revalidation *revalidation)
{
    struct content *content = revalidation->content;
    const struct seen *seen = &revalidation->seen;
    bool older = seen->at_ns < content->known_ns;
    if (content_loading(content))
        content_wait_loaded(content, revalidate_on_base_changed, revalidation);
    else if (content->loaded &&
             (content_nameless(content) || older || content_matches(content, seen)))
        revalidate_end(revalidation, 0);
    else if (content->publication)
        content_wait_published(content, revalidate_on_base_changed, revalidation);
    else if (seen->at_ns < content->put_ns) /* the read may predate our put */
        dentry_read(content->fs, content->key, revalidate_on_entry_read, revalidation);
    else
        load_begin(content, seen, revalidation->append_only, false, revalidate_end, revalidation);
}

void content_revalidate(struct content *content, const struct seen *seen, bool append_only,
                        void (*done)(void *arg, int error), void *arg)
{
    struct revalidation *revalidation = base_alloc(sizeof *revalidation);
    *revalidation = (struct revalidation){.append_only = append_only, .done = done, .arg = arg};
    revalidation->content = content_ref(content);
    seen_take(&revalidation->seen, seen);
    revalidate_step(revalidation);
}
