/* Finds the buckets that have lifecycle rules, and runs the steps of each; see expiry_pass.h. */
#include "s3/lifecycle/expiry_pass.h"

#include "fs/core/store/keys.h"
#include "s3/lifecycle/lifecycle.h"
#include "s3/object/multipart_upload.h"

#include <stdio.h>
#include <stdlib.h>

static void next_bucket(struct reaper *reaper);

/* ---- helpers of the steps ---- */

void reaper_set_key(struct reaper *reaper, const char *directory, struct slice name)
{
    struct buf key = {0};
    buf_append(&key, directory, strlen(directory));
    buf_append(&key, name.data, name.size);
    free(reaper->key);
    reaper->key = base_string(buf_slice(&key));
    buf_free(&key);
}

bool reaper_is_due(const struct reaper *reaper, struct lifecycle_subject subject)
{
    if (subject.since_s >= reaper->time.latest_ns / NS_PER_SECOND)
        subject.since_s = reaper->time.latest_ns / NS_PER_SECOND;
    else
        subject.since_s =
            trusted_time_of_stamp(&reaper->time,
                                  subject.since_s > 0 ? subject.since_s * NS_PER_SECOND : 0) /
            NS_PER_SECOND;
    return lifecycle_judge(&reaper->rules, &subject, s3_lifecycle_day_s()).at_s <=
           reaper->time.earliest_ns / NS_PER_SECOND;
}

const struct slice *reaper_tags_of(const struct vfs_result *found)
{
    static const struct slice none;
    const struct slice *tags = vfs_xattr_find(found, S3_XATTR_TAGS);
    return tags ? tags : &none;
}

/* ---- the end of a bucket ---- */

static void free_bucket_memory(struct reaper *reaper)
{
    walker_free(reaper->walker);
    reaper->walker = NULL;
    version_history_free(&reaper->history);
    reaper->history = (struct version_history){0};
    reaper_batch_free(&reaper->batch);
    lifecycle_free(&reaper->rules);
    blob_unref(&reaper->document);
    free(reaper->key);
    reaper->key = NULL;
}

static void end_bucket(struct reaper *reaper)
{
    if (reaper->walker != NULL && walker_is_busy(reaper->walker)) {
        reaper->after_walker = end_bucket;
        return;
    }
    if (reaper->cursor)
        versions_cursor_free(reaper->cursor);
    reaper->cursor = NULL;
    vfs_node_unref(reaper->bucket);
    reaper->bucket = NULL;
    free_bucket_memory(reaper);
    next_bucket(reaper);
}

static void count_failure(struct reaper *reaper, const char *why)
{
    if (reaper->totals[TOTAL_FAILURES]++ == 0)
        snprintf(reaper->failure, sizeof reaper->failure, "%.30s/%.50s: %.90s", reaper->name,
                 reaper->key ? reaper->key : "", why);
}

static void fail_bucket(struct reaper *reaper, const char *why)
{
    count_failure(reaper, why);
    end_bucket(reaper);
}

void reaper_continue(struct reaper *reaper, const struct vfs_result *result, reaper_step_fn *next)
{
    int error = result->error;
    bool has_changed = error == -ENOENT || error == -ENOTDIR || error == -EISDIR ||
                       error == -ECANCELED || error == -ESRCH || error == -ENOTEMPTY ||
                       error == -ENODATA;
    bool is_outage = error == -ETIMEDOUT ||
                     (error < 0 && result->status != TOYSTORE_OK && result->status != TOYSTORE_IO &&
                      result->status != TOYSTORE_NO_SPACE);
    if (error < 0 && !has_changed)
        count_failure(reaper, result->why);
    if (is_outage)
        end_bucket(reaper);
    else
        next(reaper);
}

void reaper_next_step(struct reaper *reaper)
{
    static reaper_step_fn *const steps[] = {reaper_objects, reaper_versions, reaper_uploads,
                                            end_bucket};
    steps[reaper->step++](reaper);
}

/* ---- reading the bucket ---- */

static void confirm_on_clock(void *arg, int error, const char *why, const struct trusted_time *time)
{
    struct reaper *reaper = arg;
    if (error < 0) {
        fail_bucket(reaper, why);
        return;
    }
    reaper->time = *time;
    reaper->confirmed(reaper);
}

