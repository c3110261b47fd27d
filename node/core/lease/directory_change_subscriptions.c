/* directory_change_subscriptions: change subscriptions by directory. They are kept only in memory,
 * because subscribers renew them regularly. The changes of one loop iteration go to each subscriber
 * in one CHANGED message, which the subscriber passes to its toystore_on_change() callback. */
#include "core/lease/directory_change_subscriptions.h"

#include "base/map.h"
#include "core/members/members.h"
#include "core/state/state.h"
#include "rules/content_version.h"
#include "rules/key.h"
#include "rules/version.h"
#include "wire/file_pieces.h"

#include <stdlib.h>

enum {
    SUBSCRIPTIONS_MAX = 1 << 18, /* subscriptions to all directories together */
    SUBSCRIPTION_TERM_MS = 60000,
    EXPIRE_INTERVAL_MS = 5000,
    CHANGED_SIZE_MAX = 256 << 10 /* bytes per subscriber and loop iteration; the rest is dropped */
};

/* One member's subscription to one directory. */
struct subscription {
    struct list link;           /* in follows->by_age */
    struct list directory_link; /* in directory->follows */
    struct directory *directory;
    struct subscriber *subscriber;
    uint64_t until_us;
};

struct directory {
    struct list follows;
    struct slice key; /* the directory's key; its bytes follow the struct */
};

/* A subscribing member and its unsent changes. */
struct subscriber {
    struct list link; /* in follows->to_notify while it has unsent changes */
    node_id node;
    struct session session;
    size_t count; /* number of this subscriber's subscriptions */
    bool missed;  /* a notification may have been lost */
    struct wire_list changes;
    struct buf items;
};

struct subscriptions {
    struct map directories; /* key -> struct directory */
    struct map subscribers; /* node -> struct subscriber */
    struct list by_age, to_notify;
    size_t count;
    struct timer expire, notify;
};

struct subscriptions *subscriptions_new(void)
{
    struct subscriptions *follows = base_alloc(sizeof *follows);
    list_init(&follows->by_age);
    list_init(&follows->to_notify);
    return follows;
}

static void subscriber_free(struct subscriptions *follows, struct subscriber *subscriber)
{
    if (list_linked(&subscriber->link))
        list_remove(&subscriber->link);
    map_remove(&follows->subscribers, slice_of(&subscriber->node, sizeof subscriber->node));
    buf_free(&subscriber->items);
    free(subscriber);
}

static void subscription_free(struct subscriptions *follows, struct subscription *subscription)
{
    struct directory *directory = subscription->directory;
    list_remove(&subscription->link);
    list_remove(&subscription->directory_link);
    follows->count--;
    if (--subscription->subscriber->count == 0)
        subscriber_free(follows, subscription->subscriber);
    if (list_empty(&directory->follows)) {
        map_remove(&follows->directories, directory->key);
        free(directory);
    }
    free(subscription);
}

void subscriptions_free(struct subscriptions *follows)
{
    LIST_EACH(link, &follows->by_age)
    subscription_free(follows, container_of(link, struct subscription, link));
    map_free(&follows->directories);
    map_free(&follows->subscribers);
    free(follows);
}

/* ---- subscriptions ---- */

static void expire(struct core *core, struct timer *timer)
{
    struct subscriptions *follows = core->follows;
    LIST_ITEMS (struct subscription, subscription, &follows->by_age, link) {
        if (subscription->until_us > core->now_us)
            break;
        subscription_free(follows, subscription);
    }
    if (follows->count > 0)
        timer_set_after_ms(core, timer, EXPIRE_INTERVAL_MS, expire);
}

static struct directory *directory_get(struct subscriptions *follows, struct slice key)
{
    struct directory *directory = map_get(&follows->directories, key);
    if (directory != NULL)
        return directory;
    directory = base_alloc(sizeof *directory + key.size);
    uint8_t *bytes = (uint8_t *)(directory + 1);
    if (key.size > 0)
        memcpy(bytes, key.data, key.size);
    directory->key = slice_of(bytes, key.size);
    list_init(&directory->follows);
    map_put(&follows->directories, directory->key, directory);
    return directory;
}

