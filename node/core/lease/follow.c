/* follow: who wants to be told of changes in which directory, in memory alone: who asks does so
 * again and again. Changes of one turn leave together.
 *
 * Enters from replica.c, once a change is stored, and with FOLLOW; leaves to CHANGED at the
 * followers, and there to whoever has called toystore_on_change. */
#include "core/lease/follow.h"

#include "base/map.h"
#include "core/members/members.h"
#include "core/state/state.h"
#include "rules/key.h"
#include "rules/version.h"
#include "wire/file_pieces.h"

#include <stdlib.h>

enum {
    FOLLOWS_MAX = 1 << 18, /* of all directories together */
    FOLLOW_TERM_MS = 60000,
    TIDY_MS = 5000,
    CHANGED_SIZE_MAX = 256 << 10 /* bytes for one follower in one turn; the rest it misses */
};

/* One member that follows one directory. */
struct follow {
    struct list link;   /* in follows->by_age */
    struct list beside; /* in directory->follows */
    struct directory *directory;
    struct follower *follower;
    uint64_t until_us;
};

struct directory {
    struct list follows;
    struct slice key; /* behind it */
};

/* A member, and what it is to be told next. */
struct follower {
    struct list link; /* in follows->to_tell, while there is something */
    node_id node;
    struct session session;
    size_t count; /* of its follows */
    bool missed;  /* it could not be told of something */
    struct wire_list changes;
    struct buf items;
};

struct follows {
    struct map directories; /* key -> struct directory */
    struct map followers;   /* node -> struct follower */
    struct list by_age, to_tell;
    size_t count;
    struct timer tidy, tell;
};

struct follows *follows_new(void)
{
    struct follows *follows = base_alloc(sizeof *follows);
    list_init(&follows->by_age);
    list_init(&follows->to_tell);
    return follows;
}

static void follower_free(struct follows *follows, struct follower *follower)
{
    if (list_linked(&follower->link))
        list_remove(&follower->link);
    map_remove(&follows->followers, slice_of(&follower->node, sizeof follower->node));
    buf_free(&follower->items);
    free(follower);
}

static void follow_free(struct follows *follows, struct follow *follow)
{
    struct directory *directory = follow->directory;
    list_remove(&follow->link);
    list_remove(&follow->beside);
    follows->count--;
    if (--follow->follower->count == 0)
        follower_free(follows, follow->follower);
    if (list_empty(&directory->follows)) {
        map_remove(&follows->directories, directory->key);
        free(directory);
    }
    free(follow);
}

void follows_free(struct follows *follows)
{
    LIST_EACH(link, &follows->by_age)
    follow_free(follows, container_of(link, struct follow, link));
    map_free(&follows->directories);
    map_free(&follows->followers);
    free(follows);
}

/* ---- who follows ---- */

static void tidy(struct core *core, struct timer *timer)
{
    struct follows *follows = core->follows;
    LIST_EACH(link, &follows->by_age)
    {
        struct follow *follow = container_of(link, struct follow, link);
        if (follow->until_us > core->now_us)
            break;
        follow_free(follows, follow);
    }
    if (follows->count > 0)
        timer_set_after_ms(core, timer, TIDY_MS, tidy);
}

static struct directory *directory_of(struct follows *follows, struct slice key)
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

static struct follower *follower_of(struct follows *follows, node_id node)
{
    struct slice key = slice_of(&node, sizeof node);
    struct follower *follower = map_get(&follows->followers, key);
    if (follower != NULL)
        return follower;
    follower = base_alloc(sizeof *follower);
    follower->node = node;
    follower->missed = true; /* this process may have forgotten it */
    map_put(&follows->followers, key, follower);
    return follower;
}

static struct follow *follow_of(const struct directory *directory, const struct follower *follower)
{
    LIST_EACH(link, &directory->follows)
    {
        struct follow *follow = container_of(link, struct follow, beside);
        if (follow->follower == follower)
            return follow;
    }
    return NULL;
}

static void add(struct core *core, struct slice key, node_id node, const struct session *session)
{
    struct follows *follows = core->follows;
    struct directory *directory = directory_of(follows, key);
    struct follower *follower = follower_of(follows, node);
    struct follow *follow = follow_of(directory, follower);
    follower->session = *session;
    if (follow != NULL) {
        list_remove(&follow->link);
    } else {
        follow = base_alloc(sizeof *follow);
        follow->directory = directory;
        follow->follower = follower;
        list_push_back(&directory->follows, &follow->beside);
        follower->count++;
        if (follows->count++ == 0)
            timer_set_after_ms(core, &follows->tidy, TIDY_MS, tidy);
    }
    follow->until_us = core->now_us + FOLLOW_TERM_MS * 1000;
    list_push_back(&follows->by_age, &follow->link);
}

