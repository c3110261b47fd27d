/* coord_list_merge: what the members' entries say together: for each name the entry with the
 * highest ballot among the owners of its key; a tombstone hides it. A name is in doubt if it has
 * siblings, or if a tombstone for it may have been omitted
 * (protocol/listings.md#omitted-tombstones).
 *
 * Enters from: coord_list.c. Leaves to: listing_conflict_resolution.c. */
#include "core/coord/list/coord_list.h"
#include "base/hash.h"
#include "core/lease/dir_cache.h"
#include "core/view/view.h"
#include "wire/client.h"

#include <stdlib.h>

/* One member's entries, in order. */
struct stream {
    node_id id;
    const struct list_reply *reply;
    bool omits_deleted;
    struct cursor cursor;
    uint32_t left;
    struct lease_extra_item item; /* the next one */
    bool live;
    bool says; /* an owner, and has the name that was taken last */
};

static int item_compare(const struct lease_extra_item *a, const struct lease_extra_item *b)
{
    int order = compare_u64(a->cookie, b->cookie);
    return order ? order : slice_compare(a->name, b->name);
}

/* Reads an item of any release. The fields that an older one does not send stay zero. */
static bool item_read(const struct coord_list *list, struct cursor *cursor,
                      struct lease_extra_item *ret)
{
    const struct cursor start = *cursor;
    struct lease_item item = {0};
    struct list_item first;
    if (list->names != 0) {
        if (lease_extra_item_read(cursor, ret))
            return true;
        *cursor = start;
        if (!lease_item_read(cursor, &item))
            return false;
        *cursor = start;
    }
    if (!list_item_read(cursor, &first))
        return false;
    *ret = (struct lease_extra_item){.cookie = first.cookie,
                                     .name = first.name,
                                     .kind = first.kind,
                                     .op = first.op,
                                     .ballot = first.ballot,
                                     .sloppy = first.sloppy,
                                     .attributes = first.attributes,
                                     .plain = item.plain};
    return true;
}

static void advance(const struct coord_list *list, struct stream *stream)
{
    stream->live = stream->left > 0 && item_read(list, &stream->cursor, &stream->item);
    if (stream->live)
        stream->left--;
}

/* Where the first member that has more stopped: beyond it nothing is known of that member. */
static bool find_horizon(const struct coord_list *list, struct lease_extra_item *ret)
{
    bool any = false;
    for (size_t i = 0; i < list->member_count; i++) {
        const struct list_reply *reply = &list->members[i].reply;
        if (!list->members[i].frame || !reply->more)
            continue;
        struct cursor cursor = cursor_of(reply->entries.items);
        struct lease_extra_item last = {0}, item;
        for (uint32_t k = 0; k < reply->entries.count && item_read(list, &cursor, &item); k++)
            last = item;
        if (list->members[i].last_name.size > 0)
            last = (struct lease_extra_item){.cookie = list->members[i].last_cookie,
                                             .name = list->members[i].last_name};
        if (!any || item_compare(&last, ret) < 0)
            *ret = last;
        any = true;
    }
    return any;
}

static uint32_t listed_partition(struct core *core, const struct coord_list *list,
                                 struct slice listed, struct buf *key)
{
    key->size = 0;
    list_append_key(key, list, listed);
    return view_partition_of(core, buf_slice(key));
}

static void add_entry(struct coord_list *list, const struct lease_extra_item *item,
                      enum list_doubt doubt)
{
    if (list->entry_count == list->entry_capacity) {
        list->entry_capacity = list->entry_capacity ? 2 * list->entry_capacity : 64;
        list->entries = base_realloc(list->entries, list->entry_capacity * sizeof *list->entries);
        list->doubts = base_realloc(list->doubts, list->entry_capacity);
    }
    list->doubts[list->entry_count] = (uint8_t)doubt;
    list->entries[list->entry_count++] =
        (struct toystore_entry){.name = slice_to_public(arena_copy(&list->arena, item->name)),
                                .cookie = item->cookie,
                                .kind = (enum toystore_kind)item->kind,
                                .op = op_to_public(item->op),
                                .attributes = item->attributes};
}

