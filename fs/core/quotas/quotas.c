/* quotas: see quotas.h. */
#include "fs/core/quotas/quotas_priv.h"
#include "fs/core/inodes/inode.h"

#include "rules/key.h"
#include "rules/listing.h"

#include <stdlib.h>

enum { REPORT_MS = 2000 };
#define LIST_AGE_NS  (5 * 1000000000ull)  /* maximum age of the list of quotas */
#define USAGE_AGE_NS (4 * 1000000000ull)  /* maximum age of the usage, near the limit */
#define IN_USE_NS    (10 * 1000000000ull) /* reports stop this long after the last change */

/* ---- the quotas above a directory ---- */

void quotas_find_above(struct fs *fs, struct slice directory, struct above *ret)
{
    ret->count = 0;
    if (fs->quotas == NULL || fs->quotas->count == 0)
        return;
    /* An annex leads to its owner, which nothing may have looked up. The search then goes on with
     * the annex that holds it. */
    struct slice outer_annex = {0};
    for (unsigned depth = 0; depth < DIRECTORY_DEPTH_MAX && ret->count < NESTED_MAX; depth++) {
        struct quota *quota = map_get(&fs->quotas->by_prefix, directory);
        const struct inode *inode = directory_at(fs, directory);
        if (quota && !quotas_include(ret, quota))
            ret->quotas[ret->count++] = quota;
        if (directory_step_up(fs, &directory)) {
            if (inode && !slice_equal(directory, key_parent_of(inode_key(inode))))
                outer_annex = key_parent_of(inode_key(inode));
        } else if (directory.size > 0 && outer_annex.size > 0) {
            directory = outer_annex;
            outer_annex.size = 0;
        } else {
            return;
        }
    }
}

bool quotas_is_set(struct fs *fs, struct slice directory)
{
    return fs->quotas && map_get(&fs->quotas->by_prefix, directory) != NULL;
}

bool quotas_include(const struct above *above, const struct quota *quota)
{
    for (size_t i = 0; i < above->count; i++)
        if (above->quotas[i] == quota)
            return true;
    return false;
}

/* ---- the list of all quotas ---- */

struct quota *quotas_find(const struct quotas *quotas, const struct toystore_op *file)
{
    for (size_t i = 0; i < quotas->count; i++)
        if (op_equal(&quotas->all[i]->file, file))
            return quotas->all[i];
    return NULL;
}

static void update_quota(struct quotas *quotas, const struct quota_item *item)
{
    struct toystore_op file = op_to_public(item->file);
    struct quota *quota = quotas_find(quotas, &file);
    if (quota == NULL) {
        quota = base_alloc(sizeof *quota);
        quota->file = file;
        quotas->all = base_realloc(quotas->all, (quotas->count + 1) * sizeof(struct quota *));
        quotas->all[quotas->count++] = quota;
    } else {
        map_remove(&quotas->by_prefix, blob_slice(quota->prefix));
        blob_unref(&quota->prefix);
    }
    quota->prefix = blob_copy(item->prefix);
    quota->limits[QUOTA_BYTES] = item->bytes;
    quota->limits[QUOTA_FILES] = item->files;
    quota->listed = true;
    map_put(&quotas->by_prefix, item->prefix, quota);
}

static void quota_free(struct quotas *quotas, struct quota *quota)
{
    map_remove(&quotas->by_prefix, blob_slice(quota->prefix));
    blob_unref(&quota->prefix);
    waitq_wake(&quota->waiting, 0);
    free(quota);
}

static void drop_unlisted(struct quotas *quotas)
{
    size_t kept = 0, count = quotas->count;
    struct quota **all = quotas->all;
    struct quota **gone = base_alloc((count + 1) * sizeof(struct quota *));
    size_t gone_count = 0;
    for (size_t i = 0; i < count; i++)
        if (all[i]->listed)
            all[kept++] = all[i];
        else
            gone[gone_count++] = all[i];
    quotas->count = kept;
    for (size_t i = 0; i < gone_count; i++)
        quota_free(quotas, gone[i]);
    free(gone);
}

