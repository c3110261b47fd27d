/* trash: the part of a verdict about trees that have been removed, and are not freed yet. */
#include "verdict/verdict_priv.h"

#include "tree/trash_list.h"

#include <inttypes.h>
#include <stdlib.h>

enum { STUCK_S = 3600, WARNINGS_MAX = 5 };

static void warn_of(struct judgement *judgement, const struct trash_entry *entry, const char *path)
{
    char *failure = base_string(entry->failure);
    warning_add(judgement, KIND_removal_stuck, WARNING_PLAIN, NULL,
                "the space of %s has not been freed for an hour%s%s" REMEDY "%s", path,
                *failure != '\0' ? ": " : "", quote_text(failure),
                *failure != '\0'
                    ? "bring back any absent node or disk, or else run toystore repair"
                    : "check that a storage node with this release runs as toystored or a mount");
    free(failure);
}

/* A record that cannot be read gives null. Another warning says so if no record can. */
void judge_trash(struct judgement *judgement)
{
    const struct verdict_record *stored = &judgement->evidence->records->items[RECORD_TRASH];
    struct trash_list *list = base_alloc(sizeof *list);
    bool is_known =
        stored->state == RECORD_ABSENT ||
        (stored->state == RECORD_FOUND && trash_list_decode(buf_slice(&stored->value), list));
    struct arena *arena = judgement->arena;
    judgement->report.trash.is_known = is_known;
    for (size_t i = 0; is_known && i < list->count; i++) {
        const struct trash_entry *entry = &list->entries[i];
        if (entry->kind != TRASH_TREE)
            continue;
        char *path = arena_string(arena, entry->path);
        char *name =
            arena_string(arena, slice_str(*path != '\0' ? warning_path(path) : "a removed tree"));
        *REPORT_APPEND(arena, &judgement->report.trash) = (struct trash_info){
            .path = {.value = string_of_bytes(arena, path), .is_known = *path != '\0'},
            .freed = min_u64(entry->removed, INT64_MAX),
            .text =
                arena_format(arena, "freeing %s: %" PRIu64 " names so far", name, entry->removed)};
        if (judgement->now_s > STUCK_S &&
            entry->progress_s < (uint64_t)judgement->now_s - STUCK_S &&
            warning_count(judgement, "removal_stuck") < WARNINGS_MAX)
            warn_of(judgement, entry, name);
    }
    free(list);
}
