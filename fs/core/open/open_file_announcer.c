/* open_file_announcer: see open_file_announcer.h. One timer drives it while any file is open or any
 * list is outdated. Opening and closing a file send nothing themselves. */
#include "fs/core/open/open_file_announcer.h"

#include "fs/core/open/garbage_collector_wakeup.h"

#include "wire/messages.h"

#include <stdlib.h>

#define MS UINT64_C(1000000)

enum {
    PARKED_LISTS_STAY_MS = 5000, /* longer than a listing, which could miss both sets */
    REWRITE_TICKS = 120
};

/* How a list differs from its record. A bit stays clear while a put that covers it is in flight. */
enum { HAS_GAINED = 1, HAS_LOST = 2 };

struct own_list {
    struct announcer *announcer;
    size_t number;
    struct list entries;
    size_t count;
    /* HAS_GAINED and HAS_LOST bits: changes of the list not sent yet, and being put */
    unsigned unsent, in_flight;
};

/* The lists that a handover has stored under its placeholder session. */
struct parked_lists {
    enum { PARKED_NONE, PARKED_IN_USE, PARKED_SUPERSEDED } state;
    struct toystore_op placeholder;
    size_t count;
    uint64_t needed_ns; /* when the lists that supersede them were last incomplete */
};

struct announcer {
    struct store_face face;
    struct heap due;
    struct own_list **lists;
    size_t list_count, list_capacity;
    size_t first_with_room; /* index of the first list of open files that may have a free slot */
    size_t next_shrunk;     /* round-robin position among the lists that have only lost entries */
    struct toystore_op owner;
    struct parked_lists parked;
    bool must_signal;
    uint64_t timer, ticks;
};

static void announcer_on_tick(void *arg);

static uint64_t now_ns(const struct announcer *announcer)
{
    return announcer->face.now_ns(announcer->face.arg);
}

static struct toystore_op own_session(const struct announcer *announcer)
{
    struct toystore_op session = announcer->face.op_new(announcer->face.arg);
    session.sequence = 0;
    return session;
}

static void keep_ticking(struct announcer *announcer)
{
    if (announcer->timer == 0)
        announcer->timer = announcer->face.after(announcer->face.arg, ANNOUNCE_TICK_MS,
                                                 announcer_on_tick, announcer);
}

/* ---- entries ---- */

static struct own_list *list_with_room(struct announcer *announcer)
{
    size_t *at = &announcer->first_with_room;
    while (*at < announcer->list_count && announcer->lists[*at]->count == OPEN_LIST_MAX)
        ++*at;
    if (*at == announcer->list_count) {
        struct own_list *list = base_alloc(sizeof *list);
        *list = (struct own_list){.announcer = announcer, .number = *at};
        list_init(&list->entries);
        ARRAY_RESERVE(announcer->lists, announcer->list_count, announcer->list_capacity, 4);
        announcer->lists[announcer->list_count++] = list;
    }
    return announcer->lists[*at];
}

static void set_entry(struct announcement *announcement, uint32_t version)
{
    if (announcement->list == NULL) {
        announcement->list = list_with_room(announcement->announcer);
        announcement->list->count++;
        announcement->list->unsent |= HAS_GAINED;
        list_push_back(&announcement->list->entries, &announcement->link);
    } else if (announcement->listed_version != version) {
        announcement->list->unsent |=
            (version != OPEN_NO_VERSION ? HAS_GAINED : 0U) |
            (announcement->listed_version != OPEN_NO_VERSION ? HAS_LOST : 0U);
    }
    announcement->listed_version = version;
}

/* Updates the entries that are due by `until_ns`. A version that is still new is left out, so a
 * file that keeps changing does not keep changing its list. */
static void update_entries(struct announcer *announcer, uint64_t until_ns)
{
    for (struct heap_node *first;
         (first = heap_first(&announcer->due)) != NULL && first->at <= until_ns;) {
        struct announcement *announcement = container_of(first, struct announcement, due);
        uint64_t stable_ns = announcement->version_ns + ANNOUNCE_AFTER_MS * MS;
        set_entry(announcement, stable_ns <= until_ns ? announcement->version : OPEN_NO_VERSION);
        if (stable_ns <= until_ns)
            heap_remove(&announcer->due, first);
        else
            heap_set(&announcer->due, first, stable_ns);
    }
}

void announce(struct announcer *announcer, struct announcement *announcement,
              const struct toystore_op *file, uint32_t version)
{
    if (announcement->announcer == NULL || !op_equal(&announcement->file, file)) {
        announcement_end(announcement);
        *announcement = (struct announcement){
            .announcer = announcer, .file = *file, .session = own_session(announcer)};
    } else if (announcement->version == version) {
        return;
    }
    announcement->version = version;
    announcement->version_ns = now_ns(announcer);
    if (announcement->due.slot == 0)
        heap_set(&announcer->due, &announcement->due,
                 announcement->version_ns + ANNOUNCE_AFTER_MS * MS);
    keep_ticking(announcer);
}