static int update_list(struct quotas *quotas, struct slice value)
{
    struct quota_list list;
    if (!quota_list_decode(value, &list))
        return -EBADMSG;
    struct cursor cursor = cursor_of(list.quotas.items);
    struct quota_item item;
    for (size_t i = 0; i < quotas->count; i++)
        quotas->all[i]->listed = false;
    for (uint32_t i = 0; i < list.quotas.count && quota_item_read(&cursor, &item); i++)
        update_quota(quotas, &item);
    drop_unlisted(quotas);
    return 0;
}

static void list_on_read(void *arg, const struct toystore_result *result)
{
    struct fs *fs = arg;
    struct quotas *quotas = fs->quotas;
    quotas->looking = false;
    quotas->looked_ns = fs_now_ns(fs);
    if (result->status == TOYSTORE_NOT_FOUND)
        quotas->list_error = update_list(quotas, slice_of("\x91\x90", 2)); /* an empty list */
    else if (result->status == TOYSTORE_OK && result->version_count > 0)
        quotas->list_error = update_list(quotas, slice_from(result->versions[0].value));
    else
        quotas->list_error = error_of(result);
    waitq_wake(&quotas->waiting, 0);
}

/* Rereads the list of quotas in the background if it is outdated. Writes wait only for the first
 * read. */
static void list_refresh(struct fs *fs)
{
    struct quotas *quotas = fs->quotas;
    bool known = quotas->looked_ns != 0 && fs_now_ns(fs) - quotas->looked_ns < LIST_AGE_NS;
    if (known || quotas->looking || !fs_allows(fs, PROTOCOL_QUOTAS))
        return;
    quotas->looking = true;
    struct toystore_request request = {.type = TOYSTORE_GET,
                                       .key = bytes_of(slice_str(KEY_QUOTAS))};
    fs_submit(fs, &request, list_on_read, fs);
}

/* ---- usage ---- */

struct usage_call {
    struct fs *fs;
    struct toystore_op file;
};

static void add_changes(struct quota_change *to, const struct quota_change *from)
{
    for (enum quota_kind k = 0; k < QUOTA_KINDS; k++) {
        to->added[k] += from->added[k];
        to->removed[k] += from->removed[k];
    }
}

/* After a failed report, requeues its removals, or writes would be refused below the limit. Its
 * additions are dropped: the next count finds them. */
static void requeue_report(struct quota *quota)
{
    memset(quota->told.added, 0, sizeof quota->told.added);
    add_changes(&quota->change, &quota->told);
}

static void report_on_reply(void *arg, const struct toystore_result *result)
{
    struct usage_call usage_call = *(struct usage_call *)arg;
    struct fs *fs = usage_call.fs;
    struct quota *quota = quotas_find(fs->quotas, &usage_call.file);
    struct use_reply reply;
    free(arg);
    if (quota == NULL)
        return;
    bool was_known = quota->known;
    quota->asking = false;
    quota->answered_ns = fs_now_ns(fs);
    if (result->status == TOYSTORE_OK && result->version_count > 0 &&
        use_reply_decode(slice_from(result->versions[0].value), &reply) &&
        reply.status == TOYSTORE_OK) {
        if (!quota->known) /* the reply waited for a count, which may include these additions */
            memset(quota->change.added, 0, sizeof quota->change.added);
        quota->known = reply.known;
        quota->used[QUOTA_BYTES] = reply.bytes;
        quota->used[QUOTA_FILES] = reply.files;
    } else {
        quota->known = false;
        requeue_report(quota);
    }
    quota->told = (struct quota_change){{0}, {0}};
    /* The counter ignores the additions in the first report after a count, and the first reply has
     * usually waited for a count. Send that report now, before anything is written. */
    if (quota->known && !was_known)
        quotas_ask_use(fs, quota);
    if (quota->measuring == 0)
        waitq_wake(&quota->waiting, 0);
}

/* Sends this mount's usage changes to the node that counts the quota, which replies with the
 * current usage. Does nothing while a report is in flight or a moved tree is being measured: a
 * count may include the tree, so the tree must be in our next report. */
