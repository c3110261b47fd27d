/* The cached list of all quotas, and which of them a change counts for. */
#include "fs/core/quotas/quotas_priv.h"
#include "fs/core/inodes/inode.h"

#include <stdlib.h>

enum {
    UNLISTED_MAX = 1 << 14, /* directories whose changes wait for the list */
    LIST_DEADLINE_MS = 2000 /* with FS_QUOTAS_REPORT, where a command may be about to end */
};
#define LIST_AGE_NS (5 * 1000000000ull) /* maximum age of the list */

/* ---- the quotas above a directory ---- */

/* A walk from a directory up to the root. */
struct ascent {
    struct slice directory, outer_annex;
    unsigned depth;
};

/* Steps to the parent directory; returns false at the end. A hidden directory (annex) leads to its
 * owner, and if the owner's parent is unknown, on to the hidden directory that contains it. */
static bool ascend(struct fs *fs, struct ascent *ascent)
{
    const struct inode *inode = directory_at(fs, ascent->directory);
    if (directory_step_up(fs, &ascent->directory)) {
        if (inode && !slice_equal(ascent->directory, key_parent_of(inode_key(inode))))
            ascent->outer_annex = key_parent_of(inode_key(inode));
    } else if (ascent->directory.size > 0 && ascent->outer_annex.size > 0) {
        ascent->directory = ascent->outer_annex;
        ascent->outer_annex.size = 0;
    } else {
        return false;
    }
    return ++ascent->depth < DIRECTORY_DEPTH_MAX;
}

void quotas_find_above(struct fs *fs, struct slice directory, struct above *ret)
{
    struct ascent ascent = {.directory = directory};
    ret->count = 0;
    if (fs->quotas == NULL || fs->quotas->count == 0)
        return;
    do {
        struct quota *quota = map_get(&fs->quotas->by_prefix, ascent.directory);
        if (quota && !quotas_include(ret, quota))
            ret->quotas[ret->count++] = quota;
    } while (ret->count < NESTED_MAX && ascend(fs, &ascent));
}

bool quotas_is_set(struct fs *fs, struct slice directory)
{
    return quotas_are_enforced(fs) && map_get(&fs->quotas->by_prefix, directory) != NULL;
}

bool quotas_include(const struct above *above, const struct quota *quota)
{
    for (size_t i = 0; i < above->count; i++)
        if (above->quotas[i] == quota)
            return true;
    return false;
}

/* ---- changes ---- */

static bool list_is_fresh(struct fs *fs)
{
    return fs->quotas->looked_ns != 0 && fs_now_ns(fs) - fs->quotas->looked_ns < LIST_AGE_NS;
}

/* Returns true if the directory is new to `visited`, and adds it. */
static bool visit(struct map *visited, struct slice directory)
{
    if (map_get(visited, directory) != NULL)
        return false;
    map_put(visited, directory, visited);
    return true;
}

static void keep_for_next_list(struct fs *fs, struct slice directory, const struct slice *other,
                               const struct quota_report *change)
{
    struct quotas *quotas = fs->quotas;
    struct map visited = {0};
    struct ascent ascent = {.directory = other ? *other : directory};
    while (other != NULL && visit(&visited, ascent.directory) && ascend(fs, &ascent))
        continue;
    ascent = (struct ascent){.directory = directory};
    do {
        if (!visit(&visited, ascent.directory) || map_get(&quotas->by_prefix, ascent.directory))
            continue;
        struct quota_report *kept = map_get(&quotas->unlisted, ascent.directory);
        if (kept == NULL && quotas->unlisted.count < UNLISTED_MAX) {
            kept = base_alloc(sizeof *kept);
            map_put(&quotas->unlisted, ascent.directory, kept);
        }
        if (kept != NULL)
            quota_report_merge(kept, change);
        else
            quotas->unlisted_us = change->first_us;
    } while (ascend(fs, &ascent));
    map_free(&visited);
    if (quotas_are_enforced(fs) || quotas->unlisted.count > UNLISTED_MAX / 8)
        quotas_refresh_list(fs);
    quotas_report_soon(fs);
}

void quotas_account(struct fs *fs, struct slice directory, const struct slice *other,
                    struct quota_report change)
{
    struct above above, shared = {.count = 0};
    if (fs->quotas == NULL)
        return;
    change.first_us = fs_now_ns(fs) / 1000;
    if (fs->quotas->held_for != NULL) {
        if (other == NULL) /* else a file only gets another name within the private tree */
            quota_report_merge(&fs->quotas->held, &change);
        return;
    }
    quotas_find_above(fs, directory, &above);
    if (other != NULL && above.count > 0)
        quotas_find_above(fs, *other, &shared);
    for (size_t i = 0; i < above.count; i++) {
        if (quotas_include(&shared, above.quotas[i]))
            continue;
        quota_report_merge(&above.quotas[i]->change, &change);
        quotas_in_use(fs, above.quotas[i]);
    }
    if (list_is_fresh(fs)) {
        fs->quotas->unlisted_us = change.first_us;
        quotas_report_soon(fs);
    } else if (fs_allows(fs, PROTOCOL_QUOTAS)) {
        keep_for_next_list(fs, directory, other, &change);
    }
}

static void clear_unlisted(struct quotas *quotas)
{
    map_free_with_values(&quotas->unlisted);
    quotas->unlisted_us = 0;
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
        const struct quota_report *kept = map_get(&quotas->unlisted, item->prefix);
        quota->file = file;
        quota->change = kept ? *kept : (struct quota_report){0};
        quota->used_ns = kept ? quotas->looked_ns : 0;
        quota->change.unreported_us = quotas->unlisted_us;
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

static void drop_removed(struct quotas *quotas)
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
    clear_unlisted(quotas);
    drop_removed(quotas);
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
    if (quotas->flushes)
        quotas_flush(fs);
    for (size_t i = 0; i < quotas->count; i++)
        if (!quota_report_is_empty(&quotas->all[i]->change))
            quotas_report_soon(fs);
    waitq_wake(&quotas->waiting, 0);
}

void quotas_read_list(struct fs *fs)
{
    struct quotas *quotas = fs->quotas;
    if (quotas->looking)
        return;
    quotas->looking = true;
    struct toystore_request request = {.type = TOYSTORE_GET,
                                       .key = bytes_of(slice_str(KEY_QUOTAS)),
                                       .deadline_ms =
                                           quotas_are_enforced(fs) ? 0 : LIST_DEADLINE_MS};
    fs_submit(fs, &request, list_on_read, fs);
}

void quotas_refresh_list(struct fs *fs)
{
    if (!list_is_fresh(fs) && fs_allows(fs, PROTOCOL_QUOTAS))
        quotas_read_list(fs);
}

void quotas_free_list(struct quotas *quotas)
{
    while (quotas->count > 0)
        quota_free(quotas, quotas->all[--quotas->count]);
    free(quotas->all);
    clear_unlisted(quotas);
    map_free(&quotas->by_prefix);
}
