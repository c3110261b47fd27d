/* storage_classes: see storage_classes.h. */
#include "fs/core/classes/storage_classes.h"

#include "fs/core/classes/storage_class_list.h"
#include "fs/core/inodes/inode.h"

#include <stdlib.h>

enum { WRITER_WAIT_MS = 1000 };
#define LIST_AGE_NS (5 * 1000000000ull)

struct classes {
    struct blob *value;
    struct class_list list; /* the decoded storage classes; borrows from `value` */
    struct map by_prefix;
    bool reading;
    uint64_t read_ns; /* when the last read of the list ended; 0: never */
    int error;        /* negative errno of the last read of the list, or 0 */
    struct waitq waiting;
};

static void list_clear(struct classes *classes)
{
    map_free(&classes->by_prefix);
    classes->by_prefix = (struct map){0};
    class_list_free(&classes->list);
    blob_unref(&classes->value);
}

static int list_take(struct classes *classes, struct slice bytes)
{
    struct class_list list;
    if (classes->value && slice_equal(bytes, blob_slice(classes->value)))
        return 0;
    struct blob *value = blob_copy(bytes);
    if (!class_list_decode(blob_slice(value), &list)) {
        blob_unref(&value);
        return -EBADMSG;
    }
    list_clear(classes);
    classes->value = value;
    classes->list = list;
    for (size_t i = 0; i < list.count; i++)
        map_put(&classes->by_prefix, list.items[i].prefix, &list.items[i]);
    return 0;
}

static void list_on_read(void *arg, const struct toystore_result *result)
{
    struct fs *fs = arg;
    struct classes *classes = fs->classes;
    classes->reading = false;
    classes->read_ns = fs_now_ns(fs);
    classes->error = result->status == TOYSTORE_NOT_FOUND ? 0 : error_of(result);
    if (result->status == TOYSTORE_OK && result->version_count > 0)
        classes->error = list_take(classes, slice_from(result->versions[0].value));
    else if (classes->error == 0)
        list_clear(classes);
    waitq_wake(&classes->waiting, classes->error);
}

static void list_read(struct fs *fs, unsigned deadline_ms)
{
    struct toystore_request request = {.type = TOYSTORE_GET,
                                       .key = bytes_of(slice_str(CLASS_LIST_KEY)),
                                       .strict = 1,
                                       .deadline_ms = deadline_ms};
    if (fs->classes->reading)
        return;
    fs->classes->reading = true;
    fs_submit(fs, &request, list_on_read, fs);
}

void classes_read(struct fs *fs, waitq_fn *go, void *arg)
{
    waitq_add(&fs->classes->waiting, go, arg);
    list_read(fs, 0);
}

bool classes_wait(struct content *content, uint64_t end, waitq_fn *go, void *arg)
{
    struct fs *fs = content->fs;
    struct classes *classes = fs->classes;
    if (max_u64(end, content->view.attributes.size) <= INLINE_SIZE_MAX ||
        !fs_allows(fs, PROTOCOL_FRAMES))
        return false;
    if (content->outbox->first_write_ns == 0)
        content->outbox->first_write_ns = fs_now_ns(fs);
    /* After a failure, no writer waits until a read in the background has succeeded. */
    bool waits = classes->read_ns < content->outbox->first_write_ns && classes->error == 0;
    if (waits)
        waitq_add(&classes->waiting, go, arg);
    if (waits || fs_now_ns(fs) - classes->read_ns >= LIST_AGE_NS)
        list_read(fs, WRITER_WAIT_MS);
    return waits;
}

bool classes_is_set(struct fs *fs, struct slice directory)
{
    return map_get(&fs->classes->by_prefix, directory) != NULL;
}

static struct chunk_class class_of(struct fs *fs, struct slice directory)
{
    uint8_t settings[CLASS_SETTINGS] = {CLASS_INHERITED};
    for (unsigned depth = 0; fs->classes->list.count > 0 && depth < DIRECTORY_DEPTH_MAX; depth++) {
        const struct class_item *item = map_get(&fs->classes->by_prefix, directory);
        for (size_t i = 0; item && i < CLASS_SETTINGS; i++)
            if (settings[i] == CLASS_INHERITED)
                settings[i] = item->settings[i];
        if (!directory_step_up(fs, &directory))
            break;
    }
    return (struct chunk_class){.layout = settings[CLASS_LAYOUT] == CLASS_CODED    ? LAYOUT_CODED
                                          : settings[CLASS_LAYOUT] == CLASS_COPIES ? LAYOUT_COPIES
                                                                                   : LAYOUT_DEFAULT,
                                .uncompressed = settings[CLASS_COMPRESSION] == CLASS_OFF};
}

void classes_apply(struct content *content)
{
    struct outbox *outbox = content->outbox;
    outbox->class = class_of(content->fs, outbox->directory ? blob_slice(outbox->directory)
                                                            : key_parent_of(content->key));
}

void classes_new(struct fs *fs)
{
    fs->classes = base_alloc(sizeof *fs->classes);
}

void classes_free(struct fs *fs)
{
    list_clear(fs->classes);
    free(fs->classes);
}