static struct subscriber *subscriber_get(struct subscriptions *follows, node_id node)
{
    struct slice key = slice_of(&node, sizeof node);
    struct subscriber *subscriber = map_get(&follows->subscribers, key);
    if (subscriber != NULL)
        return subscriber;
    subscriber = base_alloc(sizeof *subscriber);
    subscriber->node = node;
    subscriber->missed = true; /* an earlier subscription may have been lost */
    map_put(&follows->subscribers, key, subscriber);
    return subscriber;
}

static struct subscription *subscription_find(const struct directory *directory,
                                              const struct subscriber *subscriber)
{
    LIST_ITEMS (struct subscription, subscription, &directory->follows, directory_link)
        if (subscription->subscriber == subscriber)
            return subscription;
    return NULL;
}

static void subscribe(struct core *core, struct slice key, node_id node,
                      const struct session *session)
{
    struct subscriptions *follows = core->follows;
    struct directory *directory = directory_get(follows, key);
    struct subscriber *subscriber = subscriber_get(follows, node);
    struct subscription *subscription = subscription_find(directory, subscriber);
    subscriber->session = *session;
    if (subscription != NULL) {
        list_remove(&subscription->link);
    } else {
        subscription = base_alloc(sizeof *subscription);
        subscription->directory = directory;
        subscription->subscriber = subscriber;
        list_push_back(&directory->follows, &subscription->directory_link);
        subscriber->count++;
        if (follows->count++ == 0)
            timer_set_after_ms(core, &follows->expire, EXPIRE_INTERVAL_MS, expire);
    }
    subscription->until_us = core->now_us + SUBSCRIPTION_TERM_MS * 1000;
    list_push_back(&follows->by_age, &subscription->link);
}

void subscriptions_handle_follow(struct core *core, const struct rpc_request *request)
{
    struct follow_request subscription;
    if (!follow_request_decode(request->params, &subscription)) {
        rpc_fail(core, &request->origin, TOYSTORE_INVALID, "Follow");
        return;
    }
    bool own = request->origin.conn == 0;
    node_id from = own ? core->id : request->from;
    struct cursor cursor = cursor_of(subscription.directories.items);
    enum toystore_status status = TOYSTORE_OK;
    for (uint32_t i = 0; i < subscription.directories.count && status == TOYSTORE_OK; i++) {
        struct slice key;
        if (!wire_get_BYTES(&cursor, &key) || key.size > TOYSTORE_KEY_SIZE_MAX)
            status = TOYSTORE_INVALID;
        else if (core->follows->count >= SUBSCRIPTIONS_MAX)
            status = TOYSTORE_BUSY;
        else
            subscribe(core, key, from, own ? &core->session : &request->session);
    }
    struct subscriber *subscriber =
        map_get(&core->follows->subscribers, slice_of(&from, sizeof from));
    RPC_REPLY(core, &request->origin, follow_reply,
              {.status = status, .missed = subscriber == NULL || subscriber->missed});
    if (subscriber != NULL)
        subscriber->missed = false;
}

/* ---- notifications ---- */

static void notify_on_reply(struct core *core, uint64_t node, uint64_t index,
                            const struct rpc_answer *answer)
{
    (void)index;
    struct subscriber *subscriber =
        map_get(&core->follows->subscribers, slice_of(&node, sizeof node));
    if (answer->status != TOYSTORE_OK && subscriber != NULL)
        subscriber->missed = true;
}

static void notify(struct core *core, struct timer *timer)
{
    (void)timer;
    struct list *link;
    while ((link = list_pop_front(&core->follows->to_notify)) != NULL) {
        struct subscriber *subscriber = container_of(link, struct subscriber, link);
        subscriber->changes.items = buf_slice(&subscriber->items);
        rpc_call(core, subscriber->node, METHOD_CHANGED,
                 RPC_PARAMS(changed_request, {.changes = subscriber->changes}), TELL_TIMEOUT_MS,
                 notify_on_reply, subscriber->node, 0);
        buf_free(&subscriber->items);
        subscriber->changes = (struct wire_list){0};
    }
}

/* Queues a change for the subscribers of its directory, except the session that made it. */
static void queue_change(struct core *core, const struct changed_item *item)
{
    struct subscriptions *follows = core->follows;
    const struct directory *directory = map_get(&follows->directories, key_parent(item->key));
    if (directory == NULL)
        return;
    LIST_ITEMS (struct subscription, subscription, &directory->follows, directory_link) {
        struct subscriber *subscriber = subscription->subscriber;
        if (session_compare(&subscriber->session, &item->op.session) == 0)
            continue;
        if (subscriber->items.size > CHANGED_SIZE_MAX || !members_alive(core, subscriber->node)) {
            subscriber->missed = true;
            continue;
        }
        changed_item_encode(&subscriber->items, item);
        if (subscriber->changes.count++ == 0)
            list_push_back(&follows->to_notify, &subscriber->link);
        timer_set(core, &follows->notify, core->now_us, notify);
    }
}

