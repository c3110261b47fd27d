/* Directories that move into or out of a quota.
 *
 * A rename does not know how much is below the directory. So the mount sums the tree up after the
 * move, and reports it like any other change. Writes below the quota wait meanwhile. If the sum
 * takes too long, the quota is suspended until its counter has counted anew. */
#include "fs/core/quotas/quotas_priv.h"

#include <stdlib.h>

enum { MEASURE_MS = 3000 };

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
 * quota that the tree enters, and waits for the replies and for measurements in the quotas that it
 * leaves. A report just before the move makes the counting node accept the one after it, which has
 * the tree. */
static void prepare_on_list(void *arg, int error)
{
    struct preparing *preparing = arg;
    (void)error;
    struct above left, entered;
    /* One tree at a time, or a series of moves would keep writers waiting. */
    find_only_above(preparing->fs, blob_slice(preparing->from), blob_slice(preparing->to), &left);
    for (size_t i = 0; i < left.count; i++) {
        if (left.quotas[i]->measuring == 0)
            continue;
        preparing->pending++;
        waitq_add(&left.quotas[i]->waiting, prepare_on_answer, preparing);
    }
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
    bool unknown = fs->quotas && fs->quotas->looked_ns == 0;
    if (!unknown || !quotas_wait_for_list(fs, prepare_on_list, preparing))
        prepare_on_list(preparing, 0);
}

/* The measurement of a moved tree. The quotas are named by FILEID, since any of them may end before
 * the sum arrives. */
struct measuring {
    struct fs *fs;
    size_t count, left_count; /* the tree has left the first `left_count`, and entered the others */
    struct toystore_op quotas[2 * NESTED_MAX];
};

static void measure_apply(struct fs *fs, struct quota *quota, bool left, const struct sums *sums)
{
    if (sums) {
        uint64_t *amounts = left ? quota->change.removed : quota->change.added;
        amounts[QUOTA_BYTES] += sums->bytes;
        amounts[QUOTA_FILES] += sums->files + sums->directories + 1;
    } else { /* the size is unknown, so nobody is refused until the quota was counted anew */
        quota->moved = true;
        quota->known = false;
    }
    quotas_in_use(fs, quota);
    quota->measuring--;
    quotas_ask_use(fs, quota);
}

static void measure_on_sum(void *arg, const struct toystore_result *result)
{
    struct measuring *measuring = arg;
    struct sums sums;
    bool summed = result->status == TOYSTORE_OK && result->version_count > 0 &&
                  sums_decode(slice_from(result->versions[0].value), &sums);
    for (size_t i = 0; i < measuring->count; i++) {
        struct quota *quota = quotas_find(measuring->fs->quotas, &measuring->quotas[i]);
        if (quota && quota->measuring > 0)
            measure_apply(measuring->fs, quota, i < measuring->left_count, summed ? &sums : NULL);
    }
    free(measuring);
}

void quotas_moved_tree(struct fs *fs, struct slice from, struct slice to, struct slice prefix)
{
    struct above left, entered;
    find_only_above(fs, from, to, &left);
    find_only_above(fs, to, from, &entered);
    if (left.count + entered.count == 0)
        return;
    struct measuring *measuring = base_alloc(sizeof *measuring);
    *measuring = (struct measuring){fs, left.count + entered.count, .left_count = left.count};
    for (size_t i = 0; i < measuring->count; i++) {
        struct quota *quota = i < left.count ? left.quotas[i] : entered.quotas[i - left.count];
        quota->measuring++;
        measuring->quotas[i] = quota->file;
    }
    struct toystore_request request = {
        .type = TOYSTORE_SUM, .key = bytes_of(prefix), .deadline_ms = MEASURE_MS};
    fs_submit(fs, &request, measure_on_sum, measuring);
}
