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

static json_t *describe(const struct trash_entry *entry, const char *path, const char *name)
{
    return json_pack("{s:o, s:I, s:o}", "path",
                     *path != '\0' ? string_of_bytes(path) : null_value(), "freed",
                     (json_int_t)entry->removed, "text",
                     json_sprintf("freeing %s: %" PRIu64 " names so far", name, entry->removed));
}

/* A record that cannot be read gives null. Another warning says so if no record can. */
void judge_trash(struct judgement *judgement)
{
    const struct verdict_record *stored = &judgement->evidence->records->items[RECORD_TRASH];
    struct trash_list *list = base_alloc(sizeof *list);
    bool is_known =
        stored->state == RECORD_ABSENT ||
        (stored->state == RECORD_FOUND && trash_list_decode(buf_slice(&stored->value), list));
    json_t *trees = is_known ? json_array() : null_value();
    for (size_t i = 0; is_known && i < list->count; i++) {
        const struct trash_entry *entry = &list->entries[i];
        if (entry->kind != TRASH_TREE)
            continue;
        char *path = base_string(entry->path);
        char *name = base_string(slice_str(*path != '\0' ? warning_path(path) : "a removed tree"));
        json_array_append_new(trees, describe(entry, path, name));
        if (judgement->now_s > STUCK_S &&
            entry->progress_s < (uint64_t)judgement->now_s - STUCK_S &&
            warning_count(judgement, "removal_stuck") < WARNINGS_MAX)
            warn_of(judgement, entry, name);
        free(name);
        free(path);
    }
    json_object_set_new(judgement->verdict->json, "trash", trees);
    free(list);
}
