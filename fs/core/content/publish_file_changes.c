/* publish_file_changes: turns a file's log of changes into its next version, which other mounts can
 * read.
 *
 * The put is conditional on the version to which the log applies. After a conflict, the newest
 * version is loaded and the log is replayed on it, so that no append is lost.
 * content/publish_file_changes.h lists the steps. */
#include "fs/core/content/publish_file_changes.h"
#include "fs/core/chunks/reclaim.h"
#include "fs/core/content/pack_small_writes.h"

#include <stdlib.h>

/* Merging more changes at once rewrites each page less often, but a change takes 250 bytes. */
enum { LOGGED_CHANGES_MAX = 128 << 10, LOG_CHECK_FRACTION = 128 };

static void publication_begin(struct content *content, enum publish_scope scope);

void content_publish(struct content *content, void (*done)(void *arg, int error), void *arg)
{
    bool settled = content->published >= content->logged || !content_dirty(content);
    if (settled && !content->publication) {
        if (done)
            done(arg, 0);
        return;
    }
    waitq_add_upto(&content->waiters, content->logged, done, arg);
    if (!content->publication)
        publication_begin(content, PUBLISH_ALL);
}

void content_wait_published(struct content *content, waitq_fn *done, void *arg)
{
    assert(content->publication);
    waitq_add(&content->waiters, done, arg);
}

bool content_limit_log(struct content *content, waitq_fn *go, void *arg)
{
    size_t max = fs_threshold(content->fs->config.thresholds.logged_changes, LOGGED_CHANGES_MAX);
    size_t own = content->log.count - content->frozen, all = 0;
    if (own == 0 || own % (max / LOG_CHECK_FRACTION + 1) != 0 || content->held)
        return false;
    LIST_ITEMS (const struct content, other, &content->fs->contents->all, link)
        all += other->log.count - other->frozen;
    bool waits = all >= max && content->publication != NULL;
    if (waits)
        content_wait_published(content, go, arg);
    else if (all >= max)
        content_publish_later(content, 0);
    return waits;
}

/* A call of content_publish_with() that has not ended. */
struct publish_request {
    struct list link; /* in content->requests */
    struct publish_options options;
    waitq_fn *done;
    void *arg;
};

static void request_on_published(void *arg, int error)
{
    struct publish_request *request = arg;
    list_remove(&request->link);
    request->done(request->arg, error);
    free(request);
}

void content_publish_with(struct content *content, struct publish_options options, waitq_fn *done,
                          void *arg)
{
    struct publish_request *request = base_alloc(sizeof *request);
    *request = (struct publish_request){.options = options, .done = done, .arg = arg};
    list_push_back(&content->requests, &request->link);
    if (options.as_record && !content->base.reference && !content->as_record) {
        content->as_record = true;
        content->logged++;
    }
    content_publish(content, request_on_published, request);
}

struct publish_options publish_options_of(const struct content *content)
{
    struct publish_options all = {0};
    LIST_ITEMS (const struct publish_request, request, &content->requests, link) {
        all.exclusive = all.exclusive || request->options.exclusive;
        all.majority = all.majority || request->options.majority;
        all.durable = all.durable || request->options.durable;
        if (all.further_name.size == 0)
            all.further_name = request->options.further_name;
        if (all.twin == NULL)
            all.twin = request->options.twin;
    }
    return all;
}

static void publish_due(void *arg)
{
    struct content *content = arg;
    content->timer = 0;
    content_ref(content);
    content_publish(content, NULL, NULL);
    content_unref(content);
}

void content_hold(struct content *content, struct toystore_op only_over)
{
    content->held = true;
    content->only_over = only_over;
    fs_cancel_timer(content->fs, &content->timer);
    fs_cancel_timer(content->fs, &content->attributes_timer);
}

void content_require_xattr(struct content *content, const char *name)
{
    content->only_marked = name;
}

void content_publish_later(struct content *content, unsigned ms)
{
    struct store_face *face = &content->fs->face;
    uint64_t due_ns = fs_now_ns(content->fs) + (uint64_t)ms * 1000000;
    if (content->held || (content->timer && content->timer_ns <= due_ns))
        return;
    fs_cancel_timer(content->fs, &content->timer);
    content->timer_ns = due_ns;
    content->timer = face->after(face->arg, ms, publish_due, content);
}