static void confirm_on_settings(void *arg, int error, const char *why,
                                const struct bucket_settings *settings)
{
    struct reaper *reaper = arg;
    if (error < 0) {
        fail_bucket(reaper, why);
        return;
    }
    if (settings->lifecycle.size == 0 || settings->lifecycle_paused ||
        (reaper->document && !slice_equal(blob_slice(reaper->document), settings->lifecycle))) {
        end_bucket(reaper); /* new rules wait for the next day, as they always do */
        return;
    }
    if (reaper->document == NULL) {
        reaper->document = blob_copy(settings->lifecycle);
        reaper->totals[TOTAL_BUCKETS]++;
        if (lifecycle_parse(settings->lifecycle, &reaper->rules, &why) != S3_OK) {
            fail_bucket(reaper, why);
            return;
        }
    }
    reaper->versioning = settings->versioning;
    trusted_clock_read(reaper->face, confirm_on_clock, reaper);
}

static void confirm_on_bucket(void *arg, const struct vfs_result *found)
{
    struct reaper *reaper = arg;
    if (found->error < 0) {
        reaper_continue(reaper, found, end_bucket);
        return;
    }
    if (reaper->bucket == NULL)
        reaper->bucket = vfs_node_ref(found->node);
    reaper->inode_number = (uint64_t)found->attr.st_ino;
    struct toystore_op id = bucket_id(found->node), first_id = bucket_id(reaper->bucket);
    if (bucket_is_marked(found->node) && op_equal(&id, &first_id))
        bucket_settings_read(found->node, confirm_on_settings, reaper);
    else
        end_bucket(reaper);
}

void reaper_confirm(struct reaper *reaper, reaper_step_fn *next)
{
    reaper->confirmed = next;
    if (reaper->pause == REAPER_RUNS)
        vfs_stat(reaper->vfs, (struct vfs_path){.text = reaper->name}, confirm_on_bucket, reaper);
    else
        reaper->pause = REAPER_IS_PAUSED;
}

void reaper_pause(struct reaper *reaper, bool is_paused)
{
    bool waits = reaper->pause == REAPER_IS_PAUSED;
    if (is_paused && waits)
        return;
    reaper->pause = is_paused ? REAPER_PAUSES : REAPER_RUNS;
    if (waits)
        reaper_confirm(reaper, reaper->confirmed);
}

/* ---- all buckets ---- */

static void top_on_listed(void *arg, const struct vfs_result *page)
{
    struct reaper *reaper = arg;
    struct reaper_top *top = &reaper->top;
    reaper->name = "";
    top->names.size = top->at = 0;
    top->next = page->next;
    top->is_listed = page->error < 0 || page->next == 0;
    if (page->error < 0)
        count_failure(reaper, page->why);
    for (size_t i = 0; page->error == 0 && i < page->count; i++) {
        const struct vfs_entry *entry = &page->entries[i];
        if (S_ISDIR(entry->attr.st_mode) && s3_is_bucket_name(entry->name))
            buf_append(&top->names, entry->name, strlen(entry->name) + 1);
    }
    next_bucket(reaper);
}

static void next_bucket(struct reaper *reaper)
{
    struct reaper_top *top = &reaper->top;
    if (top->at < top->names.size) {
        reaper->name = (const char *)buf_slice(&top->names).data + top->at;
        top->at += strlen(reaper->name) + 1;
        reaper->step = 0;
        reaper_confirm(reaper, reaper_next_step);
    } else if (!top->is_listed) {
        vfs_list(reaper->vfs, (struct vfs_path){0}, top->next, VFS_LIST_NAMES, top_on_listed,
                 reaper);
    } else {
        buf_free(&top->names);
        reaper->done(reaper->arg);
    }
}

void reaper_start(struct reaper *reaper, struct vfs *vfs, const struct store_face *face,
                  uint64_t *totals, void (*done)(void *arg), void *arg)
{
    *reaper = (struct reaper){.vfs = vfs, .face = face, .done = done, .arg = arg};
    reaper->totals = totals;
    next_bucket(reaper);
}

void reaper_abandon(struct reaper *reaper)
{
    s3_scan_abandon(reaper->uploads);
    free_bucket_memory(reaper);
    buf_free(&reaper->top.names);
}