/* Returns the record's first visible version or its tombstone, or NULL if it has neither. */
static const struct version *current_version(const struct record *record)
{
    struct visible visible;
    record_visible(record, &visible);
    return visible.count > 0      ? visible.versions[0]
           : record->has_register ? &record->reg.version
                                  : NULL;
}

/* Whether the contents, mtime, atime, mode, owner or group differ. False if a put of a file record
 * has changed only its list of names. */
static bool file_differs(const struct toystore_attributes *a, const struct toystore_attributes *b)
{
    return a->size != b->size || a->mtime_ns != b->mtime_ns || a->atime_ns != b->atime_ns ||
           a->mode != b->mode || a->uid != b->uid || a->gid != b->gid ||
           content_version_of(a) != content_version_of(b);
}

/* Queues a notification of a file record's change under each name that the record lists. A name in
 * doubt (a link that may be about to appear or disappear) is skipped unless `changed` says that the
 * file's attributes changed: its creation or removal is reported for the name itself, but it may
 * stay in doubt for minutes, as the first name of a file does after link(2). */
static void queue_file_change(struct core *core, struct changed_item *item, struct slice record,
                              bool changed)
{
    struct file_pieces pieces;
    if (file_pieces_open(record, &pieces) != 0)
        return;
    bool all = changed || pieces.sure_count == 0; /* or an older format does not mark them */
    for (uint32_t i = 0; i < (all ? pieces.name_count : pieces.sure_count); i++)
        if (file_name_take(&pieces.names, &item->key) == 0)
            queue_change(core, item);
}

void subscriptions_notify(struct core *core, struct slice key, struct slice before,
                          const struct record *now)
{
    static const struct version none = {.kind = TOYSTORE_TOMBSTONE};
    bool file = key_has_prefix(key, KEY_FILES);
    if (core->follows->count == 0 || key.size == 0 ||
        (!file && map_get(&core->follows->directories, key_parent(key)) == NULL))
        return;
    struct arena arena = {0};
    struct record record = {0};
    const struct version *is = current_version(now), *was = NULL;
    if (before.size > 0 && record_decode(&arena, before, &record) == 0)
        was = current_version(&record);
    if (was == NULL)
        was = &none;
    if (is != NULL && !op_id_equal(&is->op, &was->op)) {
        struct changed_item item = {.key = key,
                                    .op = is->op,
                                    .time_us = is->time_us,
                                    .was = was->op,
                                    .kind = was->kind,
                                    .attributes = was->attributes};
        if (!file)
            queue_change(core, &item);
        else if (was != &none && is->kind != TOYSTORE_TOMBSTONE) /* else its names report it */
            queue_file_change(core, &item, was->value,
                              file_differs(&was->attributes, &is->attributes));
    }
    arena_free(&arena);
}

/* ---- at a subscriber ---- */

void subscriptions_handle_changed(struct core *core, const struct rpc_request *request)
{
    struct changed_request changed;
    if (!changed_request_decode(request->params, &changed)) {
        rpc_fail(core, &request->origin, TOYSTORE_INVALID, "Changed");
        return;
    }
    struct cursor cursor = cursor_of(changed.changes.items);
    struct changed_item item;
    for (uint32_t i = 0; i < changed.changes.count && changed_item_read(&cursor, &item); i++) {
        struct action *action = core_act(core, ACTION_CHANGED);
        action->key = blob_copy(item.key);
        action->changed = base_alloc(sizeof *action->changed);
        *action->changed = (struct toystore_changed){.key = {action->key->data, action->key->size},
                                                     .op = op_to_public(item.op),
                                                     .time_us = item.time_us,
                                                     .was = op_to_public(item.was),
                                                     .kind = item.kind <= TOYSTORE_INTERNAL
                                                                 ? (enum toystore_kind)item.kind
                                                                 : TOYSTORE_TOMBSTONE,
                                                     .attributes = item.attributes};
    }
    RPC_REPLY(core, &request->origin, changed_reply, {.status = TOYSTORE_OK});
}
