/* findings: turns the suspects of the last pass into findings, one for each kind and path. A
 * suspect that no name in the scope leads to is none. */
#include "core/check/check_priv.h"

#include "rules/annex.h"

#include <stdlib.h>

struct finding {
    struct check_finding item;
    view_set views;
};

struct collector {
    struct check *check;
    struct map by_path; /* kind and path -> struct finding */
    view_set listed;
};

static void add(struct collector *collector, const struct suspect *suspect, struct slice path,
                struct slice entry, view_set views)
{
    struct arena *arena = &collector->check->arena;
    struct buf id = {0};
    buf_append(&id, &(uint8_t){(uint8_t)suspect->kind}, 1);
    buf_append(&id, path.data, path.size);
    struct finding *finding = map_get(&collector->by_path, buf_slice(&id));
    if (finding == NULL) {
        finding = base_alloc(sizeof *finding);
        finding->item = (struct check_finding){.kind = suspect->kind,
                                               .path = arena_copy(arena, path),
                                               .have = UINT64_MAX,
                                               .key = arena_copy(arena, suspect->key),
                                               .version = suspect->version,
                                               .entry = arena_copy(arena, entry)};
        map_put(&collector->by_path, buf_slice(&id), finding);
    }
    finding->views |= views;
    if (suspect->kind == CHECK_LOST)
        lost_files_note(collector->check, suspect->key, path, (views & VIEW_LIVE) != 0);
    if (suspect->have < finding->item.have) {
        finding->item.have = suspect->have;
        finding->item.want = suspect->want;
    }
    silent_mounts_describe(collector->check, suspect, &finding->item);
    buf_free(&id);
}

/* A name has other paths in the snapshots from before a directory above it was renamed. */
static void add_name(struct collector *collector, const struct suspect *suspect,
                     const struct directory_node *parent, struct slice name, view_set views)
{
    struct buf entry = {0}, path = {0};
    key_join(&entry, parent->prefix, name);
    views &= parent->in_scope & collector->listed;
    while (views != 0) {
        path.size = 0;
        view_set shown = directory_path(parent, views, &path);
        assert(shown != 0 && (shown & ~views) == 0);
        buf_append(&path, "/", path.size > 0);
        buf_append(&path, name.data, name.size);
        add(collector, suspect, buf_slice(&path), buf_slice(&entry), shown);
        views &= ~shown;
    }
    buf_free(&entry);
    buf_free(&path);
}

static void add_suspect(struct collector *collector, const struct suspect *suspect)
{
    struct check *check = collector->check;
    /* Repairs act on findings, so each one was seen in the same views by every pass. */
    assert(suspect->pass == CHECK_PASSES && suspect->views != 0);
    if (suspect->kind == CHECK_UNREFERENCED) {
        check->result.summary.unreferenced_chunks++;
        check->result.summary.unreferenced_bytes += suspect->have;
        return;
    }
    if (suspect->kind == CHECK_UNREACHABLE_DIRECTORY ||
        (suspect->kind == CHECK_UNREACHABLE_FILE && suspect->entry.size == 0)) {
        add(collector, suspect, suspect->key, suspect->entry, VIEW_LIVE);
        return;
    }
    if (suspect->entry.size > 0) {
        add_name(collector, suspect,
                 directories_get(&check->directories, key_parent(suspect->entry)),
                 key_name(suspect->entry), suspect->views);
        return;
    }
    view_set named = 0;
    const struct suspect_file *file = suspects_find_file(&check->suspects, &suspect->file);
    assert(file != NULL);
    for (const struct reference *name = file->names; name != NULL; name = name->next) {
        struct buf shown = {0};
        const char *suffix = name->name + strlen(name->name) + 1;
        buf_append(&shown, name->name, strlen(name->name));
        buf_append(&shown, suffix, strlen(suffix));
        add_name(collector, suspect, name->parent, buf_slice(&shown), name->views & suspect->views);
        buf_free(&shown);
        named |= name->views;
    }
    char text[PART_KEY_SIZE_MAX];
    if ((suspect->views & VIEW_LIVE & ~named) && check_is_whole(check))
        add(collector, suspect, slice_public(key_part(text, KEY_FILES, &suspect->file, NULL)),
            slice_of(NULL, 0), VIEW_LIVE);
}

static int finding_compare(const void *a, const void *b)
{
    const struct check_finding *x = a, *y = b;
    return x->kind != y->kind ? compare_u64(x->kind, y->kind) : slice_compare(x->path, y->path);
}

static uint64_t *counter_of(struct check_summary *summary, uint32_t kind)
{
    return kind == CHECK_LOST          ? &summary->lost
           : kind == CHECK_UNAVAILABLE ? &summary->unavailable
           : kind == CHECK_DEGRADED    ? &summary->degraded
           : kind == CHECK_WRONG_LINKS ? &summary->wrong_links
                                       : &summary->unreachable;
}

/* Suspects that were not followed may be damage. That is settled only by a finding of their kind.
 */
static void note_overflow(struct check *check)
{
    struct check_summary *summary = &check->result.summary;
    for (unsigned kind = 0; kind < CHECK_KINDS; kind++) {
        if (!check->suspects.overflowed[kind])
            continue;
        summary->truncated = true;
        if (kind != CHECK_UNREFERENCED && *counter_of(summary, kind) == 0)
            check_fail(check, "too many files changed during the check; repeat it");
    }
}

void findings_make(struct check *check, view_set listed)
{
    struct collector collector = {.check = check, .listed = listed};
    struct check_result *result = &check->result;
    assert(check->problem[0] == '\0' && result->finding_count == 0);
    assert((listed & VIEW_LIVE) != 0 && (listed & ~check->views.all) == 0);
    MAP_EACH(entry, &check->suspects.all)
    add_suspect(&collector, entry->value);
    struct check_finding *items =
        arena_alloc(&check->arena, (collector.by_path.count + 1) * sizeof *items);
    MAP_EACH(entry, &collector.by_path)
    {
        struct finding *finding = entry->value;
        struct buf names = {0};
        finding->item.live = (finding->views & VIEW_LIVE) != 0;
        finding->item.snapshots.count = views_name(&check->views, finding->views, &names);
        finding->item.snapshots.items = arena_copy(&check->arena, buf_slice(&names));
        items[result->finding_count++] = finding->item;
        if (finding->item.kind != CHECK_UNREACHABLE_FILE ||
            (finding->item.want == NAMELESS_FILE && finding->item.have == 0))
            ++*counter_of(&result->summary, finding->item.kind);
        buf_free(&names);
        free(finding);
    }
    map_free(&collector.by_path);
    qsort(items, result->finding_count, sizeof *items, finding_compare);
    result->findings = items;
    for (size_t i = 0; i < check->views.settings.snapshot_count; i++)
        result->summary.snapshots += (uint64_t)(listed >> i & 1);
    note_overflow(check);
}