/* ---- one page ---- */

static struct stream *open_streams(struct coord_list *list, size_t *ret_count)
{
    struct stream *streams = base_alloc(list->member_count * sizeof *streams + 1);
    size_t count = 0;
    for (size_t i = 0; i < list->member_count; i++) {
        const struct list_reply *reply = &list->members[i].reply;
        if (!list->members[i].frame)
            continue;
        struct stream *stream = &streams[count++];
        stream->id = list->members[i].id;
        stream->reply = reply;
        stream->omits_deleted = list->members[i].omits_deleted;
        stream->cursor = cursor_of(reply->entries.items);
        stream->left = reply->entries.count;
        advance(list, stream);
    }
    *ret_count = count;
    return streams;
}

/* For the gets to come: also what is gone, and what only one of them has. */
static void tell_name(struct core *core, const struct coord_list *list,
                      const struct lease_extra_item *item, bool certain)
{
    struct listing entry = {.name = item->name,
                            .kind = (uint8_t)item->kind,
                            .op = item->op,
                            .plain = item->plain,
                            .attributes = item->attributes,
                            .extra = item->extra};
    dir_cache_add_entry(core, list->names, list->directory, &entry, certain);
}

static bool items_equal(const struct lease_extra_item *a, const struct lease_extra_item *b)
{
    return ballot_compare(&a->ballot, &b->ballot) == 0 && op_id_equal(&a->op, &b->op) &&
           a->kind == b->kind && !a->sloppy && !b->sloppy &&
           a->attributes.mode == b->attributes.mode && a->attributes.flags == b->attributes.flags;
}

/* Do those that have the name make a read quorum of its owners? If they also make an accept quorum,
 * and say the same, it is chosen. */
static bool quorum_says(const struct coord_list *list, uint32_t partition,
                        const struct stream *streams, size_t count, bool must_choose)
{
    struct electorate electorate;
    uint32_t mask = 0;
    electorate_init(&electorate, list->layouts[0], list->layouts[1], partition, 0, list->r);
    for (size_t i = 0; i < count; i++) {
        int index = streams[i].says ? electorate_index(&electorate, streams[i].id) : -1;
        mask |= index >= 0 ? 1u << index : 0;
    }
    return electorate_has(&electorate, mask, QUORUM_READ) &&
           (!must_choose || electorate_has(&electorate, mask, QUORUM_ACCEPT));
}

/* Returns true if an acknowledged deletion of the name may be among the omitted tombstones. */
static bool may_be_deleted(const struct coord_list *list, uint32_t partition,
                           const struct stream *streams, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (streams[i].omits_deleted && !streams[i].says && list_says(streams[i].reply, partition))
            return !quorum_says(list, partition, streams, count, false);
    return false;
}

/* The next name in order with the best entry for it; false: no more. */
static bool next_name(struct core *core, struct coord_list *list, struct stream *streams,
                      size_t count, struct buf *key, struct lease_extra_item *ret,
                      enum list_doubt *ret_doubt)
{
    const struct stream *first = NULL;
    for (size_t i = 0; i < count; i++)
        if (streams[i].live && (!first || item_compare(&streams[i].item, &first->item) < 0))
            first = &streams[i];
    if (!first)
        return false;
    struct lease_extra_item at = first->item, best = {0};
    uint32_t partition = listed_partition(core, list, at.name, key);
    bool any = false, siblings = false, alike = true;
    for (size_t i = 0; i < count; i++) {
        struct stream *stream = &streams[i];
        stream->says = false;
        if (!stream->live || item_compare(&stream->item, &at) != 0)
            continue;
        const struct lease_extra_item *item = &stream->item;
        if (list_says(stream->reply, partition)) { /* else no owner of it any more */
            stream->says = true;
            siblings = siblings || item->sloppy;
            alike = alike && (!any || items_equal(item, &best));
            if (!any || ballot_compare(&item->ballot, &best.ballot) > 0)
                best = *item;
            any = true;
        }
        advance(list, stream);
    }
    if (!any)
        best.kind = TOYSTORE_TOMBSTONE;
    best.cookie = at.cookie;
    best.name = at.name;
    best.sloppy = siblings;
    *ret = best;
    /* Sorted entries have no ballot, by which to tell the newer one. */
    bool is_disputed =
        best.kind != TOYSTORE_TOMBSTONE && ((list->purpose == LIST_SORTED && !alike) ||
                                            may_be_deleted(list, partition, streams, count));
    *ret_doubt = siblings ? DOUBT_SIBLINGS : is_disputed ? DOUBT_DELETION : DOUBT_NOTHING;
    if (list->names != 0)
        tell_name(core, list, ret,
                  any && alike && !siblings && quorum_says(list, partition, streams, count, true));
    return true;
}

