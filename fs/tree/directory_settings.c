/* See directory_settings.h. The nodes delete the usage of a quota that is no longer listed. */
#include "tree/directory_settings.h"

#include "fs/core/classes/class_list.h"
#include "fs/core/store/fs_priv.h"
#include "fs/core/store/internal_record.h"
#include "rules/key.h"
#include "wire/messages.h"

#include <stdlib.h>

struct dropping {
    struct store_face face;
    const struct toystore_op *files;
    size_t count;
    tree_done_fn *done;
    void *arg;
};

static bool is_dropped(const struct dropping *dropping, struct op_id listed)
{
    struct toystore_op file = op_to_public(listed);
    for (size_t i = 0; i < dropping->count; i++)
        if (op_equal(&dropping->files[i], &file))
            return true;
    return false;
}

static int edit_quotas(void *arg, struct slice value, struct buf *out)
{
    struct quota_list list;
    struct quota_item item;
    struct buf items = {0};
    uint32_t read = 0, kept = 0;
    if (value.size == 0 || !quota_list_decode(value, &list))
        return INTERNAL_RECORD_KEEP;
    struct cursor cursor = cursor_of(list.quotas.items);
    for (; read < list.quotas.count && quota_item_read(&cursor, &item); read++) {
        if (is_dropped(arg, item.file))
            continue;
        quota_item_encode(&items, &item);
        kept++;
    }
    quota_list_encode(out, &(struct quota_list){.quotas = {kept, buf_slice(&items)}});
    buf_free(&items);
    return read == list.quotas.count && kept < read ? 0 : INTERNAL_RECORD_KEEP;
}

static int edit_classes(void *arg, struct slice value, struct buf *out)
{
    struct class_list list;
    if (value.size == 0 || !class_list_decode(value, &list))
        return INTERNAL_RECORD_KEEP;
    size_t count = list.count;
    list.count = 0;
    for (size_t i = 0; i < count; i++)
        if (!is_dropped(arg, list.items[i].file))
            list.items[list.count++] = list.items[i];
    class_list_encode(out, &list);
    bool is_changed = list.count < count;
    class_list_free(&list);
    return is_changed ? 0 : INTERNAL_RECORD_KEEP;
}

static void dropping_end(void *arg, int error, const char *why, struct slice value)
{
    struct dropping *dropping = arg;
    (void)value;
    dropping->done(dropping->arg, error, why);
    free(dropping);
}

static void dropping_on_quotas(void *arg, int error, const char *why, struct slice value)
{
    struct dropping *dropping = arg;
    if (error < 0)
        dropping_end(dropping, error, why, value);
    else
        internal_record_update(&dropping->face, CLASS_LIST_KEY, INTERNAL_RECORD_DURABLE,
                               edit_classes, dropping_end, dropping);
}

void directory_settings_drop(const struct store_face *face, const struct toystore_op *files,
                             size_t count, tree_done_fn *done, void *arg)
{
    struct dropping dropping = {*face, files, count, done, arg};
    internal_record_update(face, KEY_QUOTAS, INTERNAL_RECORD_DURABLE, edit_quotas,
                           dropping_on_quotas, base_copy(&dropping, sizeof dropping));
}
