/* garbage_list_gc: see garbage_list_gc.h. */
#include "fs/core/requests/garbage_list_gc.h"

#include "fs/core/chunks/reclaim.h"
#include "fs/core/open/garbage_collector_wakeup.h"

#include <stdlib.h>

struct pass_item {
    struct garbage_pass *pass;
    struct garbage_item stored; /* the decoded item; borrows from pass->value */
    bool is_freed;
};

static void drop_items(struct garbage_pass *pass)
{
    blob_unref(&pass->value);
    free(pass->items);
    pass->items = NULL;
    pass->count = 0;
}

static void pass_end(struct garbage_pass *pass, int error)
{
    drop_items(pass);
    pass->done(pass, error < 0 ? error : pass->error);
}

/* ---- the rest of the list ---- */

static void pass_on_rewritten(void *arg, const struct toystore_result *result)
{
    pass_end(arg, result->status == TOYSTORE_NOT_FOUND ? 0 : error_of(result));
}

static void rewrite_list(struct garbage_pass *pass)
{
    struct garbage_list rest = {0};
    struct buf items = {0}, value = {0};
    char text[PART_KEY_SIZE_MAX];
    for (size_t i = 0; i < pass->count; i++) {
        if (pass->items[i].is_freed)
            continue;
        struct garbage_item item = pass->items[i].stored;
        item.successor = (struct op_id){.sequence = 0};
        garbage_item_encode(&items, &item);
        rest.files.count++;
    }
    rest.files.items = buf_slice(&items);
    if (rest.files.count > 0)
        garbage_list_encode(&value, &rest);
    struct toystore_request request =
        reclaim_put_of(key_part(text, KEY_GARBAGE_LISTS, &pass->id, NULL), buf_slice(&value));
    request.condition = TOYSTORE_IF_MATCH;
    request.match = &pass->version;
    request.match_count = 1;
    if (rest.files.count > 0 && slice_equal(buf_slice(&value), blob_slice(pass->value)))
        pass_end(pass, 0);
    else
        fs_submit(pass->fs, &request, pass_on_rewritten, pass);
    buf_free(&items);
    buf_free(&value);
}

static void item_on_collected(void *arg, int error)
{
    struct pass_item *item = arg;
    struct garbage_pass *pass = item->pass;
    item->is_freed = error == 0;
    if (error < 0)
        pass->error = error;
    if (--pass->pending == 0)
        rewrite_list(pass);
}

/* ---- judging the items ---- */

static bool decode_items(struct garbage_pass *pass)
{
    struct garbage_list list;
    if (!garbage_list_decode(blob_slice(pass->value), &list) ||
        list.files.count > list.files.items.size)
        return false;
    struct cursor cursor = cursor_of(list.files.items);
    pass->items = base_alloc((list.files.count + 1) * sizeof *pass->items);
    for (; pass->count < list.files.count; pass->count++) {
        pass->items[pass->count].pass = pass;
        if (!garbage_item_read(&cursor, &pass->items[pass->count].stored))
            return false;
    }
    return true;
}

static void judge_items(struct garbage_pass *pass)
{
    struct fs *fs = pass->fs;
    pass->kept = base_realloc(pass->kept, (pass->count + 1) * sizeof *pass->kept);
    pass->kept_count = 0;
    for (size_t i = 0; i < pass->count; i++) {
        const struct garbage_item *item = &pass->items[i].stored;
        struct replaced_versions versions = {item->first_version, item->version_count};
        if (census_keeps(pass->census, &item->file, versions)) {
            pass->kept[pass->kept_count++] =
                (struct kept_garbage){item->file, versions, item->bytes};
        } else {
            pass->pending++;
            reclaim_collect(fs, item, item_on_collected, &pass->items[i]);
        }
    }
    if (pass->pending == 0)
        rewrite_list(pass);
    else
        reclaim_run(fs);
}

static void pass_on_read(void *arg, const struct toystore_result *result)
{
    struct garbage_pass *pass = arg;
    if (result->status == TOYSTORE_NOT_FOUND) {
        pass->kept_count = 0;
        pass_end(pass, 0);
        return;
    }
    if (result->status != TOYSTORE_OK || result->version_count != 1 ||
        !census_covers(pass->census, 0)) {
        pass_end(pass, -EIO);
        return;
    }
    pass->version = result->versions->op;
    pass->value = blob_copy(slice_from(result->versions->value));
    if (decode_items(pass))
        judge_items(pass);
    else
        pass_end(pass, -EBADMSG);
}

void garbage_pass_start(struct garbage_pass *pass)
{
    char text[PART_KEY_SIZE_MAX];
    pass->error = 0;
    fs_get(pass->fs, slice_from(key_part(text, KEY_GARBAGE_LISTS, &pass->id, NULL)), 1,
           pass_on_read, pass);
}

void garbage_pass_free(struct garbage_pass *pass)
{
    drop_items(pass);
    free(pass->kept);
}