void content_defer_close(struct content *content)
{
    content->closed = content->logged;
    content_publish_later(content, EMPTY_DELAY_MS);
}

void content_defer_initial_attributes(struct content *content)
{
    content->initial = content->logged;
    content_publish_attributes_later(content);
}

struct close_wait {
    struct content *content;
    uint64_t closed;
    waitq_fn *done;
    void *arg;
};

static void close_wait_on_due(void *arg)
{
    struct close_wait wait = *(struct close_wait *)arg;
    free(arg);
    if (wait.content->published < wait.closed)
        content_publish(wait.content, wait.done, wait.arg);
    else
        wait.done(wait.arg, 0);
    content_unref(wait.content);
}

/* An earlier publication would show an empty file where a program is about to write its output. */
bool content_wait_deferred_close(struct content *content, waitq_fn *done, void *arg)
{
    uint64_t deferred = max_u64(content->closed, content->initial);
    if (content->published >= deferred || content->held)
        return false;
    uint64_t now_ns = fs_now_ns(content->fs);
    uint64_t left_ns = content->timer ? content->timer_ns - min_u64(content->timer_ns, now_ns) : 0;
    unsigned delay_ms = content->published < content->closed ? EMPTY_DELAY_MS : ATTRIBUTES_DELAY_MS;
    struct close_wait wait = {content_ref(content), deferred, done, arg};
    fs_pause(content->fs, (unsigned)min_u64(left_ns / 1000000, delay_ms), close_wait_on_due,
             base_copy(&wait, sizeof wait));
    return true;
}

/* Returns true if the log has the initial attributes, and then only changes of other kinds. */
static bool has_data_after_initial(const struct content *content)
{
    size_t leading = changes_leading_sets(&content->log);
    for (size_t i = leading; i < content->log.count; i++)
        if (change_is_of_attributes(&content->log.items[i]))
            return false;
    return content->published < content->initial && leading < content->log.count;
}

/* Returns the least that must be published so that other mounts see the logged attributes. */
static enum publish_scope attributes_scope(const struct content *content)
{
    if (!content_dirty(content))
        return PUBLISH_ALL;
    if (content->replacing)
        return PUBLISH_ATTRIBUTES;
    return has_data_after_initial(content) ? PUBLISH_INITIAL : PUBLISH_ALL;
}

void content_publish_attributes(struct content *content, waitq_fn *done, void *arg)
{
    enum publish_scope scope = attributes_scope(content);
    if (scope == PUBLISH_ALL) {
        content_publish(content, done, arg);
        return;
    }
    assert(content->publication == NULL);
    waitq_add(&content->waiters, done, arg);
    publication_begin(content, scope);
}

static void attributes_on_turn(void *arg, int error)
{
    struct content *content = arg;
    (void)error; /* reported to the writers */
    if (content->publication) {
        content_wait_published(content, attributes_on_turn, content);
        return;
    }
    content_publish_attributes(content, NULL, NULL);
    content_unref(content);
}

static void attributes_on_timer(void *arg)
{
    struct content *content = arg;
    content->attributes_timer = 0;
    attributes_on_turn(content_ref(content), 0);
}

void content_publish_attributes_later(struct content *content)
{
    struct store_face *face = &content->fs->face;
    if (!content->held && content->attributes_timer == 0)
        content->attributes_timer =
            face->after(face->arg, ATTRIBUTES_DELAY_MS, attributes_on_timer, content);
}

/* ---- the first step and the last ---- */

/* Returns true if another mount may have built the base on the record of a failed publication, and
 * that record had an append. Other changes can be replayed twice. */
static bool may_append_twice(const struct publication *publication)
{
    const struct content *content = publication->content;
    if (publication->included || !content->base.reference || op_none(&content->base.made_from))
        return false;
    for (size_t i = 0; i < content->frozen; i++)
        if (content->log.items[i].type == CHANGE_APPEND &&
            op_equal(&content->log.items[i].recorded_from, &content->base.made_from))
            return true;
    return false;
}

static void refuse_replay(struct publication *publication)
{
    publication->why = "another mount may have published some of them after an earlier failure";
    publication->last_try = true;
    publish_end(publication, -EIO);
}