/* Entries whose cookies differ in their lower bits only are never torn apart: a caller goes on
 * after the upper bits of the last one (wire/client.h). */
static bool is_beside_last(const struct coord_list *list, const struct lease_extra_item *item)
{
    return list->purpose != LIST_SORTED && list->entry_count > 0 &&
           page_of_cookie(list->entries[list->entry_count - 1].cookie) ==
               page_of_cookie(item->cookie);
}

static bool page_full(const struct coord_list *list, const struct lease_extra_item *next)
{
    return list->entry_count >= list->limit && !is_beside_last(list, next);
}

/* Nothing is known of what follows the horizon: what it may belong to is left for the next page. */
static void drop_beside(struct coord_list *list, struct lease_extra_item *horizon)
{
    if (!is_beside_last(list, horizon))
        return;
    while (is_beside_last(list, horizon))
        list->entry_count--;
    horizon->cookie = page_of_cookie(horizon->cookie) << PAGE_SHIFT;
    horizon->name = slice_of(NULL, 0);
}

static void read_page(struct core *core, struct coord_list *list)
{
    struct lease_extra_item horizon = {0}, item, before = {0};
    bool bounded = find_horizon(list, &horizon), full = false;
    size_t count;
    struct stream *streams = open_streams(list, &count);
    struct buf key = {0};
    enum list_doubt doubt;
    list->more = bounded;
    while (next_name(core, list, streams, count, &key, &item, &doubt)) {
        if (bounded && item_compare(&item, &horizon) > 0)
            break;
        full = page_full(list, &item);
        if (full) {
            list->more = true;
            horizon = before; /* what follows is still to be read */
            break;
        }
        before = item;
        if (list->purpose == LIST_SNAPSHOT)
            add_entry(list, &item, DOUBT_NOTHING);
        else if (item.sloppy || item.kind != TOYSTORE_TOMBSTONE)
            add_entry(list, &item, doubt);
    }
    buf_free(&key);
    free(streams);
    if (bounded && !full)
        drop_beside(list, &horizon);
    list->is_short = false;
    for (size_t i = 0; i < list->member_count && list->entry_count < list->limit; i++)
        list->is_short = list->is_short || list->members[i].last_name.size > 0;
    list->after = horizon.cookie;
    list->after_name = arena_copy(&list->arena, horizon.name);
}

/* Returns the `grants` of dir_cache_page_end(): a hash of the layouts, and of the members that have
 * answered, with their partitions and the serials of their leases. */
static uint64_t grants_hash(const struct coord_list *list)
{
    uint64_t hash = hash64(slice_of(list->numbers, sizeof list->numbers));
    for (size_t i = 0; i < list->member_count; i++) {
        const struct list_member *member = &list->members[i];
        if (!member->frame)
            continue;
        if (member->serial == 0)
            return 0;
        const uint64_t parts[] = {hash, member->id, member->serial,
                                  hash64(member->reply.partitions)};
        hash = hash64(slice_of(parts, sizeof parts));
    }
    return hash;
}

void list_merge(struct core *core, struct operation *operation)
{
    struct coord_list *list = list_of(operation);
    read_page(core, list);
    uint64_t grants = grants_hash(list);
    if (list->renewal_us != 0)
        dir_cache_renewal_end(core, list->names, list->directory, list->renewal_us, grants);
    else
        dir_cache_page_end(core, list->names, list->directory,
                           list->more ? list->after : UINT64_MAX, grants);
    list_forget_answers(list);
    list_move(core, list, LIST_RESOLVE);
}
