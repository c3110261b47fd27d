/* listing_read: reads one page of a directory from the listing index.
 *
 * A page in cookie order takes two scans: the main range, and then the same cookies in the deleted
 * range. A name that is deleted between the two is seen twice. One that is created again between
 * them would be seen by neither, so its write reports it here, and it is listed like a name with
 * siblings, which the coordinator reads with a get.
 *
 * A scan may stop early among removed rows. The page then ends there, even if it is empty. */
#include "core/members/protocol_version.h"
#include "core/replica/replica_priv.h"
#include "rules/key.h"

#include <stdlib.h>

/* A page may have this many tombstones more than live names. */
enum { SPARE_TOMBSTONES = 64 };

struct listing_read {
    pool_handle handle;
    struct listing_query query; /* the request; its slices are copied to `arena` */
    struct arena arena;
    struct buf entries; /* entries found, as struct listing; their names are in `arena` */
    bool is_ordered;    /* true if `entries` come from one scan, and so need no sorting */
    bool has_more;
    struct listing last; /* with `has_more`: the position up to which the page is complete */
    bool has_stopped;    /* true if a scan stopped early, so `last` may not be a real entry */
    bool omits_deleted;
    listing_page_fn *done;
    uint64_t done_handle;
};

void listing_index_init(struct listing_index *index)
{
    pool_init(&index->reads, sizeof(struct listing_read), REPLICA_OPS_MAX);
}

static void read_release(struct listing_read *read)
{
    buf_free(&read->entries);
    arena_free(&read->arena);
}

void listing_index_free(struct listing_index *index)
{
    struct listing_read *read;
    POOL_EACH(read, &index->reads)
    {
        read_release(read);
    }
    pool_free(&index->reads);
    blob_unref(&index->next);
    blob_unref(&index->page_next);
}

bool listing_is_built(const struct core *core)
{
    return slice_equal(blob_slice(core->replica->listing.next), slice_str(LISTING_BUILT));
}

/* ---- the entries ---- */

static size_t entry_count(const struct listing_read *read)
{
    return read->entries.size / sizeof(struct listing);
}

static struct listing *entries_of(const struct listing_read *read)
{
    return read->entries.blob != NULL ? (void *)read->entries.blob->data : NULL;
}

static int compare_entries(const void *left, const void *right)
{
    const struct listing *a = left, *b = right;
    int order = compare_u64(a->cookie, b->cookie);
    return order != 0 ? order : slice_compare(a->name, b->name);
}

static void add_entry(struct listing_read *read, struct listing entry)
{
    entry.name = arena_copy(&read->arena, entry.name);
    if (entry.extra.size > 0)
        entry.extra = arena_copy(&read->arena, entry.extra);
    buf_append(&read->entries, &entry, sizeof entry);
}

/* Adds the scanned rows to the listing. Returns false at a malformed row, to omit no name. */
static bool add_rows(struct core *core, struct listing_read *read, const struct core_event *scan)
{
    size_t tombstones = 0;
    buf_reserve(&read->entries, scan->pair_count * sizeof(struct listing));
    for (size_t i = 0; i < scan->pair_count; i++) {
        struct listing entry;
        if (!listing_row_decode(scan->pairs[i].key, scan->pairs[i].value, &entry))
            return false;
        add_entry(read, entry);
        tombstones += entry.kind == TOYSTORE_TOMBSTONE && !entry.sloppy;
    }
    grave_listed(core, tombstones);
    if (scan->bytes != NULL) {
        read->has_more = read->has_stopped = true;
        return listing_row_decode_name(arena_copy(&read->arena, blob_slice(scan->bytes)),
                                       &read->last);
    }
    if (scan->more && scan->pair_count > 0) {
        read->has_more = true;
        read->has_stopped = false;
        read->last = entries_of(read)[entry_count(read) - 1];
    }
    return true;
}

