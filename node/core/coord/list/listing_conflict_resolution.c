/* listing_conflict_resolution: completes a page of a directory listing that was merged from several
 * replicas. A name that the members' entries leave in doubt is read with a get, many at a time.
 * Then the caller gets the page, or the next one is requested if this one has no live name. A
 * caller that lists in steps requests that page itself, so that its own deadlines can follow the
 * progress. */
#include "core/coord/list/coord_list.h"
#include "rules/key.h"
#include "wire/client.h"

#include <stdlib.h>
#include <sys/stat.h>

enum { LOOKUPS_MAX = 64 };

struct list_lookup {
    uint64_t list;
    size_t index;
};

void list_lookups_init(struct coord *coord)
{
    pool_init(&coord->list_lookups, sizeof(struct list_lookup), COORD_OPS_MAX);
}

void list_append_key(struct buf *out, const struct coord_list *list, struct slice listed)
{
    key_join(out, list->directory, slice_of(NULL, 0));
    if (list->purpose == LIST_SORTED)
        listing_position_name(out, listed);
    else
        buf_append(out, listed.data, listed.size);
}

/* ---- gets ---- */

static void take_result(struct coord_list *list, struct toystore_entry *entry,
                        const struct toystore_result *result)
{
    if (result->status == TOYSTORE_OK) {
        entry->kind = result->versions[0].kind;
        entry->op = result->versions[0].op;
        entry->attributes = result->versions[0].attributes;
        entry->siblings = result->version_count > 1;
        list->sloppy = list->sloppy || result->sloppy;
    } else if (result->status == TOYSTORE_NOT_FOUND) {
        entry->kind = TOYSTORE_TOMBSTONE;
    } else {
        list->lookup_failed = true;
    }
}

static void lookup_on_result(struct core *core, uint64_t handle,
                             const struct toystore_result *result)
{
    struct list_lookup lookup = *(struct list_lookup *)pool_get(&core->coord->list_lookups, handle);
    struct coord_list *list = list_find(core, lookup.list);
    pool_delete(&core->coord->list_lookups, handle);
    if (list == NULL)
        return;
    take_result(list, &list->entries[lookup.index], result);
    list->lookups--;
    if (!list->is_starting_lookups)
        list_move(core, list, LIST_RESOLVE);
}

static void lookup_start(struct core *core, struct coord_list *list, size_t index)
{
    pool_handle handle;
    struct list_lookup *lookup = pool_new(&core->coord->list_lookups, &handle);
    struct buf key = {0};
    if (lookup == NULL) {
        list->lookup_failed = true;
        return;
    }
    *lookup = (struct list_lookup){list->op.handle, index};
    list_append_key(&key, list, slice_public(list->entries[index].name));
    struct toystore_request get = {
        .type = TOYSTORE_GET,
        .key = slice_to_public(arena_copy(&list->arena, buf_slice(&key))),
        .strict = list->doubts[index] == DOUBT_DELETION ? list->strict : 0,
        .deadline_ms = until_ms(core, list->deadline_us, GET_DEADLINE_MS)};
    buf_free(&key);
    list->lookups++;
    coord_get(core, &get, lookup_on_result, handle);
}

/* ---- the page ---- */

/* Replaces the S3 sort key in entry->name with the file name. Returns false if the entry must be
 * dropped, because it is a file at a directory's sort key, or the reverse. */
static bool finish_sorted_entry(struct coord_list *list, struct toystore_entry *entry)
{
    struct slice position = slice_public(entry->name);
    bool is_directory = listing_position_is_directory(position);
    uint32_t moving = entry->attributes.flags & TOYSTORE_FLAG_MOVING;
    struct buf name = {0};
    if (moving == 0 && (entry->kind == TOYSTORE_DIRECTORY) != is_directory)
        return false;
    listing_position_name(&name, position);
    *entry = (struct toystore_entry){
        .name = slice_to_public(arena_copy(&list->arena, buf_slice(&name))),
        .kind = entry->kind,
        .attributes = {.mode = entry->attributes.mode & S_IFMT, .flags = moving}};
    if (moving != 0 && !is_directory) {
        entry->kind = TOYSTORE_FILE;
        entry->attributes.mode = S_IFREG;
    }
    buf_free(&name);
    return true;
}

static void keep_live_entries(struct coord_list *list)
{
    size_t kept = 0;
    for (size_t i = 0; i < list->entry_count; i++)
        if (list->entries[i].kind != TOYSTORE_TOMBSTONE &&
            (list->purpose != LIST_SORTED || finish_sorted_entry(list, &list->entries[i])))
            list->entries[kept++] = list->entries[i];
    list->entry_count = kept;
}

/* Answers with one nameless tombstone, behind whose cookie the caller goes on. */
static void finish_step(struct core *core, struct coord_list *list)
{
    free(list->entries);
    list->entries = base_alloc(sizeof *list->entries);
    list->entry_count = list->entry_capacity = 1;
    list->entries[0] =
        (struct toystore_entry){.name = slice_to_public(slice_str("")),
                                .kind = TOYSTORE_TOMBSTONE,
                                .cookie = (page_of_cookie(list->after) << PAGE_SHIFT) - 1};
    list_finish(core, list, TOYSTORE_OK);
}

/* A caller expects a small directory in one page, whatever was deleted from it. One that lists in
 * steps has deadlines of its own, and gets what has been found in half of the time. */
static bool fills_page(const struct core *core, const struct coord_list *list)
{
    return list->purpose == LIST_CURRENT && list->is_short && list->more && list->entry_count > 0 &&
           (!list->is_in_steps || core->now_us < list->begun_us + 1000ULL * list->deadline_ms / 2);
}

static void page_end(struct core *core, struct coord_list *list)
{
    if (list->purpose != LIST_SNAPSHOT)
        keep_live_entries(list);
    if (fills_page(core, list)) {
        if (!list->is_in_steps)
            list_restart_deadline(core, list);
        list->resolve_at = list->entry_count;
        list_move(core, list, LIST_ASK);
        return;
    }
    if (list->entry_count > 0 || !list->more || list->purpose == LIST_SORTED ||
        list->purpose == LIST_PREFETCH) {
        list_finish(core, list, TOYSTORE_OK);
        return;
    }
    if (list->is_in_steps && list->page_limit == LIST_ENTRIES_MAX &&
        page_of_cookie(list->after) > list->first_page) {
        finish_step(core, list);
        return;
    }
    if (list->page_limit == LIST_ENTRIES_MAX)
        list_restart_deadline(core, list);
    list->resolve_at = 0;
    list->page_limit = LIST_ENTRIES_MAX;
    list_move(core, list, LIST_ASK);
}

void list_resolve(struct core *core, struct operation *operation)
{
    struct coord_list *list = list_of(operation);
    list->is_starting_lookups = true; /* a get may end at once */
    for (; list->resolve_at < list->entry_count && list->lookups < LOOKUPS_MAX &&
           !list->lookup_failed;
         list->resolve_at++)
        if (list->doubts[list->resolve_at] != DOUBT_NOTHING)
            lookup_start(core, list, list->resolve_at);
    list->is_starting_lookups = false;
    if (list->lookup_failed)
        list_finish(core, list, TOYSTORE_UNAVAILABLE);
    else if (list->lookups == 0)
        page_end(core, list);
}
