/* quotas: see quotas.h. */
#include "fs/core/quotas/quotas_priv.h"

#include "fs/core/inodes/inode.h"
#include "rules/listing.h"

#include <stdlib.h>

#define USAGE_AGE_NS (4 * 1000000000ull) /* maximum age of the usage, near the limit */

/* ---- usage ---- */

/* Returns true if the quota is on or above `directory`, which may be NULL. */
static bool covers(struct fs *fs, const struct quota *quota, const struct blob *directory)
{
    struct above above = {.count = 0};
    if (directory != NULL)
        quotas_find_above(fs, blob_slice(directory), &above);
    return quotas_include(&above, quota);
}

/* Returns the estimated usage of a quota in bytes or files: the last figure from the counting node,
 * plus this mount's changes since. */
static uint64_t used_now(struct fs *fs, const struct quota *quota, enum quota_kind kind)
{
    uint64_t most = quota->used[kind] + quota->told.added[kind] + quota->change.added[kind];
    uint64_t removed = quota->told.removed[kind] + quota->change.removed[kind];
    if (covers(fs, quota, fs->quotas->discounted))
        removed += fs->quotas->discount[kind];
    if (covers(fs, quota, fs->quotas->held_for)) {
        most += fs->quotas->held.added[kind];
        removed += fs->quotas->held.removed[kind];
    }
    return most - min_u64(most, removed);
}

static bool is_full(struct fs *fs, const struct quota *quota)
{
    for (enum quota_kind k = 0; quota->known && k < QUOTA_KINDS; k++)
        if (quota_is_full(used_now(fs, quota, k), quota->limits[k]))
            return true;
    return false;
}

/* Returns true if at most 1/16 of a limit is left, which other mounts may have used by now. */
static bool is_near_limit(struct fs *fs, const struct quota *quota)
{
    for (enum quota_kind k = 0; quota->known && k < QUOTA_KINDS; k++)
        if (quota->limits[k] != 0 &&
            used_now(fs, quota, k) >= quota->limits[k] - quota->limits[k] / 16)
            return true;
    return false;
}

/* During the first count, the pause between reports doubles, so a short count is noticed soon. */
static bool usage_is_fresh(struct fs *fs, const struct quota *quota)
{
    uint64_t age_ns = fs_now_ns(fs) - quota->answered_ns;
    if (quota->counting_ns != 0 && age_ns > quota->answered_ns - quota->counting_ns)
        return false;
    return quota->answered_ns != 0 &&
           (age_ns < USAGE_AGE_NS || (age_ns < IN_USE_NS && !is_near_limit(fs, quota)));
}

static bool first_report_pending(const struct quota *quota)
{
    return quota->asking && quota->answered_ns == 0;
}

static bool wait_for_usage(struct fs *fs, struct quota *quota, waitq_fn *go, void *arg)
{
    if (usage_is_fresh(fs, quota))
        return false;
    quotas_in_use(fs, quota);
    quotas_ask_use(fs, quota);
    waitq_add(&quota->waiting, go, arg);
    return true;
}

/* ---- entry points ---- */

int quotas_check_move(struct fs *fs, struct slice from, struct slice to)
{
    struct above above, source = {.count = 0};
    if (!quotas_are_enforced(fs))
        return 0;
    quotas_refresh_list(fs);
    quotas_find_above(fs, to, &above);
    if (above.count > 0 && from.data != NULL)
        quotas_find_above(fs, from, &source);
    int error = 0;
    for (size_t i = 0; i < above.count; i++) {
        quotas_in_use(fs, above.quotas[i]);
        if (!usage_is_fresh(fs, above.quotas[i]))
            quotas_ask_use(fs, above.quotas[i]);
        if (!quotas_include(&source, above.quotas[i]) && is_full(fs, above.quotas[i]))
            error = -EDQUOT;
    }
    return error;
}

int quotas_check(struct fs *fs, struct slice directory)
{
    return quotas_check_move(fs, slice_of(NULL, 0), directory);
}