static void prepare(struct publication *publication)
{
    struct content *content = publication->content;
    const struct image *target = &publication->target;
    bool small = !content->base.reference && !content->as_record &&
                 blob_slice(target->xattrs).size == 0 && target->attributes.size <= INLINE_SIZE_MAX;
    publish_undo_pages(publication);
    extent_map_gather_top(&publication->target.extents);
    if (content_is_unlinked(content))
        publish_end(publication, 0);
    else if (content->lock_lost)
        publish_end(publication, -EIO);
    else if (may_append_twice(publication))
        refuse_replay(publication);
    else
        publish_next(publication, small && extent_map_in_memory(&target->extents) ? PUBLISH_NAME
                                                                                  : PUBLISH_CHUNKS);
}

static void take_over(struct publication *publication)
{
    struct content *content = publication->content;
    image_free(&content->base.image);
    content->base.image = publication->target;
    publication->target = (struct image){0};
    content_drop_log(content, content->frozen);
    content->frozen = 0;
    if (publication->withheld != 0)
        changes_prepend(&content->log,
                        (struct change){.type = CHANGE_SET,
                                        .set = ADD_MODE,
                                        .attributes.mode = publication->withheld,
                                        .time_ns = content->base.image.attributes.ctime_ns});
    /* Only now does the view stop using the replaced version (chunks/reclaim.c). */
    content->base.at_ns = max_u64(content->base.at_ns, publication->replaced_ns);
    content_rebase(content);
    content_announce(content);
    content->known_ns = max_u64(content->known_ns, publication->from_ns);
    content->put_ns = fs_now_ns(content->fs);
}

/* Drops the log of a file that has lost its last name. Its open handles keep the view. */
static void keep_view(struct content *content)
{
    content_drop_log(content, content->log.count);
    content->frozen = 0;
    content->published = content->logged;
}

static void publication_free(struct publication *publication)
{
    compaction_release(publication->compaction, publication->error);
    blob_unref(&publication->extra);
    publish_undo_pages(publication);
    segments_free(&publication->chunks);
    segments_free(&publication->base_chunks);
    image_free(&publication->target);
    free(publication);
}

static void publication_on_parent_checked(void *arg, int error)
{
    (void)error;
    publish_next(arg, PUBLISH_DONE);
}

static void publication_end(struct publication *publication)
{
    struct fs *fs = publication->fs;
    const struct content *content = publication->content;
    if (publication->error == 0 && !publication->was_born && !content_is_unlinked(content))
        fs->parent_check(fs, content->key, publication_on_parent_checked, publication);
    else
        publish_next(publication, PUBLISH_DONE);
}

static void publication_done(struct publication *publication)
{
    struct content *content = publication->content;
    struct fs *fs = content->fs;
    uint64_t upto = publication->upto;
    int error = publication->error;
    bool over = true;
    publication->others_record = publication->others_record || publication->included;
    publication->included = false;
    if (content_is_unlinked(content)) {
        keep_view(content);
        if (!op_none(&publication->put_record) && !publication->others_record &&
            !content->base.reference) /* no name will show it */
            reclaim_file(fs, &content->file);
    } else if (error < 0 && publish_options_of(content).exclusive) {
        content->frozen = 0; /* it still has no name, and nothing is lost */
    } else if (error < 0) {
        over = publish_fail(publication, error);
    } else if (content->frozen > 0 || content->published < upto) {
        take_over(publication);
    }
    content->publication = NULL; /* earlier waiters waited for the next one */
    if (error == 0 && !content_is_unlinked(content))
        content_notify(content, publication->was_born ? CONTENT_PUBLISHED : CONTENT_MADE);
    if (over)
        content->published = max_u64(content->published, upto);
    if (!op_none(&publication->abandoned))
        reclaim_file(fs, &publication->abandoned);
    publication_free(publication);
    waitq_wake_upto(&content->waiters, upto, error);
    content->unlocking = content->unlocking && !waitq_empty(&content->waiters);
    if (!content->publication && !waitq_empty(&content->waiters))
        publication_begin(content, PUBLISH_ALL);
    else if (!content->publication && content_dirty(content) && content->writers > 0)
        content_publish_later(content, content->replacing ? REPLACE_DELAY_MS : PUBLISH_DELAY_MS);
    content_unref(content);
    reclaim_unnamed(fs);
}

/* ---- beginning ---- */