void quotas_ask_use(struct fs *fs, struct quota *quota)
{
    if (quota->asking || quota->measuring > 0)
        return;
    char name[sizeof KEY_QUOTA_USE + OP_TEXT_SIZE];
    struct op_id file = op_from_public(quota->file);
    struct toystore_op now = fs_session(fs);
    memcpy(name, KEY_QUOTA_USE, sizeof KEY_QUOTA_USE);
    op_text(name + sizeof KEY_QUOTA_USE - 1, &file);
    struct buf value = {0};
    use_request_encode(&value,
                       &(struct use_request){.quota = slice_str(name),
                                             .prefix = blob_slice(quota->prefix),
                                             .teller = op_from_public(now).session,
                                             .limit_bytes = quota->limits[QUOTA_BYTES],
                                             .limit_files = quota->limits[QUOTA_FILES],
                                             .added_bytes = quota->change.added[QUOTA_BYTES],
                                             .added_files = quota->change.added[QUOTA_FILES],
                                             .removed_bytes = quota->change.removed[QUOTA_BYTES],
                                             .removed_files = quota->change.removed[QUOTA_FILES],
                                             .moved = quota->moved});
    quota->told = quota->change;
    quota->change = (struct quota_change){{0}, {0}};
    quota->moved = false;
    quota->asking = true;
    struct usage_call *usage_call = base_alloc(sizeof *usage_call);
    *usage_call = (struct usage_call){fs, quota->file};
    struct toystore_request request = {.type = TOYSTORE_USE,
                                       .key = bytes_of(slice_str(name)),
                                       .value = bytes_of(buf_slice(&value))};
    fs_submit(fs, &request, report_on_reply, usage_call);
    buf_free(&value);
}

static void report_on_timer(void *arg)
{
    struct fs *fs = arg;
    struct quotas *quotas = fs->quotas;
    uint64_t now_ns = fs_now_ns(fs);
    bool any = false;
    quotas->timer = 0;
    for (size_t i = 0; i < quotas->count; i++) {
        struct quota *quota = quotas->all[i];
        if (quota->used_ns == 0 || now_ns - quota->used_ns > IN_USE_NS)
            continue;
        quotas_ask_use(fs, quota);
        any = true;
    }
    if (any)
        quotas->timer = fs->face.after(fs->face.arg, REPORT_MS, report_on_timer, fs);
}

void quotas_in_use(struct fs *fs, struct quota *quota)
{
    quota->used_ns = fs_now_ns(fs);
    if (fs->quotas->timer == 0)
        fs->quotas->timer = fs->face.after(fs->face.arg, REPORT_MS, report_on_timer, fs);
}

static uint64_t discount_of(struct fs *fs, const struct quota *quota, enum quota_kind kind)
{
    struct above above = {.count = 0};
    if (fs->quotas->discounted)
        quotas_find_above(fs, blob_slice(fs->quotas->discounted), &above);
    return quotas_include(&above, quota) ? fs->quotas->discount[kind] : 0;
}

/* Returns the estimated usage of a quota in bytes or files: the last figure from the counting node,
 * plus this mount's changes since. */