bool quotas_wait(struct fs *fs, struct slice directory, waitq_fn *go, void *arg)
{
    struct above above;
    if (!quotas_are_enforced(fs) || !fs_allows(fs, PROTOCOL_QUOTAS))
        return false;
    quotas_refresh_list(fs);
    if (fs->quotas->looked_ns == 0) {
        waitq_add(&fs->quotas->waiting, go, arg);
        return true;
    }
    quotas_find_above(fs, directory, &above);
    for (size_t i = 0; i < above.count; i++)
        if (wait_for_usage(fs, above.quotas[i], go, arg))
            return true;
    return false;
}

bool quotas_wait_to_create(struct fs *fs, struct slice directory, waitq_fn *go, void *arg)
{
    struct above above = {.count = 0};
    if (quotas_are_enforced(fs))
        quotas_find_above(fs, directory, &above);
    for (size_t i = 0; i < above.count; i++) {
        if (!is_full(fs, above.quotas[i]) && !first_report_pending(above.quotas[i]))
            continue;
        if (quotas_wait_for_list(fs, go, arg) || wait_for_usage(fs, above.quotas[i], go, arg))
            return true;
    }
    return false;
}

void quotas_expire(struct fs *fs)
{
    if (!quotas_are_enforced(fs))
        return;
    fs->quotas->looked_ns = 0;
    for (size_t i = 0; i < fs->quotas->count; i++)
        fs->quotas->all[i]->answered_ns = 0;
}

bool quotas_wait_for_list(struct fs *fs, waitq_fn *go, void *arg)
{
    if (!quotas_are_enforced(fs))
        return false;
    quotas_refresh_list(fs);
    if (fs->quotas->looking)
        waitq_add(&fs->quotas->waiting, go, arg);
    return fs->quotas->looking;
}

int quotas_list_error(const struct fs *fs)
{
    return quotas_are_enforced(fs) ? fs->quotas->list_error : 0;
}

static struct quota_report report_of_file(int count, uint64_t bytes, bool is_sure)
{
    struct quota_report change = {0};
    uint64_t *amounts = count > 0 ? is_sure ? change.added : change.unsure
                        : is_sure ? change.removed
                                  : change.unsure_removed;
    amounts[QUOTA_BYTES] = stored_blocks(bytes);
    amounts[QUOTA_FILES] = 1;
    return change;
}

void quotas_count(struct fs *fs, struct slice directory, int count, uint64_t bytes)
{
    if (count != 0)
        quotas_account(fs, directory, NULL, report_of_file(count, bytes, true));
}

void quotas_count_unsure(struct fs *fs, struct slice directory, const struct slice *other,
                         int count, uint64_t bytes)
{
    quotas_account(fs, directory, other, report_of_file(count, bytes, false));
}

void quotas_count_link(const struct inode *inode, struct slice key, int count, unsigned others)
{
    LIST_ITEMS (const struct name, name, &inode->names, link) {
        struct slice other = key_parent_of(name->key);
        if (slice_equal(name->key, key))
            continue;
        quotas_account(inode->fs, key_parent_of(key), &other,
                       report_of_file(count, inode_stored(inode), others == 1));
        return;
    }
    quotas_count_unsure(inode->fs, key_parent_of(key), NULL, count, inode_stored(inode));
}

bool quotas_wait_for_pages(struct content *content, struct file_range range,
                           struct content_access *access, waitq_fn *go, void *arg)
{
    struct above above = {.count = 0};
    if (content->fs->quotas != NULL && extent_map_has_pages(&content->view.extents) &&
        !content_nameless(content))
        quotas_find_above(content->fs, key_parent_of(content->key), &above);
    if (above.count > 0)
        extent_map_bytes_in(&content->view.extents, range, &access->pages);
    bool waits = page_hold_lacks(&access->pages);
    if (waits)
        content_fetch_pages(content, access, go, arg);
    return waits;
}

void quotas_count_resize(const struct content *content, uint64_t before)
{
    uint64_t was = stored_blocks(before), is = stored_blocks(content->view.extents.bytes);
    if (was != is && !content_nameless(content))
        quotas_account(content->fs, key_parent_of(content->key), NULL,
                       (struct quota_report){.added[QUOTA_BYTES] = is - min_u64(is, was),
                                             .removed[QUOTA_BYTES] = was - min_u64(is, was)});
}

