/* Directories that move into or out of a quota.
 *
 * A rename does not know how much is below the directory. So the mount sums the tree up after the
 * move, and reports it like any other change. No write waits for that. A sum does not show which
 * files have further names or S3 versions outside the tree, so the counter also counts again. */
#include "fs/core/quotas/quotas_priv.h"

#include <stdlib.h>

enum { MEASURE_MS = 3000, RENAME_WAIT_MS = 1000 };

/* Stores in `ret` the quotas that apply to `directory` but not to `other`. */
static void find_only_above(struct fs *fs, struct slice directory, struct slice other,
                            struct above *ret)
{
    struct above all, shared;
    quotas_find_above(fs, directory, &all);
    quotas_find_above(fs, other, &shared);
    ret->count = 0;
    for (size_t i = 0; i < all.count; i++)
        if (!quotas_include(&shared, all.quotas[i]))
            ret->quotas[ret->count++] = all.quotas[i];
}

struct preparing {
    struct fs *fs;
    struct blob *from, *to;
    size_t pending;
    void (*go)(void *arg);
    void *arg;
};

static void prepare_on_answer(void *arg, int error)
{
    struct preparing *preparing = arg;
    (void)error;
    if (--preparing->pending > 0)
        return;
    preparing->go(preparing->arg);
    blob_unref(&preparing->from);
    blob_unref(&preparing->to);
    free(preparing);
}

/* Continues preparing a tree move once the list of quotas is known. Sends a usage report for each
 * quota that the tree enters, and waits for the replies. */
static void prepare_on_list(void *arg, int error)
{
    struct preparing *preparing = arg;
    (void)error;
    struct above entered = {.count = 0};
    if (quotas_are_enforced(preparing->fs))
        find_only_above(preparing->fs, blob_slice(preparing->to), blob_slice(preparing->from),
                        &entered);
    for (size_t i = 0; i < entered.count; i++) {
        preparing->pending++;
        quotas_in_use(preparing->fs, entered.quotas[i]);
        quotas_ask_use(preparing->fs, entered.quotas[i]);
        waitq_add(&entered.quotas[i]->waiting, prepare_on_answer, preparing);
    }
    prepare_on_answer(preparing, 0);
}

void quotas_prepare_tree_move(struct fs *fs, struct slice from, struct slice to,
                              void (*go)(void *arg), void *arg)
{
    struct preparing *preparing = base_alloc(sizeof *preparing);
    *preparing = (struct preparing){fs, blob_copy(from), blob_copy(to), 1, go, arg};
    bool needs_list = fs->quotas != NULL && !slice_equal(from, to);
    if (needs_list)
        quotas_refresh_list(fs);
    if (needs_list && fs->quotas->looking)
        waitq_add(&fs->quotas->waiting, prepare_on_list, preparing);
    else
        prepare_on_list(preparing, 0);
}

/* The measurement of a moved tree. The quotas are named by FILEID, since any of them may end before
 * the sum arrives. */
struct measuring {
    struct fs *fs;
    uint64_t moved_us;
    /* timer that ends the rename's wait for the measurement; 0: the wait has ended */
    uint64_t timer;
    /* number of affected quotas; the tree has left the first `left_count`, and entered the
     * others */
    size_t count, left_count;
    struct toystore_op quotas[2 * NESTED_MAX];
};

static void release_rename(void *arg)
{
    struct measuring *measuring = arg;
    struct quotas *quotas = measuring->fs->quotas;
    measuring->timer = 0;
    if (--quotas->measuring == 0)
        waitq_wake(&quotas->measured, 0);
}

static struct quota_report report_of(const struct measuring *measuring, bool left,
                                     const struct sums *sums)
{
    struct quota_report report = {.first_us = measuring->moved_us};
    uint64_t *amounts = left ? report.removed : report.added;
    if (sums != NULL) {
        amounts[QUOTA_BYTES] = sums->bytes;
        amounts[QUOTA_FILES] = sums->files + sums->directories + 1;
    }
    report.tree_left = sums == NULL && left;
    if (sums == NULL || sums->files > 0)
        report.unreported_us = measuring->moved_us;
    return report;
}

static void measure_on_sum(void *arg, const struct toystore_result *result)
{
    struct measuring *measuring = arg;
    struct fs *fs = measuring->fs;
    struct sums sums;
    bool summed = result->status == TOYSTORE_OK && result->version_count > 0 &&
                  sums_decode(slice_from(result->versions[0].value), &sums);
    for (size_t i = 0; i < measuring->count; i++) {
        struct quota *quota = quotas_find(fs->quotas, &measuring->quotas[i]);
        struct quota_report report =
            report_of(measuring, i < measuring->left_count, summed ? &sums : NULL);
        if (quota == NULL)
            continue;
        quota_report_merge(&quota->change, &report);
        quotas_in_use(fs, quota);
        quotas_ask_use(fs, quota);
    }
    if (measuring->timer != 0) {
        fs->face.cancel(fs->face.arg, measuring->timer);
        release_rename(measuring);
    }
    free(measuring);
}

void quotas_moved_tree(struct fs *fs, struct slice from, struct slice to, struct slice prefix)
{
    struct above left, entered;
    if (fs->quotas == NULL || slice_equal(from, to))
        return;
    fs->quotas->unlisted_us = fs_now_ns(fs) / 1000;
    find_only_above(fs, from, to, &left);
    find_only_above(fs, to, from, &entered);
    if (left.count + entered.count == 0)
        return;
    struct measuring *measuring = base_alloc(sizeof *measuring);
    *measuring = (struct measuring){.fs = fs,
                                    .moved_us = fs_now_ns(fs) / 1000,
                                    .count = left.count + entered.count,
                                    .left_count = left.count};
    for (size_t i = 0; i < measuring->count; i++)
        measuring->quotas[i] =
            (i < left.count ? left.quotas[i] : entered.quotas[i - left.count])->file;
    fs->quotas->measuring++;
    measuring->timer = fs->face.after(fs->face.arg, RENAME_WAIT_MS, release_rename, measuring);
    struct toystore_request request = {.type = TOYSTORE_SUM,
                                       .key = bytes_of(prefix),
                                       .after = 1, /* progress does not extend the deadline */
                                       .deadline_ms = MEASURE_MS};
    fs_submit(fs, &request, measure_on_sum, measuring);
}

bool quotas_wait_for_moved_trees(struct fs *fs, waitq_fn *go, void *arg)
{
    if (fs->quotas == NULL || fs->quotas->measuring == 0)
        return false;
    waitq_add(&fs->quotas->measured, go, arg);
    return true;
}