void announcement_end(struct announcement *announcement)
{
    struct announcer *announcer = announcement->announcer;
    struct own_list *list = announcement->list;
    if (announcer != NULL)
        heap_remove(&announcer->due, &announcement->due);
    if (announcer != NULL && list != NULL) {
        list_remove(&announcement->link);
        list->count--;
        list->unsent |= HAS_LOST;
        announcer->first_with_room = min_size(announcer->first_with_room, list->number);
    }
    *announcement = (struct announcement){0};
}

/* ---- puts ---- */

static struct toystore_bytes list_key(char text[PART_KEY_SIZE_MAX], struct toystore_op owner,
                                      size_t number)
{
    struct op_id id = {.session = op_from_public(owner).session, .sequence = number};
    return key_part(text, KEY_OPEN_LISTS, &id, NULL);
}

static void list_put(struct own_list *list);

/* Entries that have waited behind a slow put follow it at once. The end of an outage answers the
 * signal of a census together with that put, and the next outage may begin before the next tick. */
static void list_on_put(void *arg, const struct toystore_result *result)
{
    struct own_list *list = arg;
    if (result->status != TOYSTORE_OK)
        list->unsent |= list->in_flight;
    else if (list->in_flight & HAS_LOST)
        list->announcer->must_signal = true;
    list->in_flight = 0;
    if (result->status == TOYSTORE_OK && (list->unsent & HAS_GAINED))
        list_put(list);
}

static void list_encode(const struct own_list *list, struct buf *out)
{
    struct buf items = {0};
    LIST_ITEMS (const struct announcement, entry, &list->entries, link)
        open_item_encode(&items, &(struct open_item){.file = op_from_public(entry->file),
                                                     .version = entry->listed_version});
    open_list_encode(out, &(struct open_list){.files = {(uint32_t)list->count, buf_slice(&items)}});
    buf_free(&items);
}

static void list_put(struct own_list *list)
{
    const struct announcer *announcer = list->announcer;
    char text[PART_KEY_SIZE_MAX];
    struct buf value = {0};
    if (list->count > 0)
        list_encode(list, &value);
    struct toystore_request request =
        reclaim_put_of(list_key(text, announcer->owner, list->number), buf_slice(&value));
    /* Once a session is retired, none of its lists may reappear. */
    request.op =
        announcer->parked.state == PARKED_IN_USE ? own_session(announcer) : announcer->owner;
    if (announcer->face.submit(announcer->face.arg, &request, list_on_put, list) == 0) {
        list->in_flight = list->unsent;
        list->unsent = 0;
    }
    buf_free(&value);
}

static void put_lists(struct announcer *announcer)
{
    size_t count = announcer->list_count, first = announcer->next_shrunk;
    bool has_put_shrunk = false;
    for (size_t i = 0; i < count; i++) {
        struct own_list *list = announcer->lists[(first + i) % count];
        if (list->unsent == 0 || list->in_flight != 0 ||
            (list->unsent == HAS_LOST && has_put_shrunk))
            continue;
        if (list->unsent == HAS_LOST) {
            has_put_shrunk = true;
            announcer->next_shrunk = list->number + 1;
        }
        list_put(list);
    }
}

/* Returns true if some list has one of the HAS_ bits `which` unsent or in flight. */
static bool any_list(const struct announcer *announcer, unsigned which)
{
    for (size_t i = 0; i < announcer->list_count; i++)
        if ((announcer->lists[i]->unsent | announcer->lists[i]->in_flight) & which)
            return true;
    return false;
}

static void set_owner(struct announcer *announcer, struct toystore_op owner)
{
    if (session_equal(&announcer->owner, &owner))
        return;
    announcer->owner = owner;
    for (size_t i = 0; i < announcer->list_count; i++)
        announcer->lists[i]->unsent |= HAS_GAINED;
}

static void signal_on_put(void *arg, const struct toystore_result *result)
{
    (void)arg;
    (void)result; /* the collector also looks without a signal */
}

static void put_signal(struct announcer *announcer)
{
    struct toystore_request request = signal_request();
    announcer->must_signal = false;
    announcer->face.submit(announcer->face.arg, &request, signal_on_put, NULL);
}

static void list_on_parked_deleted(void *arg, const struct toystore_result *result)
{
    struct announcer *announcer = arg;
    (void)result; /* the collector has the placeholder retired if a list stays */
    announcer->must_signal = true;
    keep_ticking(announcer);
}