void quotas_discount(struct fs *fs, struct slice directory, unsigned files, uint64_t bytes)
{
    if (fs->quotas == NULL)
        return;
    blob_unref(&fs->quotas->discounted);
    fs->quotas->discounted = blob_copy(directory);
    fs->quotas->discount[QUOTA_FILES] = files;
    fs->quotas->discount[QUOTA_BYTES] = stored_blocks(bytes);
}

void quotas_discount_end(struct fs *fs, bool freed)
{
    struct quotas *quotas = fs->quotas;
    if (quotas == NULL || quotas->discounted == NULL)
        return;
    assert(!freed || quotas->discount[QUOTA_FILES] <= 1);
    if (freed)
        quotas_account(fs, blob_slice(quotas->discounted), NULL,
                       (struct quota_report){.removed = {quotas->discount[QUOTA_BYTES],
                                                         quotas->discount[QUOTA_FILES]}});
    blob_unref(&quotas->discounted);
}

void quotas_hold(struct fs *fs, struct slice directory)
{
    if (fs->quotas == NULL)
        return;
    assert(fs->quotas->held_for == NULL);
    fs->quotas->held_for = blob_copy(directory);
}

struct quota_report quotas_end_hold(struct fs *fs)
{
    struct quota_report held = {0};
    if (fs->quotas != NULL) {
        held = fs->quotas->held;
        fs->quotas->held = (struct quota_report){0};
        blob_unref(&fs->quotas->held_for);
    }
    return held;
}

void quotas_count_tree(struct fs *fs, struct slice directory, int count,
                       const struct quota_report *size)
{
    struct quota_report change = {0};
    uint64_t *amounts = count > 0 ? change.added : change.removed;
    for (enum quota_kind k = 0; k < QUOTA_KINDS; k++)
        amounts[k] = size->added[k] - min_u64(size->added[k], size->removed[k]);
    quotas_account(fs, directory, NULL, change);
}

int quotas_check_excess(struct fs *fs, struct slice directory)
{
    struct above above = {.count = 0};
    if (quotas_are_enforced(fs))
        quotas_find_above(fs, directory, &above);
    for (size_t i = 0; i < above.count; i++)
        for (enum quota_kind k = 0; above.quotas[i]->known && k < QUOTA_KINDS; k++) {
            uint64_t used = used_now(fs, above.quotas[i], k);
            if (used > 0 && quota_is_full(used - 1, above.quotas[i]->limits[k]))
                return -EDQUOT;
        }
    return 0;
}

void quotas_moved_file(struct fs *fs, struct slice from, struct slice to, uint64_t bytes,
                       unsigned links)
{
    if (slice_equal(from, to))
        return;
    quotas_account(fs, from, &to, report_of_file(-1, bytes, links <= 1));
    quotas_account(fs, to, &from, report_of_file(1, bytes, links <= 1));
}

bool quotas_space(struct fs *fs, struct slice directory, enum quota_kind kind, uint64_t *ret_size,
                  uint64_t *ret_free)
{
    struct above above = {.count = 0};
    bool any = false;
    if (quotas_are_enforced(fs))
        quotas_find_above(fs, directory, &above);
    for (size_t i = 0; i < above.count; i++) {
        const struct quota *quota = above.quotas[i];
        uint64_t limit = quota->limits[kind];
        if (limit == 0 || !quota->known)
            continue;
        uint64_t left = limit - min_u64(limit, used_now(fs, quota, kind));
        if (any && left >= *ret_free)
            continue;
        *ret_size = limit;
        *ret_free = left;
        any = true;
    }
    return any;
}

/* ---- setup and teardown ---- */

void quotas_new(struct fs *fs)
{
    if (fs->config.quotas == FS_QUOTAS_IGNORE || fs->config.is_snapshot)
        return;
    fs->quotas = base_alloc(sizeof *fs->quotas);
}

void quotas_free(struct fs *fs)
{
    struct quotas *quotas = fs->quotas;
    if (quotas == NULL)
        return;
    if (quotas->timer)
        fs->face.cancel(fs->face.arg, quotas->timer);
    quotas_free_list(quotas);
    blob_unref(&quotas->discounted);
    blob_unref(&quotas->held_for);
    free(quotas);
    fs->quotas = NULL;
}