void follow_handle(struct core *core, const struct rpc_request *request)
{
    struct follow_request follow;
    if (!follow_request_decode(request->params, &follow)) {
        rpc_fail(core, &request->origin, TOYSTORE_INVALID, "Follow");
        return;
    }
    bool own = request->origin.conn == 0;
    node_id from = own ? core->id : request->from;
    struct cursor cursor = cursor_of(follow.directories.items);
    enum toystore_status status = TOYSTORE_OK;
    for (uint32_t i = 0; i < follow.directories.count && status == TOYSTORE_OK; i++) {
        struct slice key;
        if (!wire_get_BYTES(&cursor, &key) || key.size > TOYSTORE_KEY_SIZE_MAX)
            status = TOYSTORE_INVALID;
        else if (core->follows->count >= FOLLOWS_MAX)
            status = TOYSTORE_BUSY;
        else
            add(core, key, from, own ? &core->session : &request->session);
    }
    struct follower *follower = map_get(&core->follows->followers, slice_of(&from, sizeof from));
    RPC_REPLY(core, &request->origin, follow_reply,
              {.status = status, .missed = follower == NULL || follower->missed});
    if (follower != NULL)
        follower->missed = false;
}

/* ---- telling them ---- */

static void told(struct core *core, uint64_t node, uint64_t index, const struct rpc_answer *answer)
{
    (void)index;
    struct follower *follower = map_get(&core->follows->followers, slice_of(&node, sizeof node));
    if (answer->status != TOYSTORE_OK && follower != NULL)
        follower->missed = true;
}

static void tell(struct core *core, struct timer *timer)
{
    (void)timer;
    struct list *link;
    while ((link = list_pop_front(&core->follows->to_tell)) != NULL) {
        struct follower *follower = container_of(link, struct follower, link);
        follower->changes.items = buf_slice(&follower->items);
        rpc_call(core, follower->node, METHOD_CHANGED,
                 RPC_PARAMS(changed_request, {.changes = follower->changes}), TELL_TIMEOUT_MS, told,
                 follower->node, 0);
        buf_free(&follower->items);
        follower->changes = (struct wire_list){0};
    }
}

/* Who has made the change knows of it. */
static void note(struct core *core, const struct changed_item *item)
{
    struct follows *follows = core->follows;
    const struct directory *directory = map_get(&follows->directories, key_parent(item->key));
    if (directory == NULL)
        return;
    LIST_EACH(link, &directory->follows)
    {
        struct follower *follower = container_of(link, struct follow, beside)->follower;
        if (session_compare(&follower->session, &item->op.session) == 0)
            continue;
        if (follower->items.size > CHANGED_SIZE_MAX || !members_alive(core, follower->node)) {
            follower->missed = true;
            continue;
        }
        changed_item_encode(&follower->items, item);
        if (follower->changes.count++ == 0)
            list_push_back(&follows->to_tell, &follower->link);
        timer_set(core, &follows->tell, core->now_us, tell);
    }
}

/* What is shown of the record first, or the tombstone; NULL: nothing ever stood there. */
static const struct version *shown(const struct record *record)
{
    struct visible visible;
    record_visible(record, &visible);
    return visible.count > 0      ? visible.versions[0]
           : record->has_register ? &record->reg.version
                                  : NULL;
}

/* False if a put of a file record has changed only its list of names. */
static bool file_differs(const struct toystore_attributes *a, const struct toystore_attributes *b)
{
    return a->size != b->size || a->mtime_ns != b->mtime_ns || a->atime_ns != b->atime_ns ||
           a->mode != b->mode || a->uid != b->uid || a->gid != b->gid;
}

/* Reports the change of a file record under each name that it lists. A name in doubt may be about
 * to come or go, which is reported for the name itself. It may also stay in doubt for minutes, as
 * the first name of a file does after link(2); so a change of the file is reported under it too. */
static void note_names(struct core *core, struct changed_item *item, struct slice record,
                       bool changed)
{
    struct file_pieces pieces;
    if (file_pieces_open(record, &pieces) != 0)
        return;
    bool all = changed || pieces.sure_count == 0; /* or an older version does not say which */
    for (uint32_t i = 0; i < (all ? pieces.name_count : pieces.sure_count); i++)
        if (file_name_take(&pieces.names, &item->key) == 0)
            note(core, item);
}

void follow_changed(struct core *core, struct slice key, struct slice before,
                    const struct record *now)
{
    static const struct version none = {.kind = TOYSTORE_TOMBSTONE};
    bool file = key_has_prefix(key, KEY_FILES);
    if (core->follows->count == 0 || key.size == 0 ||
        (!file && map_get(&core->follows->directories, key_parent(key)) == NULL))
        return;
    struct arena arena = {0};
    struct record record = {0};
    const struct version *is = shown(now), *was = NULL;
    if (before.size > 0 && record_decode(&arena, before, &record) == 0)
        was = shown(&record);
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
            note(core, &item);
        else if (was != &none && is->kind != TOYSTORE_TOMBSTONE) /* else its names tell */
            note_names(core, &item, was->value, file_differs(&was->attributes, &is->attributes));
    }
    arena_free(&arena);
}

/* ---- at a follower ---- */

void follow_handle_changed(struct core *core, const struct rpc_request *request)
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
