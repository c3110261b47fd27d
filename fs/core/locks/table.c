/* table: tables of byte-range locks, and the encoding of the lock records that mounts share. */
#include "fs/core/locks/table.h"

#include "base/byte_order.h"

#include <stdlib.h>

/* ---- lock tables ---- */

void lock_table_free(struct lock_table *table)
{
    free(table->items);
    *table = (struct lock_table){0};
}

static void append(struct lock_table *table, const struct lock *lock)
{
    ARRAY_RESERVE(table->items, table->count, table->capacity, 4);
    table->items[table->count++] = *lock;
}

void lock_table_copy(struct lock_table *to, const struct lock_table *from)
{
    to->count = 0;
    for (size_t i = 0; i < from->count; i++)
        append(to, &from->items[i]);
}

static bool overlap(const struct lock *a, const struct lock *b)
{
    return a->flock == b->flock && a->first <= b->last && b->first <= a->last;
}

bool locks_conflict(const struct lock *a, const struct lock *b)
{
    return overlap(a, b) && (a->exclusive || b->exclusive);
}

static bool same_owner(const struct lock *a, const struct lock *b)
{
    return a->flock == b->flock && a->owner == b->owner;
}

const struct lock *lock_table_blocks(const struct lock_table *table, const struct lock *wanted)
{
    for (size_t i = 0; i < table->count; i++)
        if (!same_owner(&table->items[i], wanted) && locks_conflict(&table->items[i], wanted))
            return &table->items[i];
    return NULL;
}

void lock_table_drop(struct lock_table *table, const struct lock *lock)
{
    struct lock_table kept = {0};
    for (size_t i = 0; i < table->count; i++) {
        struct lock before = table->items[i], after = before;
        if (!same_owner(&before, lock) || !overlap(&before, lock)) {
            append(&kept, &before);
            continue;
        }
        if (before.first < lock->first) {
            before.last = lock->first - 1;
            append(&kept, &before);
        }
        if (after.last > lock->last) {
            after.first = lock->last + 1;
            append(&kept, &after);
        }
    }
    lock_table_free(table);
    *table = kept;
}

/* Returns true if `b` starts right after `a` and the two can be merged. Without merging, a process
 * that locks byte after byte would fill the table. */
static bool can_merge(const struct lock *a, const struct lock *b)
{
    return same_owner(a, b) && a->exclusive == b->exclusive && a->handle == b->handle &&
           a->last != UINT64_MAX && a->last + 1 == b->first;
}

static void remove_at(struct lock_table *table, size_t at)
{
    table->count--;
    memmove(&table->items[at], &table->items[at + 1], (table->count - at) * sizeof *table->items);
}

void lock_table_add(struct lock_table *table, const struct lock *lock)
{
    struct lock added = *lock;
    size_t at = 0;
    while (at < table->count && !same_owner(&table->items[at], lock))
        at++;
    lock_table_drop(table, lock); /* does not move the items before `at` */
    while (at < table->count && same_owner(&table->items[at], lock) &&
           table->items[at].first < lock->first)
        at++;
    if (at < table->count && can_merge(&added, &table->items[at])) {
        added.last = table->items[at].last;
        remove_at(table, at);
    }
    if (at > 0 && can_merge(&table->items[at - 1], &added)) {
        added.first = table->items[--at].first;
        remove_at(table, at);
    }
    append(table, &added); /* only to grow the table */
    memmove(&table->items[at + 1], &table->items[at],
            (table->count - 1 - at) * sizeof *table->items);
    table->items[at] = added;
}

/* ---- records: u8 format (1), then entries ---- */

enum { LOCK_FORMAT = 1, ENTRY_SIZE = 42, ENTRY_FLOCK = 4, ENTRY_EXCLUSIVE = 8, ENTRY_BITS = 15 };

void lock_record_free(struct lock_record *record)
{
    free(record->items);
    *record = (struct lock_record){0};
}

