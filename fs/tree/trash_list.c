/* The record of trees in the trash; see trash_list.h. */
#include "tree/trash_list.h"

#include "wire/cursor.h"
#include "wire/pack.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <toystore/toystore.h>

enum { FIELDS = 8 };

static_assert((TOYSTORE_KEY_SIZE_MAX + TRASH_FAILURE_SIZE_MAX + 9 * FIELDS) * TRASH_ENTRIES_MAX <
                  TOYSTORE_VALUE_SIZE_MAX,
              "a full list fits into its record");

static bool read_entry(struct cursor *cursor, struct trash_entry *ret)
{
    uint32_t fields = 0;
    uint64_t kind = 0;
    bool is_valid = cursor_array(cursor, &fields) && fields >= FIELDS &&
                    cursor_u64(cursor, &ret->id) && cursor_u64(cursor, &kind) &&
                    cursor_u64(cursor, &ret->owner) && cursor_u64(cursor, &ret->beat) &&
                    cursor_u64(cursor, &ret->removed) && cursor_u64(cursor, &ret->progress_s) &&
                    cursor_bytes(cursor, &ret->path) && cursor_bytes(cursor, &ret->failure);
    for (; is_valid && fields > FIELDS; fields--)
        is_valid = cursor_skip(cursor, NULL);
    ret->kind = kind == TRASH_COPY ? TRASH_COPY : TRASH_TREE;
    return is_valid && ret->id != 0 && kind <= TRASH_COPY &&
           ret->path.size <= TOYSTORE_KEY_SIZE_MAX && ret->failure.size <= TRASH_FAILURE_SIZE_MAX;
}

bool trash_list_decode(struct slice value, struct trash_list *ret)
{
    struct cursor cursor = cursor_of(value.size > 0 ? value : slice_str(""));
    ret->count = 0;
    while (cursor.at < cursor.end) {
        if (ret->count == TRASH_ENTRIES_MAX || !read_entry(&cursor, &ret->entries[ret->count]))
            return false;
        ret->count++;
    }
    return true;
}

void trash_list_encode(const struct trash_list *list, struct buf *out)
{
    for (size_t i = 0; i < list->count; i++) {
        const struct trash_entry *entry = &list->entries[i];
        pack_array(out, FIELDS);
        pack_u64(out, entry->id);
        pack_u64(out, entry->kind);
        pack_u64(out, entry->owner);
        pack_u64(out, entry->beat);
        pack_u64(out, entry->removed);
        pack_u64(out, entry->progress_s);
        pack_bytes(out, entry->path);
        pack_bytes(out, entry->failure);
    }
}

struct trash_entry *trash_list_find(struct trash_list *list, uint64_t id)
{
    for (size_t i = 0; i < list->count; i++)
        if (list->entries[i].id == id)
            return &list->entries[i];
    return NULL;
}

bool trash_list_add(struct trash_list *list, const struct trash_entry *entry)
{
    size_t trees = 0;
    assert(entry->id != 0 && trash_list_find(list, entry->id) == NULL);
    assert(entry->path.size <= TOYSTORE_KEY_SIZE_MAX);
    for (size_t i = 0; i < list->count; i++)
        trees += list->entries[i].kind == TRASH_TREE;
    if (list->count == TRASH_ENTRIES_MAX || (entry->kind == TRASH_TREE && trees >= TRASH_TREES_MAX))
        return false;
    list->entries[list->count++] = *entry;
    return true;
}

void trash_list_remove(struct trash_list *list, uint64_t id)
{
    struct trash_entry *entry = trash_list_find(list, id);
    if (entry != NULL)
        memmove(entry, entry + 1, (size_t)(&list->entries[--list->count] - entry) * sizeof *entry);
}

void trash_name_format(uint64_t id, char ret[TRASH_NAME_SIZE])
{
    snprintf(ret, TRASH_NAME_SIZE, "%016" PRIx64, id);
}

uint64_t trash_name_parse(const char *name)
{
    char again[TRASH_NAME_SIZE];
    uint64_t id = strtoull(name, NULL, 16);
    trash_name_format(id, again);
    return strcmp(again, name) == 0 ? id : 0;
}
