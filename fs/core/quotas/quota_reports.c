/* Reports of this file system's changes to the counters of the quotas. Each reply has the usage.
 * If a report fails, the last usage stays in force, and the report is repeated with the same id
 * before any later change is sent. */
#include "fs/core/quotas/quotas_priv.h"

#include <stdlib.h>

enum {
    REPORT_MS = 2000,
    FLUSH_REPORTS = 3 /* a failed report, its repetition at the next replica, and later changes */
};

struct usage_call {
    struct fs *fs;
    struct toystore_op file;
};

static bool has_unreported(const struct quota *quota)
{
    return !quota_report_is_empty(&quota->change) || !quota_report_is_empty(&quota->told);
}

static void flush_quota(struct fs *fs, struct quota *quota)
{
    if (quota->asking)
        return;
    if (!has_unreported(quota))
        quota->flush_reports = 0;
    if (quota->flush_reports == 0)
        return;
    quota->flush_reports--;
    quotas_ask_use(fs, quota);
}

/* Keeps a failed usage report for a retry, and estimates the usage meanwhile. `stored` is the last
 * usage that the cluster stored, which can lack this file system's additions. */
static void keep_report(struct quota *quota, const struct use_reply *stored)
{
    const uint64_t at_least[QUOTA_KINDS] = {stored->bytes, stored->files};
    for (enum quota_kind k = 0; k < QUOTA_KINDS; k++)
        quota->used[k] = max_u64(quota->used[k] + quota->told.added[k], at_least[k]);
    quota->known = quota->known || stored->known;
    quota_report_failed(&quota->told);
}

static void report_on_reply(void *arg, const struct toystore_result *result)
{
    struct usage_call usage_call = *(struct usage_call *)arg;
    struct fs *fs = usage_call.fs;
    struct quota *quota = quotas_find(fs->quotas, &usage_call.file);
    struct use_reply reply;
    struct use_aged_reply aged;
    free(arg);
    if (quota == NULL)
        return;
    bool is_first_of_older = false;
    quota->asking = false;
    quota->answered_ns = fs_now_ns(fs);
    bool has_usage = result->version_count > 0 &&
                     use_reply_decode(slice_from(result->versions[0].value), &reply) &&
                     reply.status == TOYSTORE_OK;
    if (result->status == TOYSTORE_OK && has_usage) {
        is_first_of_older = reply.known && !quota->known && quotas_are_enforced(fs) &&
                            !use_aged_reply_decode(slice_from(result->versions[0].value), &aged);
        quota->known = reply.known;
        if (reply.known || quota->counting_ns == 0)
            quota->counting_ns = reply.known ? 0 : quota->answered_ns;
        quota->used[QUOTA_BYTES] = reply.bytes;
        quota->used[QUOTA_FILES] = reply.files;
        quota->told = (struct quota_report){0};
    } else {
        keep_report(quota, has_usage ? &reply : &(struct use_reply){0});
        quotas_report_soon(fs);
    }
    /* A counter of protocol version 7 has counted before this reply, and ignores the additions in
     * the next report. Send that report now, before anything more is written. */
    if (is_first_of_older) {
        memset(quota->change.added, 0, sizeof quota->change.added);
        quotas_ask_use(fs, quota);
    }
    flush_quota(fs, quota);
    waitq_wake(&quota->waiting, 0);
}

void quotas_ask_use(struct fs *fs, struct quota *quota)
{
    if (quota->asking)
        return;
    if (quota_report_is_empty(&quota->told)) {
        quota->told = quota->change;
        quota->change = (struct quota_report){0};
        quota->told_id = fs->face.op_new(fs->face.arg);
    }
    char key[PART_KEY_SIZE_MAX];
    struct buf value = {0};
    struct quota_item item = {.file = op_from_public(quota->file),
                              .prefix = blob_slice(quota->prefix),
                              .bytes = quota->limits[QUOTA_BYTES],
                              .files = quota->limits[QUOTA_FILES]};
    struct use_aged_request use = quota_report_encode(&quota->told, fs_now_ns(fs) / 1000);
    use.teller = op_from_public(fs_session(fs)).session;
    use.id = op_from_public(quota->told_id);
    struct toystore_request request = quota_request(&item, use, key, &value);
    quota->asking = true;
    struct usage_call *usage_call = base_alloc(sizeof *usage_call);
    *usage_call = (struct usage_call){fs, quota->file};
    fs_submit(fs, &request, report_on_reply, usage_call);
    buf_free(&value);
}