static void freeze_all(struct publication *publication)
{
    struct content *content = publication->content;
    publication->upto = content->logged;
    content->frozen = content->log.count;
    pack_frozen(content);
    fs_cancel_timer(content->fs, &content->timer);
    image_copy(&publication->target, &content->view);
    content->outbox->failed = 0;
}

void publish_replay(struct publication *publication)
{
    const struct content *content = publication->content;
    image_replay(&publication->target, &content->log, 0, content->frozen);
    if (publication->scope == PUBLISH_ATTRIBUTES)
        publication->withheld = image_withhold(&publication->target, &content->base.image);
}

static void freeze_attributes(struct publication *publication)
{
    struct content *content = publication->content;
    if (publication->scope == PUBLISH_INITIAL) {
        publication->upto = max_u64(content->published, content->initial);
        content->frozen = changes_leading_sets(&content->log);
    } else {
        publication->upto = content->published;
        content->frozen = changes_hoist_attributes(&content->log);
    }
    image_copy(&publication->target, &content->base.image);
    publish_replay(publication);
}

static void freeze_log(struct publication *publication)
{
    struct fs *fs = publication->fs;
    struct content *content = publication->content;
    publication->was_born = content->base.born;
    publication->from_ns = fs_now_ns(fs);
    publication->until_ns = publication->from_ns + (uint64_t)fs->config.timeout_ms * 1000000;
    publication->mtime_ns = content->base.image.attributes.mtime_ns;
    fs_cancel_timer(fs, &content->attributes_timer);
    if (publication->scope == PUBLISH_ALL)
        freeze_all(publication);
    else
        freeze_attributes(publication);
    publish_next(publication, PUBLISH_PREPARE);
}

static void wait_on_timer(void *arg)
{
    struct publication *publication = arg;
    publication->timer = 0;
    publish_next(publication, PUBLISH_WAIT);
}

void publish_resume(struct publication *publication)
{
    struct store_face *face = &publication->fs->face;
    if (publication->timer == 0)
        return;
    face->cancel(face->arg, publication->timer);
    publication->timer = face->after(face->arg, 0, wait_on_timer, publication);
}

static void wait_on_woken(void *arg, int error)
{
    (void)error; /* after a failed load, the previous version is the base */
    publish_next(arg, PUBLISH_WAIT);
}

/* Freezes the log once no load, local rename or delete is in progress. A load would replace the
 * base unnoticed. An inline file that is being renamed has two names, and other mounts may continue
 * from the new one. A record that is put again and again could not be deleted. */
static void publication_wait(struct publication *publication)
{
    struct content *content = publication->content;
    struct store_face *face = &content->fs->face;
    unsigned doomed_ms = content_doomed_ms(content);
    if (content_loading(content))
        content_wait_loaded(content, wait_on_woken, publication);
    else if (content->pin->count > 0 && !content->base.reference)
        waitq_add(&content->pin->waiters, wait_on_woken, publication);
    else if (doomed_ms > 0)
        publication->timer = face->after(face->arg, doomed_ms, wait_on_timer, publication);
    else
        freeze_log(publication);
}

static void publication_begin(struct content *content, enum publish_scope scope)
{
    struct publication *publication = base_alloc(sizeof *publication);
    *publication =
        (struct publication){.scope = scope, .fs = content->fs, .content = content_ref(content)};
    content->publication = publication;
    publish_next(publication, PUBLISH_WAIT);
}

/* ---- the state machine ---- */

/* No upload outlives its step, only a failed publication has an error, an inline file fits in its
 * entry, and an entry refers only to a record that has been put. */
static bool publication_invariant(const struct publication *publication)
{
    const struct content *content = publication->content;
    unsigned state = publication->state;
    return content->publication == publication && publication->upto <= content->logged &&
           publication->pending == 0 && (publication->error == 0 || state >= PUBLISH_END) &&
           (state != PUBLISH_NAME || publication->target.attributes.size <= INLINE_SIZE_MAX) &&
           (state != PUBLISH_REFERENCE || !op_none(&publication->put_record));
}

FS_STATE_MACHINE(publication, PUBLISH_STATES, publication_invariant, content->key)

void publish_next(struct publication *publication, enum publish_step step)
{
    content_check(publication->content);
    publication_move(publication, step);
}