/* Sorts the entries, and keeps one for each name. Each shows a state that the key has had during
 * the read, and a live one is preferred. */
static void order_entries(struct listing_read *read)
{
    struct listing *entries = entries_of(read);
    size_t kept = 0;
    qsort(entries, entry_count(read), sizeof *entries, compare_entries);
    for (size_t i = 0; i < entry_count(read); i++) {
        if (read->has_more && compare_entries(&entries[i], &read->last) > 0)
            break;
        if (kept == 0 || compare_entries(&entries[kept - 1], &entries[i]) != 0)
            entries[kept++] = entries[i];
        else if (entries[i].kind != TOYSTORE_TOMBSTONE)
            entries[kept - 1] = entries[i];
    }
    read->entries.size = kept * sizeof *entries;
}

void listing_reads_on_revival(struct core *core, struct slice key)
{
    struct listing entry = {.name = key_name(key), .kind = TOYSTORE_FILE, .sloppy = true};
    struct listing_read *read;
    entry.cookie = key_cookie(entry.name);
    POOL_EACH(read, &core->replica->listing.reads)
    {
        const struct listing start = {.cookie = read->query.cookie, .name = read->query.name};
        if (read->query.view == LISTING_BY_POSITION ||
            !slice_equal(read->query.directory, key_parent(key)) ||
            compare_entries(&entry, &start) <= 0)
            continue;
        add_entry(read, entry);
        read->is_ordered = false;
    }
}

/* ---- the scans ---- */

static void read_finish(struct core *core, struct listing_read *read, enum toystore_status status)
{
    struct listing_read ended = *read; /* `done` may write, which must not add entries any more */
    struct listing_page page = {.status = status, .omits_deleted = ended.omits_deleted};
    pool_delete(&core->replica->listing.reads, read->handle);
    if (status == TOYSTORE_OK) {
        if (!ended.is_ordered)
            order_entries(&ended);
        page.entries = entries_of(&ended);
        page.count = min_size(entry_count(&ended), ended.query.limit);
        page.has_more = ended.has_more || page.count < entry_count(&ended);
        page.stop = ended.has_stopped && page.count == entry_count(&ended) ? &ended.last : NULL;
    }
    ended.done(core, ended.done_handle, &page);
    read_release(&ended);
}

/* Appends the least row key that sorts after this cookie and name. */
static void append_row_behind(struct buf *out, enum listing_range range, struct slice directory,
                              uint64_t cookie, struct slice name)
{
    listing_row(out, range, directory, cookie, name);
    buf_append(out, "", name.size > 0);
}

static void scan_rows(struct core *core, const struct listing_read *read, const struct buf *from,
                      const struct buf *to, size_t limit, struct resume resume)
{
    if (read->query.may_stop)
        disk_scan_bounded(core, buf_slice(from), buf_slice(to), limit, resume);
    else
        disk_scan(core, TOYSTORE_LISTING, buf_slice(from), buf_slice(to), limit, resume);
}

static void deleted_on_scanned(struct core *core, const struct core_event *event,
                               struct resume resume)
{
    struct listing_read *read = pool_get(&core->replica->listing.reads, resume.handle);
    if (event->status != 0) {
        read_finish(core, read, TOYSTORE_IO);
    } else if (read->query.view == LISTING_MAY_OMIT_DELETED &&
               (event->more || (core->config.omits_all_deleted && event->pair_count > 0))) {
        read->omits_deleted = true;
        read_finish(core, read, TOYSTORE_OK);
    } else {
        read->is_ordered = read->is_ordered && event->pair_count == 0 && !event->more;
        read_finish(core, read, add_rows(core, read, event) ? TOYSTORE_OK : TOYSTORE_IO);
    }
}