static void delete_parked_lists(struct announcer *announcer)
{
    struct parked_lists *parked = &announcer->parked;
    char text[PART_KEY_SIZE_MAX];
    if (any_list(announcer, HAS_GAINED))
        parked->needed_ns = now_ns(announcer);
    if (now_ns(announcer) - parked->needed_ns < PARKED_LISTS_STAY_MS * MS)
        return;
    for (size_t i = 0; i < parked->count; i++) {
        struct toystore_request request =
            reclaim_put_of(list_key(text, parked->placeholder, i), slice_of(NULL, 0));
        announcer->face.submit(announcer->face.arg, &request, list_on_parked_deleted, announcer);
    }
    *parked = (struct parked_lists){0};
}

/* ---- the tick ---- */

static bool is_allowed(const struct announcer *announcer)
{
    return announcer->face.protocol(announcer->face.arg) >= PROTOCOL_OPEN_FILES;
}

/* With open files it goes on ticking, in order to notice a new session. */
static bool is_idle(const struct announcer *announcer)
{
    for (size_t i = 0; i < announcer->list_count; i++)
        if (announcer->lists[i]->count > 0)
            return false;
    return announcer->due.count == 0 && !any_list(announcer, HAS_GAINED | HAS_LOST) &&
           !announcer->must_signal && announcer->parked.state != PARKED_SUPERSEDED;
}

static void step(struct announcer *announcer, uint64_t until_ns)
{
    bool is_parked = announcer->parked.state == PARKED_IN_USE;
    if (is_allowed(announcer)) {
        set_owner(announcer, is_parked ? announcer->parked.placeholder : own_session(announcer));
        update_entries(announcer, until_ns);
        put_lists(announcer);
    }
    if (announcer->must_signal)
        put_signal(announcer);
    if (announcer->parked.state == PARKED_SUPERSEDED)
        delete_parked_lists(announcer);
    if (!is_idle(announcer))
        keep_ticking(announcer);
}

/* Lists are rewritten in turn, because replicas that were restored may have an outdated one. */
static void announcer_on_tick(void *arg)
{
    struct announcer *announcer = arg;
    announcer->timer = 0;
    if (++announcer->ticks % REWRITE_TICKS == 0 && announcer->list_count > 0)
        announcer->lists[announcer->ticks / REWRITE_TICKS % announcer->list_count]->unsent |=
            HAS_GAINED;
    step(announcer, now_ns(announcer));
}

struct announcer *announcer_new(const struct store_face *face)
{
    struct announcer *announcer = base_alloc(sizeof *announcer);
    announcer->face = *face;
    return announcer;
}

void announcer_free(struct announcer *announcer)
{
    if (announcer == NULL)
        return;
    if (announcer->timer != 0)
        announcer->face.cancel(announcer->face.arg, announcer->timer);
    for (struct heap_node *first; (first = heap_first(&announcer->due)) != NULL;)
        announcement_end(container_of(first, struct announcement, due));
    for (size_t i = 0; i < announcer->list_count; i++) {
        LIST_ITEMS (struct announcement, entry, &announcer->lists[i]->entries, link)
            announcement_end(entry);
        free(announcer->lists[i]);
    }
    heap_free(&announcer->due);
    free((void *)announcer->lists);
    free(announcer);
}

/* ---- a handover ---- */

void announcer_park(struct announcer *announcer, struct toystore_op placeholder)
{
    if (announcer == NULL || !is_allowed(announcer))
        return;
    announcer->parked = (struct parked_lists){.state = PARKED_IN_USE, .placeholder = placeholder};
    step(announcer, UINT64_MAX);
    announcer->parked.count = announcer->list_count;
}

bool announcer_is_parking(const struct announcer *announcer)
{
    return announcer != NULL && announcer->parked.state == PARKED_IN_USE &&
           any_list(announcer, HAS_GAINED);
}

void announcer_state(struct state_io *io, struct announcer *announcer)
{
    enum { LISTS_MAX = 1 << 20 };
    struct parked_lists none = {0}, *parked = announcer != NULL ? &announcer->parked : &none;
    struct state_group group = state_begin(io);
    state_op(io, &parked->placeholder);
    STATE_FIELD(io, parked->count);
    state_require(io, parked->count <= LISTS_MAX);
    state_end(io, group);
}

void announcer_resume(struct announcer *announcer)
{
    if (announcer == NULL || session_none(&announcer->parked.placeholder))
        return;
    announcer->parked.state = PARKED_SUPERSEDED;
    announcer->parked.needed_ns = now_ns(announcer);
    step(announcer, UINT64_MAX);
}
