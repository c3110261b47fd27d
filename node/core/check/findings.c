/* findings: the job that turns the suspects of the last pass into findings, one for each kind and
 * path. A suspect is dropped if no name in the checked directory leads to it.
 *
 * All findings are counted. They are listed only up to a size, of which the worst kinds get most.
 */
#include "core/check/check_priv.h"

#include <stdlib.h>

enum {
    LIST_BUFFERS = 64, /* the size of the list, in sorters' buffers */
    LIST_BYTES_MIN = 64 << 10,
    LIST_SHARES = 32,     /* each rank leaves one share to each later rank */
    LOST_FILE_BYTES = 128 /* that lost_files.c takes for a file, besides its path */
};

/* Findings are ranked by their kind. Files without a name that are no damage come last. */
enum { RANK_NO_DAMAGE = CHECK_UNREFERENCED };

/* One suspect at one path. The key of its record is the rank and the path. In the value, the key
 * and the entry of the finding follow. */
struct sighting {
    view_set views;
    struct op_id version;
    uint64_t have, want;
    uint32_t kind, key_size;
};

struct collector {
    struct check *check;
    struct sorter by_path;
    /* Problems that concern all names of the current file, merged into one of each kind. */
    struct suspect of_file[CHECK_KINDS];
    struct buf keys[CHECK_KINDS];
    view_set named;
};

/* ---- from suspects to paths ---- */

static void add(struct collector *collector, const struct suspect *suspect, struct slice path,
                struct slice entry, view_set views)
{
    struct check_finding item = {
        .have = suspect->have, .version = suspect->version, .entry = entry};
    if (!silent_mounts_describe(collector->check, suspect, &item)) {
        collector->check->suspects.overflowed[suspect->kind] = true;
        return;
    }
    struct sighting sighting = {.views = views,
                                .version = item.version,
                                .have = item.have,
                                .want = suspect->want,
                                .kind = suspect->kind,
                                .key_size = (uint32_t)suspect->key.size};
    bool is_damage = suspect->kind != CHECK_UNREACHABLE_FILE ||
                     (suspect->want == NAMELESS_FILE && item.have == 0);
    struct buf key = {0};
    buf_append(&key, &(uint8_t){is_damage ? (uint8_t)suspect->kind : RANK_NO_DAMAGE}, 1);
    buf_append(&key, path.data, path.size);
    SORTER_ADD(&collector->by_path, buf_slice(&key), BYTES_OF(sighting), suspect->key, item.entry);
    buf_free(&key);
}

/* A name has other paths in the snapshots from before a directory above it was renamed. */
static void add_name(struct collector *collector, const struct suspect *suspect, struct slice entry,
                     view_set views)
{
    struct directory_table *table = &collector->check->directories.table;
    struct directory_node parent;
    struct buf path = {0};
    if (views == 0 || !directory_find(table, key_parent(entry), &parent))
        return;
    views &= parent.in_scope & collector->check->listed;
    while (views != 0) {
        path.size = 0;
        view_set shown = directory_path(table, parent, views, &path);
        assert(shown != 0 && (shown & ~views) == 0);
        buf_append(&path, "/", path.size > 0);
        buf_append(&path, key_name(entry).data, key_name(entry).size);
        add(collector, suspect, buf_slice(&path), entry, shown);
        views &= ~shown;
    }
    buf_free(&path);
}

/* The key with the fewest copies stands for the others, by preference one of the live version. */
static void merge_into_file(struct collector *collector, const struct suspect *suspect)
{
    struct suspect *merged = &collector->of_file[suspect->kind];
    struct buf *key = &collector->keys[suspect->kind];
    view_set views = merged->views | suspect->views;
    assert(suspect->file.sequence != 0);
    if (merged->views == 0 || suspect->have < merged->have ||
        (suspect->have == merged->have && (suspect->views & ~merged->views & VIEW_LIVE))) {
        key->size = 0;
        buf_append(key, suspect->key.data, suspect->key.size);
        *merged = *suspect;
        merged->key = buf_slice(key);
    }
    merged->views = views;
}