void lock_record_add(struct lock_record *record, const struct lock_entry *entry)
{
    if ((record->count & (record->count - 1)) == 0) /* 0, 1, 2, 4 ... */
        record->items =
            base_realloc(record->items, max_size(2 * record->count, 1) * sizeof *record->items);
    record->items[record->count++] = *entry;
}

static bool has_session(const struct lock_entry *entry, const uint8_t session[12])
{
    return memcmp(entry->session, session, sizeof entry->session) == 0;
}

static bool is_free(const struct lock_record *record, const struct lock *wanted)
{
    for (size_t i = 0; i < record->count; i++)
        if (record->items[i].what == LOCK_HELD && locks_conflict(&record->items[i].lock, wanted))
            return false;
    return wanted->owner != 0;
}

void lock_record_grant(struct lock_record *record, const uint8_t own_session[12])
{
    bool single_waiter = record->count > 0;
    for (size_t i = 0; i < record->count; i++) {
        if (record->items[i].what == LOCK_DELEGATED)
            return;
        single_waiter = single_waiter && record->items[i].what == LOCK_WANTED &&
                        has_session(&record->items[i], record->items[0].session);
    }
    if (single_waiter && !has_session(&record->items[0], own_session)) {
        record->items[0].what = LOCK_DELEGATED;
        record->items[0].lock = (struct lock){.owner = 0};
        record->count = 1;
        return;
    }
    for (size_t i = 0; i < record->count; i++) {
        struct lock_entry *entry = &record->items[i];
        if (entry->what == LOCK_WANTED && !has_session(entry, own_session) &&
            is_free(record, &entry->lock))
            entry->what = LOCK_HELD;
    }
}

void lock_record_encode(struct buf *out, const struct lock_record *record)
{
    append_le(out, LOCK_FORMAT, 1);
    for (size_t i = 0; i < record->count; i++) {
        const struct lock_entry *entry = &record->items[i];
        const struct lock *lock = &entry->lock;
        unsigned bits = (unsigned)entry->what | (lock->flock ? ENTRY_FLOCK : 0) |
                        (lock->exclusive ? ENTRY_EXCLUSIVE : 0);
        append_le(out, bits, 1);
        buf_append(out, entry->session, sizeof entry->session);
        append_le(out, lock->owner, 8);
        append_le(out, lock->first, 8);
        append_le(out, lock->last, 8);
        append_le(out, lock->pid, 4);
        append_le(out, 0, 1); /* reserved */
    }
}

static int take_entry(struct slice *in, struct lock_entry *ret)
{
    uint64_t bits = take_le(in, 1);
    *ret = (struct lock_entry){.what = (enum lock_entry_type)(bits & 3)};
    if (bits > ENTRY_BITS || ret->what > LOCK_WANTED)
        return -EINVAL;
    memcpy(ret->session, in->data, sizeof ret->session);
    *in = slice_of(in->data + sizeof ret->session, in->size - sizeof ret->session);
    struct lock *lock = &ret->lock;
    lock->flock = (bits & ENTRY_FLOCK) != 0;
    lock->exclusive = (bits & ENTRY_EXCLUSIVE) != 0;
    lock->owner = take_le(in, 8);
    lock->first = take_le(in, 8);
    lock->last = take_le(in, 8);
    lock->pid = (uint32_t)take_le(in, 4);
    take_le(in, 1);
    return lock->first <= lock->last ? 0 : -EINVAL;
}

int lock_record_decode(struct slice bytes, struct lock_record *ret)
{
    struct lock_record record = {0};
    if (bytes.size == 0 || bytes.data[0] != LOCK_FORMAT || (bytes.size - 1) % ENTRY_SIZE != 0 ||
        bytes.size / ENTRY_SIZE > LOCK_ENTRIES_MAX)
        return -EINVAL;
    struct slice in = slice_of(bytes.data + 1, bytes.size - 1);
    while (in.size > 0) {
        struct lock_entry entry;
        if (take_entry(&in, &entry) < 0) {
            lock_record_free(&record);
            return -EINVAL;
        }
        lock_record_add(&record, &entry);
    }
    *ret = record;
    return 0;
}