static void report_on_timer(void *arg)
{
    struct fs *fs = arg;
    struct quotas *quotas = fs->quotas;
    uint64_t now_ns = fs_now_ns(fs);
    quotas->timer = 0;
    if (quotas->unlisted.count > 0 || quotas->unlisted_us != 0) {
        quotas_refresh_list(fs);
        quotas_report_soon(fs);
    }
    for (size_t i = 0; i < quotas->count; i++) {
        struct quota *quota = quotas->all[i];
        bool is_in_use = quota->used_ns != 0 && now_ns - quota->used_ns <= IN_USE_NS;
        if (!has_unreported(quota) && !(is_in_use && quotas_are_enforced(fs)))
            continue;
        quotas_ask_use(fs, quota);
        quotas_report_soon(fs);
    }
}

void quotas_report_soon(struct fs *fs)
{
    if (fs->quotas->timer == 0)
        fs->quotas->timer = fs->face.after(fs->face.arg, REPORT_MS, report_on_timer, fs);
}

void quotas_in_use(struct fs *fs, struct quota *quota)
{
    quota->used_ns = fs_now_ns(fs);
    quotas_report_soon(fs);
}

void quotas_flush(struct fs *fs)
{
    struct quotas *quotas = fs->quotas;
    if (quotas == NULL)
        return;
    if (quotas->unlisted.count > 0)
        quotas_refresh_list(fs);
    quotas->flushes = quotas->looking;
    for (size_t i = 0; i < quotas->count; i++) {
        quotas->all[i]->flush_reports = FLUSH_REPORTS;
        flush_quota(fs, quotas->all[i]);
    }
}

/* ---- a flush that a command waits for ---- */

struct gathering {
    struct fs *fs;
    size_t next; /* index of the first quota whose reports may not have ended */
    waitq_fn *done;
    void *arg;
};

static void gather_on_report(void *arg, int error)
{
    struct gathering *gathering = arg;
    const struct quotas *quotas = gathering->fs->quotas;
    (void)error;
    while (gathering->next < quotas->count && !quotas->all[gathering->next]->asking)
        gathering->next++;
    if (gathering->next < quotas->count) {
        waitq_add(&quotas->all[gathering->next]->waiting, gather_on_report, gathering);
        return;
    }
    gathering->done(gathering->arg, 0);
    free(gathering);
}

static void gather_on_list(void *arg, int error)
{
    const struct gathering *gathering = arg;
    quotas_flush(gathering->fs);
    gather_on_report(arg, error);
}

static void gather_read_list(void *arg, int error)
{
    const struct gathering *gathering = arg;
    (void)error;
    waitq_add(&gathering->fs->quotas->waiting, gather_on_list, arg);
    quotas_read_list(gathering->fs);
}

void quotas_gather(struct fs *fs, waitq_fn *done, void *arg)
{
    struct quotas *quotas = fs->quotas;
    if (quotas == NULL ||
        (quotas->looked_ns == 0 && !quotas->looking && quotas->unlisted.count == 0)) {
        done(arg, 0);
        return;
    }
    struct gathering *gathering = base_alloc(sizeof *gathering);
    *gathering = (struct gathering){.fs = fs, .done = done, .arg = arg};
    if (quotas->looking) /* that read may be older than the latest quota */
        waitq_add(&quotas->waiting, gather_read_list, gathering);
    else
        gather_read_list(gathering, 0);
}