static void scan_deleted(struct core *core, const struct listing_read *read)
{
    const struct listing_query *query = &read->query;
    struct buf from = {0}, to = {0};
    append_row_behind(&from, LISTING_DELETED, query->directory, query->cookie, query->name);
    if (read->has_more)
        append_row_behind(&to, LISTING_DELETED, query->directory, read->last.cookie,
                          read->last.name);
    else
        listing_range_end(&to, LISTING_DELETED, query->directory);
    scan_rows(core, read, &from, &to,
              query->view == LISTING_WITH_DELETED ? query->limit
                                                  : entry_count(read) + SPARE_TOMBSTONES,
              resume_to(deleted_on_scanned, read->handle, 0));
    buf_free(&from);
    buf_free(&to);
}

static void main_on_scanned(struct core *core, const struct core_event *event, struct resume resume)
{
    struct listing_read *read = pool_get(&core->replica->listing.reads, resume.handle);
    if (event->status != 0 || !add_rows(core, read, event))
        read_finish(core, read, TOYSTORE_IO);
    else if (protocol_allows(core, PROTOCOL_SORTED_LISTINGS))
        scan_deleted(core, read);
    else
        read_finish(core, read, TOYSTORE_OK);
}

static void scan_main(struct core *core, const struct listing_read *read)
{
    const struct listing_query *query = &read->query;
    struct buf from = {0}, to = {0};
    append_row_behind(&from, LISTING_MAIN, query->directory, query->cookie, query->name);
    listing_range_end(&to, LISTING_MAIN, query->directory);
    scan_rows(core, read, &from, &to, query->limit, resume_to(main_on_scanned, read->handle, 0));
    buf_free(&from);
    buf_free(&to);
}

static void sorted_on_scanned(struct core *core, const struct core_event *event,
                              struct resume resume)
{
    struct listing_read *read = pool_get(&core->replica->listing.reads, resume.handle);
    read->omits_deleted = true;
    if (resume.index != core->replica->listing.generation)
        read_finish(core, read, TOYSTORE_NO_METHOD);
    else if (event->status != 0 || !add_rows(core, read, event))
        read_finish(core, read, TOYSTORE_IO);
    else
        read_finish(core, read, TOYSTORE_OK);
}

static void scan_sorted(struct core *core, struct listing_read *read)
{
    const struct listing_query *query = &read->query;
    struct buf from = {0}, to = {0};
    listing_row(&from, LISTING_SORTED, query->directory, 0,
                slice_compare(query->name, query->prefix) > 0 ? query->name : query->prefix);
    /* The least row above all with the prefix. The range's tag ends this loop. */
    listing_row(&to, LISTING_SORTED, query->directory, 0, query->prefix);
    while (to.blob->data[to.size - 1] == UINT8_MAX)
        to.size--;
    to.blob->data[to.size - 1]++;
    if (slice_compare(buf_slice(&from), buf_slice(&to)) < 0)
        scan_rows(core, read, &from, &to, query->limit,
                  resume_to(sorted_on_scanned, read->handle, core->replica->listing.generation));
    else
        read_finish(core, read, TOYSTORE_OK);
    buf_free(&from);
    buf_free(&to);
}

void listing_read(struct core *core, const struct listing_query *query, listing_page_fn *done,
                  uint64_t handle)
{
    pool_handle own;
    struct listing_read *read = pool_new(&core->replica->listing.reads, &own);
    if (read == NULL) {
        done(core, handle, &(struct listing_page){.status = TOYSTORE_BUSY});
        return;
    }
    *read = (struct listing_read){
        .handle = own, .query = *query, .is_ordered = true, .done = done, .done_handle = handle};
    read->query.directory = arena_copy(&read->arena, query->directory);
    read->query.name = arena_copy(&read->arena, query->name);
    read->query.prefix = arena_copy(&read->arena, query->prefix);
    if (query->view != LISTING_BY_POSITION)
        scan_main(core, read);
    else if (listing_is_built(core) && !key_is_internal(query->directory))
        scan_sorted(core, read);
    else
        read_finish(core, read, TOYSTORE_NO_METHOD);
}
