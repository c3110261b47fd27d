/* Removes the quotas and storage classes of deleted directories; see quota_and_class_removal.h. For
 * the quotas and then for the classes, a drop reads the list, adds the directories' items to the
 * removed ones, and only then deletes them from the list. So at any time one of the two has an
 * item. The nodes delete the usage of a quota that is no longer listed. */
#include "tree/quota_and_class_removal.h"

#include "fs/core/classes/storage_class_list.h"
#include "fs/core/store/fs_priv.h"
#include "fs/core/store/internal_record_io.h"
#include "rules/key.h"
#include "wire/messages.h"

#include <stdlib.h>

/* The items of either list. Their slices are borrowed. */
struct items {
    struct item {
        struct op_id file;
        union {
            struct quota_item quota;
            struct class_item class;
        };
    } *at;
    size_t count;
};

struct list_format {
    const char *key, *removed_key;
    /* Appends the items of the encoded list `value` to `ret`. Returns false if it is malformed. */
    bool (*decode)(struct slice value, struct items *ret);
    void (*encode)(const struct items *items, bool has_paths, struct buf *out);
};

static void items_add(struct items *items, struct item item)
{
    if ((items->count & (items->count - 1)) == 0)
        items->at = base_realloc(items->at, max_size(2 * items->count, 1) * sizeof *items->at);
    items->at[items->count++] = item;
}

static bool quotas_decode(struct slice value, struct items *ret)
{
    struct quota_list list;
    struct quota_item quota;
    uint32_t read = 0;
    if (!quota_list_decode(value, &list))
        return false;
    struct cursor cursor = cursor_of(list.quotas.items);
    for (; read < list.quotas.count && quota_item_read(&cursor, &quota); read++)
        items_add(ret, (struct item){.file = quota.file, .quota = quota});
    return read == list.quotas.count;
}

static void quotas_encode(const struct items *items, bool has_paths, struct buf *out)
{
    struct buf encoded = {0};
    for (size_t i = 0; i < items->count; i++) {
        struct quota_item quota = items->at[i].quota;
        if (!has_paths)
            quota.prefix = quota.path = slice_str("");
        quota_item_encode(&encoded, &quota);
    }
    quota_list_encode(
        out, &(struct quota_list){.quotas = {(uint32_t)items->count, buf_slice(&encoded)}});
    buf_free(&encoded);
}

static bool classes_decode(struct slice value, struct items *ret)
{
    struct class_list list;
    bool is_valid = class_list_decode(value, &list);
    for (size_t i = 0; i < list.count; i++)
        items_add(ret, (struct item){.file = list.items[i].file, .class = list.items[i]});
    class_list_free(&list);
    return is_valid;
}

static void classes_encode(const struct items *items, bool has_paths, struct buf *out)
{
    struct class_list list = {base_alloc((items->count + 1) * sizeof *list.items), items->count};
    for (size_t i = 0; i < items->count; i++) {
        list.items[i] = items->at[i].class;
        if (!has_paths)
            list.items[i].prefix = list.items[i].path = slice_str("");
    }
    class_list_encode(out, &list);
    class_list_free(&list);
}

static const struct list_format formats[] = {
    {KEY_QUOTAS, KEY_REMOVED_QUOTAS, quotas_decode, quotas_encode},
    {CLASS_LIST_KEY, KEY_REMOVED_CLASSES, classes_decode, classes_encode}};

struct dropping {
    struct store_face face;
    const struct toystore_op *files;
    size_t count;
    const struct list_format *format;
    struct blob *listed;  /* the list of quotas or classes, as it was read */
    struct items dropped; /* the items of `listed` that are to be removed */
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

/* Appends to `ret` the items in `value` that are dropped, or the others. Returns false if the list
 * is malformed. */
static bool select_items(const struct dropping *dropping, struct slice value, bool are_dropped,
                         struct items *ret)
{
    struct items all = {0};
    bool is_valid = value.size == 0 || dropping->format->decode(value, &all);
    for (size_t i = 0; is_valid && i < all.count; i++)
        if (is_dropped(dropping, all.at[i].file) == are_dropped)
            items_add(ret, all.at[i]);
    free(all.at);
    return is_valid;
}

static int edit_removed(void *arg, struct slice value, struct buf *out)
{
    const struct dropping *dropping = arg;
    struct items items = {0};
    bool is_valid = select_items(dropping, value, false, &items);
    for (size_t i = 0; i < dropping->dropped.count; i++)
        items_add(&items, dropping->dropped.at[i]);
    size_t kept = min_size(items.count, REMOVED_SETTINGS_MAX);
    dropping->format->encode(&(struct items){items.at + items.count - kept, kept}, false, out);
    free(items.at);
    return is_valid ? 0 : INTERNAL_RECORD_KEEP;
}

static int edit_list(void *arg, struct slice value, struct buf *out)
{
    const struct dropping *dropping = arg;
    struct items kept = {0};
    bool is_valid = select_items(dropping, value, false, &kept);
    dropping->format->encode(&kept, true, out);
    free(kept.at);
    return is_valid ? 0 : INTERNAL_RECORD_KEEP;
}

static internal_record_done_fn dropping_on_read;

/* Goes on to the next list, or ends. */
static void dropping_on_dropped(void *arg, int error, const char *why, struct slice value)
{
    struct dropping *dropping = arg;
    (void)value;
    blob_unref(&dropping->listed);
    free(dropping->dropped.at);
    dropping->dropped = (struct items){0};
    if (error == 0 && ++dropping->format < formats + ARRAY_COUNT(formats)) {
        internal_record_read(&dropping->face, dropping->format->key, dropping_on_read, dropping);
        return;
    }
    dropping->done(dropping->arg, error, why);
    free(dropping);
}

static void dropping_on_saved(void *arg, int error, const char *why, struct slice value)
{
    struct dropping *dropping = arg;
    if (error < 0)
        dropping_on_dropped(dropping, error, why, value);
    else
        internal_record_update(&dropping->face, dropping->format->key, INTERNAL_RECORD_DURABLE,
                               edit_list, dropping_on_dropped, dropping);
}

static void dropping_on_read(void *arg, int error, const char *why, struct slice value)
{
    struct dropping *dropping = arg;
    if (error == 0) {
        dropping->listed = blob_copy(value);
        select_items(dropping, blob_slice(dropping->listed), true, &dropping->dropped);
    }
    if (dropping->dropped.count == 0)
        dropping_on_dropped(dropping, error, why, value);
    else
        internal_record_update(&dropping->face, dropping->format->removed_key,
                               INTERNAL_RECORD_DURABLE, edit_removed, dropping_on_saved, dropping);
}

void directory_settings_drop(const struct store_face *face, const struct toystore_op *files,
                             size_t count, tree_done_fn *done, void *arg)
{
    struct dropping dropping = {
        .face = *face, .files = files, .count = count, .format = formats, .done = done, .arg = arg};
    internal_record_read(face, formats[0].key, dropping_on_read,
                         base_copy(&dropping, sizeof dropping));
}