static uint64_t used_now(struct fs *fs, const struct quota *quota, enum quota_kind kind)
{
    uint64_t most = quota->used[kind] + quota->told.added[kind] + quota->change.added[kind];
    return most - min_u64(most, quota->told.removed[kind] + quota->change.removed[kind] +
                                    discount_of(fs, quota, kind));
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

static bool usage_is_fresh(struct fs *fs, const struct quota *quota)
{
    uint64_t age_ns = fs_now_ns(fs) - quota->answered_ns;
    return quota->answered_ns != 0 && quota->measuring == 0 &&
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
    if (fs->quotas == NULL)
        return 0;
    list_refresh(fs);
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
    if (fs->quotas == NULL || !fs_allows(fs, PROTOCOL_QUOTAS))
        return false;
    list_refresh(fs);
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
    struct above above;
    quotas_find_above(fs, directory, &above);
    for (size_t i = 0; i < above.count; i++) {
        if (!is_full(fs, above.quotas[i]) && !first_report_pending(above.quotas[i]) &&
            above.quotas[i]->measuring == 0)
            continue;
        if (quotas_wait_for_list(fs, go, arg) || wait_for_usage(fs, above.quotas[i], go, arg))
            return true;
    }
    return false;
}

void quotas_expire(struct fs *fs)
{
    if (fs->quotas == NULL)
        return;
    fs->quotas->looked_ns = 0;
    for (size_t i = 0; i < fs->quotas->count; i++)
        fs->quotas->all[i]->answered_ns = 0;
}

bool quotas_wait_for_list(struct fs *fs, waitq_fn *go, void *arg)
{
    if (fs->quotas == NULL)
        return false;
    list_refresh(fs);
    if (fs->quotas->looking)
        waitq_add(&fs->quotas->waiting, go, arg);
    return fs->quotas->looking;
}

int quotas_list_error(const struct fs *fs)
{
    return fs->quotas ? fs->quotas->list_error : 0;
}

static void account(struct fs *fs, struct quota *quota, int files, uint64_t added, uint64_t removed)
{
    quota->change.added[QUOTA_BYTES] += added;
    quota->change.removed[QUOTA_BYTES] += removed;
    quota->change.added[QUOTA_FILES] += files > 0;
    quota->change.removed[QUOTA_FILES] += files < 0;
    quotas_in_use(fs, quota);
}

void quotas_count(struct fs *fs, struct slice directory, int count, uint64_t bytes)
{
    struct above above;
    quotas_find_above(fs, directory, &above);
    for (size_t i = 0; i < above.count; i++)
        account(fs, above.quotas[i], count, count > 0 ? stored_blocks(bytes) : 0,
                count < 0 ? stored_blocks(bytes) : 0);
}

void quotas_count_resize(const struct content *content, uint64_t before)
{
    struct fs *fs = content->fs;
    struct above above = {.count = 0};
    uint64_t was = stored_blocks(before), is = stored_blocks(content->view.extents.bytes);
    if (was != is && !content_nameless(content))
        quotas_find_above(fs, key_parent_of(content->key), &above);
    for (size_t i = 0; i < above.count; i++)
        account(fs, above.quotas[i], 0, is - min_u64(is, was), was - min_u64(is, was));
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
    struct above above = {.count = 0};
    if (quotas == NULL || quotas->discounted == NULL)
        return;
    assert(!freed || quotas->discount[QUOTA_FILES] <= 1);
    if (freed)
        quotas_find_above(fs, blob_slice(quotas->discounted), &above);
    for (size_t i = 0; i < above.count; i++)
        account(fs, above.quotas[i], -(int)quotas->discount[QUOTA_FILES], 0,
                quotas->discount[QUOTA_BYTES]);
    blob_unref(&quotas->discounted);
}

void quotas_moved_file(struct fs *fs, struct slice from, struct slice to, uint64_t bytes)
{
    struct above source, target;
    uint64_t blocks = stored_blocks(bytes);
    quotas_find_above(fs, from, &source);
    quotas_find_above(fs, to, &target);
    for (size_t i = 0; i < source.count; i++)
        if (!quotas_include(&target, source.quotas[i]))
            account(fs, source.quotas[i], -1, 0, blocks);
    for (size_t i = 0; i < target.count; i++)
        if (!quotas_include(&source, target.quotas[i]))
            account(fs, target.quotas[i], 1, blocks, 0);
}

bool quotas_space(struct fs *fs, struct slice directory, enum quota_kind kind, uint64_t *ret_size,
                  uint64_t *ret_free)
{
    struct above above;
    bool any = false;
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
    if (!fs->config.quotas)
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
    while (quotas->count > 0)
        quota_free(quotas, quotas->all[--quotas->count]);
    free(quotas->all);
    blob_unref(&quotas->discounted);
    map_free(&quotas->by_prefix);
    free(quotas);
    fs->quotas = NULL;
}
