/* Encodes and edits the log of administrative changes; see admin_change_log.h. */
#include "rules/admin_change_log.h"

#include "base/utf8.h"
#include "wire/messages.h"

#include <stdio.h>
#include <stdlib.h>

void admin_list_free(struct admin_list *list)
{
    free(list->entries);
    *list = (struct admin_list){0};
}

bool admin_list_decode(struct slice bytes, struct admin_list *ret)
{
    struct admin_record record;
    *ret = (struct admin_list){0};
    if (!admin_record_decode(bytes, &record) || record.entries.count > ADMIN_ENTRIES_MAX)
        return false;
    struct cursor cursor = cursor_of(record.entries.items);
    *ret = (struct admin_list){base_alloc(ADMIN_ENTRIES_MAX * sizeof *ret->entries),
                               record.entries.count, record.last_number, record.dropped_layout};
    for (size_t i = 0; i < ret->count; i++) {
        if (!admin_entry_read(&cursor, &ret->entries[i])) {
            admin_list_free(ret);
            return false;
        }
    }
    return true;
}

void admin_list_encode(const struct admin_list *list, struct buf *out)
{
    struct buf entries = {0};
    for (size_t i = 0; i < list->count; i++)
        admin_entry_encode(&entries, &list->entries[i]);
    admin_record_encode(
        out, &(struct admin_record){.last_number = list->last_number,
                                    .dropped_layout = list->dropped_layout,
                                    .entries = {(uint32_t)list->count, buf_slice(&entries)}});
    buf_free(&entries);
}

static struct admin_entry *find_entry(const struct admin_list *list, uint64_t id)
{
    for (size_t i = 0; i < list->count; i++)
        if (list->entries[i].id == id)
            return &list->entries[i];
    return NULL;
}

bool admin_list_add(struct admin_list *list, const struct admin_entry *entry)
{
    struct admin_entry *same = find_entry(list, entry->id);
    if (same != NULL && same->revision >= entry->revision)
        return false;
    if (same != NULL) {
        same->revision = entry->revision;
        same->text = entry->text;
        return true;
    }
    /* Every node reports a layout, and one that was down may do so much later. */
    if (entry->layout != 0 && entry->layout <= list->dropped_layout)
        return false;
    if (list->entries == NULL)
        list->entries = base_alloc(ADMIN_ENTRIES_MAX * sizeof *list->entries);
    if (list->count == ADMIN_ENTRIES_MAX) {
        list->dropped_layout = (uint32_t)max_u64(list->dropped_layout, list->entries[0].layout);
        memmove(list->entries, list->entries + 1, --list->count * sizeof *list->entries);
    }
    list->entries[list->count] = *entry;
    list->entries[list->count++].number = ++list->last_number;
    return true;
}

void admin_text_shorten(struct slice text, char ret[ADMIN_TEXT_MAX + 1])
{
    size_t head = text.size, tail = text.size; /* the text between them is left out */
    if (text.size > ADMIN_TEXT_MAX) {
        size_t half = ADMIN_TEXT_MAX / 2 - 2;
        head = utf8_round_down(text, half);
        tail = utf8_round_up(text, text.size - half);
    }
    const char *bytes = text.size > 0 ? (const char *)text.data : "";
    snprintf(ret, ADMIN_TEXT_MAX + 1, "%.*s%s%.*s", (int)head, bytes, head < tail ? "..." : "",
             (int)(text.size - tail), bytes + tail);
}