static void add_suspect(struct collector *collector, const struct suspect *suspect)
{
    struct check *check = collector->check;
    /* Repairs act on findings, so each one was seen in the same views by every pass. */
    assert(suspect->pass == CHECK_PASSES && suspect->views != 0);
    if (suspect->kind == CHECK_UNREFERENCED) {
        check->result.summary.unreferenced_chunks++;
        check->result.summary.unreferenced_bytes += suspect->have;
    } else if (suspect->kind == CHECK_UNREACHABLE_DIRECTORY ||
               (suspect->kind == CHECK_UNREACHABLE_FILE && suspect->entry.size == 0)) {
        add(collector, suspect, suspect->key, suspect->entry, VIEW_LIVE);
    } else if (suspect->entry.size > 0) {
        add_name(collector, suspect, suspect->entry, suspect->views);
    } else {
        merge_into_file(collector, suspect);
    }
}

static void add_name_of_file(struct collector *collector, struct reference name)
{
    struct buf entry = {0};
    buf_append(&entry, name.entry.data, name.entry.size);
    buf_append(&entry, name.suffix.data, name.suffix.size);
    for (unsigned kind = 0; kind < CHECK_KINDS; kind++)
        add_name(collector, &collector->of_file[kind], buf_slice(&entry),
                 name.views & collector->of_file[kind].views);
    collector->named |= name.views;
    buf_free(&entry);
}

/* A live file without a name goes by the key of its record. */
static void end_file(struct collector *collector)
{
    char text[PART_KEY_SIZE_MAX];
    for (unsigned kind = 0; kind < CHECK_KINDS; kind++) {
        struct suspect *suspect = &collector->of_file[kind];
        if ((suspect->views & VIEW_LIVE & ~collector->named) && check_is_whole(collector->check))
            add(collector, suspect, slice_public(key_part(text, KEY_FILES, &suspect->file, NULL)),
                slice_of(NULL, 0), VIEW_LIVE);
        suspect->views = 0;
    }
    collector->named = 0;
}

static void collect(struct collector *collector, struct sorter *suspects)
{
    struct op_id file = {0};
    sorter_seal(suspects);
    for (struct sorter_record record; sorter_next(suspects, &record);) {
        struct op_id next = op_of_key(record.key.data);
        if (!op_id_equal(&next, &file))
            end_file(collector);
        file = next;
        if (suspect_record_is_name(record)) {
            add_name_of_file(collector, reference_of(record.value));
        } else {
            struct suspect suspect = suspect_of(record);
            add_suspect(collector, &suspect);
        }
    }
    end_file(collector);
    sorter_clear(suspects);
    for (unsigned kind = 0; kind < CHECK_KINDS; kind++)
        buf_free(&collector->keys[kind]);
}

/* ---- from paths to the result ---- */

static uint64_t *counter_of(struct check_summary *summary, uint32_t kind)
{
    return kind == CHECK_LOST          ? &summary->lost
           : kind == CHECK_UNAVAILABLE ? &summary->unavailable
           : kind == CHECK_DEGRADED    ? &summary->degraded
           : kind == CHECK_WRONG_LINKS ? &summary->wrong_links
                                       : &summary->unreachable;
}

