/* Derives the history of a key from its version list and its visible file; see list.h. */
#include "vfs/versions/list.h"

#include <stdlib.h>

enum { NS_PER_MS = 1000000 };

bool version_lock_holds(const struct version_lock *lock, int64_t now_ns, bool bypass_governance)
{
    if (lock->legal_hold)
        return true;
    if (lock->mode == RETENTION_NONE || (lock->mode == RETENTION_GOVERNANCE && bypass_governance))
        return false;
    return now_ns == 0 || lock->until_ms > now_ns / NS_PER_MS;
}

bool version_retention_covers(const struct version_lock *lock, const struct version_lock *other,
                              int64_t now_ns)
{
    struct version_lock retention = {.mode = other->mode, .until_ms = other->until_ms};
    return !version_lock_holds(&retention, now_ns, false) ||
           ((lock->mode == other->mode || lock->mode == RETENTION_COMPLIANCE) &&
            lock->until_ms >= other->until_ms);
}

/* Clients order versions by their milliseconds, so the time must follow that of `below`. But if
 * `below` is further ahead than two nodes' clocks can differ, its time is wrong, and is ignored. */
int64_t version_time_after(const struct object_version *below, int64_t time_ns)
{
    const int64_t skew_max_ns = INT64_C(30) * 60 * 1000 * NS_PER_MS;
    int64_t below_ms = below->created_ns / NS_PER_MS;
    bool is_behind = time_ns > 0 && time_ns / NS_PER_MS <= below_ms &&
                     below->created_ns - time_ns < skew_max_ns && below_ms < INT64_MAX / NS_PER_MS;
    return is_behind ? (below_ms + 1) * NS_PER_MS : time_ns;
}

bool intent_has_happened(const struct intent *intent, const struct visible_file *file)
{
    if (intent->kind == INTENT_REMOVES)
        return file->kind != VISIBLE_FILE;
    return intent->kind == INTENT_SHOWS && op_equal(&file->identity, &intent->shown);
}

static enum entry_state state_after(enum entry_state state, bool has_happened)
{
    if (state != ENTRY_ADDED && state != ENTRY_REMOVED)
        return state;
    return (state == ENTRY_ADDED) == has_happened ? ENTRY_STORED : ENTRY_TRASH;
}

void version_list_resolve(struct version_list *list, bool has_happened)
{
    size_t kept = 0;
    for (size_t i = 0; i < list->count; i++) {
        struct list_entry entry = list->entries[i];
        entry.state = state_after(entry.state, has_happened);
        if (entry.state != ENTRY_TRASH || !entry.version.is_marker)
            list->entries[kept++] = entry;
    }
    list->count = kept;
    list->intent = (struct intent){0};
}

struct list_entry *version_list_find(const struct version_list *list,
                                     const struct toystore_op *identity)
{
    for (size_t i = list->count; i-- > 0;)
        if (op_equal(&list->entries[i].version.identity, identity))
            return &list->entries[i];
    return NULL;
}

struct list_entry *version_list_stored(const struct version_list *list, const struct version_id *id)
{
    for (size_t i = list->count; i-- > 0;) {
        struct list_entry *entry = &list->entries[i];
        if (entry->state == ENTRY_STORED && (!id || version_id_equal(&entry->version.id, id)))
            return entry;
    }
    return NULL;
}

const struct object_version *version_history_find(const struct version_history *history,
                                                  const struct version_id *id)
{
    for (size_t i = 0; i < history->count; i++)
        if (version_id_equal(&history->versions[i].id, id))
            return &history->versions[i];
    return NULL;
}

void version_history_free(struct version_history *history)
{
    free(history->versions);
    arena_free(&history->arena);
    *history = (struct version_history){0};
}

/* Makes `version` the newest of the history, and removes `replaced` unless that is NULL. */
static void history_push(struct version_history *history, struct object_version version,
                         const struct object_version *replaced)
{
    size_t above = replaced ? (size_t)(replaced - history->versions) : history->count++;
    memmove(history->versions + 1, history->versions, above * sizeof version);
    history->versions[0] = version;
}

/* Adds the visible file as the current version. A file that is no copy of a stored version keeps
 * the ID of its stamp if that is free, and is otherwise the null version. It hides a stored null
 * version, which the next change drops, unless that has ever been locked. */
static void history_add_file(struct version_history *history, const struct visible_file *file)
{
    struct object_version current = {.id = file->id,
                                     .created_ns = file->added_ns,
                                     .size = file->size,
                                     .identity = file->version};
    const struct object_version *same = version_history_find(history, &current.id);
    if (history->count > 0 && !op_equal(&history->versions[0].identity, &file->identity))
        history->replaced_ns = file->placed_ns;
    if (same && op_equal(&same->identity, &file->identity)) {
        history_push(history, *same, same);
        return;
    }
    if (same) {
        current.id = (struct version_id){{0}};
        same = version_history_find(history, &current.id);
    }
    if (same && (same->lock.mode != RETENTION_NONE || same->lock.legal_hold)) {
        current.id = version_id_of_op(&file->version);
        same = NULL;
    }
    if (same)
        history->hidden = *same;
    history_push(history, current, same);
}

void version_history_of_list(const struct version_list *list, const struct visible_file *file,
                             struct version_history *ret)
{
    bool has_happened = intent_has_happened(&list->intent, file);
    *ret =
        (struct version_history){.versions = base_alloc((list->count + 1) * sizeof *ret->versions)};
    for (size_t i = list->count; i-- > 0;) {
        struct object_version version = list->entries[i].version;
        ret->is_untidy = ret->is_untidy || list->entries[i].state == ENTRY_TRASH;
        if (state_after(list->entries[i].state, has_happened) != ENTRY_STORED)
            continue;
        struct slice place = slice_of(version.place, strlen(version.place) + 1);
        version.place = place.size > 1 ? (const char *)arena_copy(&ret->arena, place).data : "";
        ret->versions[ret->count++] = version;
    }
    ret->is_untidy = ret->is_untidy || list->intent.kind != INTENT_NONE;
}

void version_history_derive(const struct version_list *list, const struct visible_file *file,
                            struct version_history *ret)
{
    version_history_of_list(list, file, ret);
    if (file->kind == VISIBLE_FILE) {
        ret->file_version = file->version;
        history_add_file(ret, file);
    } else if (ret->count > 0 && !ret->versions[0].is_marker) {
        struct object_version marker = {.id = version_id_implied(),
                                        .is_marker = true,
                                        .created_ns = file->added_ns,
                                        .identity = ret->versions[0].identity};
        history_push(ret, marker, NULL);
    }
}
