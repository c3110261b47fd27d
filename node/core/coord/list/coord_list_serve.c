/* coord_list_serve: LIST at a member: one page of its listing index, for the partitions that it
 * owns and is not mute for.
 *
 * Enters from: dispatch.c. Leaves to: replica/listing_read.c, then the reply. */
#include "core/coord/coord_priv.h"
#include "core/lease/key_lease_grant.h"
#include "core/replica/listing_index.h"
#include "core/view/view.h"

#include <stdlib.h>

struct list_serve {
    struct rpc_origin origin;
    uint64_t serial; /* of the lease on the directory; 0: none was granted */
};

void coord_list_serve_init(struct coord *coord)
{
    pool_init(&coord->list_serves, sizeof(struct list_serve), COORD_OPS_MAX);
}

void coord_list_serve_free(struct coord *coord)
{
    pool_free(&coord->list_serves);
}

static struct blob *own_partitions(struct core *core)
{
    uint32_t count = view_ring_size(core);
    struct blob *bitmap = blob_new((count + 7) / 8);
    memset(bitmap->data, 0, bitmap->size);
    for (uint32_t p = 0; p < count; p++)
        if (view_owner(core, p, core->id) && !view_partition(core, p)->mute)
            bitmap->data[p / 8] |= (uint8_t)(1u << (p % 8));
    return bitmap;
}

static void reply(struct core *core, const struct rpc_origin *origin, enum toystore_status status,
                  const struct list_bounded_reply *found)
{
    struct list_bounded_reply message = found ? *found : (struct list_bounded_reply){0};
    struct view view = view_of(core, 0);
    message.status = status;
    message.layout_oldest = view.oldest;
    message.layout_newest = view.newest;
    struct buf out = {0};
    list_bounded_reply_encode(&out, &message); /* who asked for a List leaves out the end */
    rpc_reply(core, origin, &out);
}

static void serve_on_page(struct core *core, uint64_t handle, const struct listing_page *page)
{
    struct list_serve *serve = pool_get(&core->coord->list_serves, handle);
    struct buf items = {0};
    struct list_bounded_reply found = {.more = page->has_more,
                                       .granted = serve->serial != 0,
                                       .serial = serve->serial,
                                       .omits_deleted = page->omits_deleted};
    if (page->stop != NULL) {
        found.last_cookie = page->stop->cookie;
        found.last_name = page->stop->name;
    }
    for (size_t i = 0; i < page->count; i++) {
        const struct listing *listing = &page->entries[i];
        struct lease_extra_item item = {.cookie = listing->cookie,
                                        .name = listing->name,
                                        .kind = listing->kind,
                                        .op = listing->op,
                                        .ballot = listing->ballot,
                                        .sloppy = listing->sloppy,
                                        .attributes = listing->attributes,
                                        .plain = listing->plain};
        if (found.granted) /* only a lease holder has a use for it */
            item.extra = listing->extra;
        lease_extra_item_encode(&items, &item);
        found.entries.count++;
    }
    struct blob *bitmap = own_partitions(core);
    found.partitions = blob_slice(bitmap);
    found.entries.items = buf_slice(&items);
    reply(core, &serve->origin, page->status, &found);
    blob_unref(&bitmap);
    buf_free(&items);
    pool_delete(&core->coord->list_serves, handle);
}

/* Grants the lease that a LeaseList asks for, and returns its serial; 0 if none is granted. Call it
 * before the scan, which sees every earlier commit; a later change recalls the lease. */
static uint64_t grant_names(struct core *core, const struct rpc_request *request,
                            struct slice directory)
{
    struct lease_list_request lease;
    struct dir_lease_key all;
    node_id from = request->origin.conn == 0 ? core->id : request->from;
    bool granted = request->method == METHOD_LEASE_LIST &&
                   lease_list_request_decode(request->params, &lease) &&
                   grant_lease(core, dir_lease_key(&all, directory), from, &lease.asker);
    return granted ? grant_serial(core, dir_lease_key(&all, directory), from) : 0;
}

void list_handle(struct core *core, const struct rpc_request *request)
{
    struct list_request list;
    struct list_view_request newer;
    struct list_bounded_request newest;
    if (!list_view_request_decode(request->params, &newer))
        newer = (struct list_view_request){.view = LISTING_WITH_DELETED};
    if (!list_request_decode(request->params, &list) || newer.view > LISTING_BY_POSITION) {
        rpc_fail(core, &request->origin, TOYSTORE_INVALID, "List");
        return;
    }
    enum admit admit = view_admit_layouts(core, list.layout_oldest, list.layout_newest, request);
    if (admit == ADMIT_PARKED)
        return;
    if (admit == ADMIT_STALE) {
        reply(core, &request->origin, TOYSTORE_STALE, NULL);
        return;
    }
    pool_handle handle;
    struct list_serve *serve = pool_new(&core->coord->list_serves, &handle);
    if (!serve) {
        rpc_fail(core, &request->origin, TOYSTORE_BUSY, "too many listings");
        return;
    }
    serve->origin = request->origin;
    serve->serial = grant_names(core, request, list.directory);
    const struct listing_query query = {
        .view = (enum listing_view)newer.view,
        .directory = list.directory,
        .cookie = list.after,
        .name = list.after_name,
        .prefix = newer.prefix,
        .may_stop = list_bounded_request_decode(request->params, &newest) && newest.may_stop,
        .limit = list.limit ? min_size(list.limit, LIST_ENTRIES_MAX) : LIST_ENTRIES_MAX};
    listing_read(core, &query, serve_on_page, handle);
}