/* Lists the sightings with this key as one finding. Returns the memory that it takes. */
static size_t list_finding(struct check *check, struct sorter *by_path, struct slice key)
{
    struct check_finding item = {
        .path = arena_copy(&check->arena, slice_of(key.data + 1, key.size - 1))};
    struct sorter_record record;
    struct buf names = {0};
    size_t size = 0;
    view_set views = 0;
    for (; sorter_peek(by_path, &record) && slice_equal(record.key, key); sorter_pop(by_path)) {
        struct sighting sighting;
        struct slice rest = sorter_value_take(record.value, &sighting, sizeof sighting);
        if (views == 0) {
            rest = arena_copy(&check->arena, rest);
            item.kind = sighting.kind;
            item.key = slice_of(rest.data, sighting.key_size);
            item.entry = slice_of(rest.data + item.key.size, rest.size - item.key.size);
            item.version = sighting.version;
        }
        if (views == 0 || sighting.have < item.have) {
            item.have = sighting.have;
            item.want = sighting.want;
        }
        views |= sighting.views;
        if (sighting.kind == CHECK_LOST) {
            lost_files_note(check, slice_of(rest.data, sighting.key_size), item.path,
                            (sighting.views & VIEW_LIVE) != 0);
            size += LOST_FILE_BYTES + item.path.size;
        }
    }
    item.live = (views & VIEW_LIVE) != 0;
    item.snapshots.count = views_name(&check->views, views, &names);
    item.snapshots.items = arena_copy(&check->arena, buf_slice(&names));
    buf_append(&check->findings, &item, sizeof item);
    buf_free(&names);
    return size + sizeof item + item.path.size + item.key.size + item.entry.size +
           item.snapshots.items.size;
}

static void list_findings(struct check *check, struct sorter *by_path)
{
    size_t share =
        max_size(LIST_BUFFERS * check->scratch.buffer_size, LIST_BYTES_MIN) / LIST_SHARES;
    size_t used = 0;
    unsigned listed_rank = UINT8_MAX;
    struct buf key = {0};
    sorter_seal(by_path);
    for (struct sorter_record record; sorter_peek(by_path, &record);) {
        unsigned rank = record.key.data[0];
        key.size = 0;
        buf_append(&key, record.key.data, record.key.size);
        if (rank != RANK_NO_DAMAGE)
            ++*counter_of(&check->result.summary, rank);
        if (rank != listed_rank || used < (LIST_SHARES - RANK_NO_DAMAGE + rank) * share) {
            used += list_finding(check, by_path, buf_slice(&key));
            listed_rank = rank;
            continue;
        }
        check->result.summary.truncated = true;
        while (sorter_peek(by_path, &record) && slice_equal(record.key, buf_slice(&key)))
            sorter_pop(by_path);
    }
    buf_free(&key);
}

static int finding_compare(const void *a, const void *b)
{
    const struct check_finding *x = a, *y = b;
    return x->kind != y->kind ? compare_u64(x->kind, y->kind) : slice_compare(x->path, y->path);
}

void findings_make(struct check *check)
{
    struct collector collector = {.check = check};
    assert(check->findings.size == 0);
    assert((check->listed & VIEW_LIVE) != 0 && (check->listed & ~check->views.all) == 0);
    sorter_init(&collector.by_path, &check->scratch);
    collect(&collector, &check->sorters[SORTER_SUSPECTS]);
    list_findings(check, &collector.by_path);
    sorter_clear(&collector.by_path);
    if (check->findings.size > 0)
        qsort(check->findings.blob->data, check->findings.size / sizeof(struct check_finding),
              sizeof(struct check_finding), finding_compare);
}

void findings_publish(struct check *check)
{
    struct check_summary *summary = &check->result.summary;
    check->result.findings = (const void *)buf_slice(&check->findings).data;
    check->result.finding_count = check->findings.size / sizeof(struct check_finding);
    for (size_t i = 0; i < check->views.settings.snapshot_count; i++)
        summary->snapshots += (uint64_t)(check->listed >> i & 1);
    /* Suspects that were not followed may be damage. Only a finding of their kind settles that. */
    for (unsigned kind = 0; kind < CHECK_KINDS; kind++) {
        if (!check->suspects.overflowed[kind])
            continue;
        summary->truncated = true;
        if (kind != CHECK_UNREFERENCED && *counter_of(summary, kind) == 0)
            check_fail(check, "too many files changed during the check; repeat it");
    }
}
