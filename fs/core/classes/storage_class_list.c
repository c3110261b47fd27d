/* The encoding of the list of storage classes; see storage_class_list.h. */
#include "fs/core/classes/storage_class_list.h"

#include "wire/messages.h"
#include "wire/pack.h"

#include <stdlib.h>

enum { ITEM_FIELDS = 4, SETTING_VALUE_MAX = 2 };

const char *const class_words[CLASS_SETTINGS][3] = {
    [CLASS_LAYOUT] = {"layout", [CLASS_COPIES] = "copies", [CLASS_CODED] = "coded"},
    [CLASS_COMPRESSION] = {"compress", [CLASS_ON] = "on", [CLASS_OFF] = "off"},
    [CLASS_SNAPSHOTS] = {"snapshots", [CLASS_ON] = "on", [CLASS_OFF] = "off"},
};

uint8_t class_value_of(enum class_setting setting, const char *word)
{
    for (size_t value = 1; word && value < ARRAY_COUNT(class_words[setting]); value++)
        if (strcmp(word, class_words[setting][value]) == 0)
            return (uint8_t)value;
    return CLASS_INHERITED;
}

static bool item_decode(struct cursor *cursor, struct class_item *ret)
{
    uint32_t count = 0;
    if (!cursor_array(cursor, &count) || count != ITEM_FIELDS ||
        !wire_get_OPID(cursor, &ret->file) || !cursor_bytes(cursor, &ret->prefix) ||
        !cursor_bytes(cursor, &ret->path) || !cursor_array(cursor, &count) ||
        count > CLASS_SETTINGS)
        return false;
    for (uint32_t i = 0; i < count; i++) {
        uint64_t value = 0;
        if (!cursor_u64(cursor, &value) || value > SETTING_VALUE_MAX)
            return false;
        ret->settings[i] = (uint8_t)value;
    }
    return true;
}

bool class_list_decode(struct slice bytes, struct class_list *ret)
{
    struct cursor cursor = cursor_of(bytes);
    uint32_t count = 0;
    *ret = (struct class_list){0};
    if (!cursor_array(&cursor, &count) || count > CLASSES_MAX)
        return false;
    ret->items = base_alloc((count + 1) * sizeof *ret->items);
    while (ret->count < count && item_decode(&cursor, &ret->items[ret->count]))
        ret->count++;
    bool valid = ret->count == count && cursor.at == cursor.end;
    if (!valid)
        class_list_free(ret);
    return valid;
}

void class_list_encode(struct buf *out, const struct class_list *list)
{
    pack_array(out, (uint32_t)list->count);
    for (size_t i = 0; i < list->count; i++) {
        const struct class_item *item = &list->items[i];
        pack_array(out, ITEM_FIELDS);
        wire_put_OPID(out, item->file);
        pack_bytes(out, item->prefix);
        pack_bytes(out, item->path);
        pack_array(out, CLASS_SETTINGS);
        for (size_t setting = 0; setting < CLASS_SETTINGS; setting++)
            pack_u64(out, item->settings[setting]);
    }
}

void class_list_free(struct class_list *list)
{
    free(list->items);
    *list = (struct class_list){0};
}
