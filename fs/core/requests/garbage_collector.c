/* garbage_collector: see garbage_collector.h. A change of the signal starts a listing of the
 * garbage lists, and a listing starts a census. Each census queues the lists that it has made ready
 * for a pass (requests/garbage_list_gc.h). In memory is only what open files keep, without its
 * chunks.
 */
#include "fs/core/requests/garbage_collector.h"

#include "fs/core/chunks/reclaim.h"
#include "fs/core/open/open_file_list_scan.h"
#include "fs/core/open/garbage_collector_wakeup.h"
#include "fs/core/requests/fs.h"
#include "fs/core/requests/garbage_list_gc.h"

#include <stdlib.h>

#define MS UINT64_C(1000000)

enum {
    TICK_MS = 1000,
    LOOK_TICKS = 60,    /* between listings without a signal */
    RETRY_TICKS = 10,   /* after a failed pass */
    PASSES_AT_ONCE = 8, /* that are reading their list, or have not been at work for a tick */
    PASSES_MAX = 256,   /* with those that wait for an unreadable or busy file */
    QUEUE_ENOUGH = 64   /* no listing starts while so many lists are queued */
};

/* A garbage list in the store. */
struct stored_list {
    struct garbage_collector *collector;
    struct op_id id;
    /* when the collector first found this garbage list; all its garbage is older */
    uint64_t found_ns;
    uint64_t listing; /* number of the last listing that included this garbage list */
    /* true if the list existed when this node took over, and has not been read since */
    bool predates_work;
    uint64_t idle_tick; /* no pass over this list starts before this timer tick */
    enum { LIST_UNREAD, LIST_QUEUED, LIST_IN_PASS, LIST_KEPT } state;
    struct list link; /* in the collector's `queue` or `passes` */
    struct garbage_pass pass;
};

struct garbage_collector {
    struct store_face face;
    /* the collector's file system; it has no census, as the collector checks open files itself */
    struct fs *fs;
    struct collector_node node;
    uint64_t timer, tick;

    struct toystore_op signal;
    uint64_t look_tick; /* timer tick at which the garbage lists are next listed */
    size_t requests;    /* number of requests in flight for the signal record and the listing */
    struct list_reader reader;
    /* number of the last listing begun; the same number if it is complete, else 0 */
    uint64_t listings, complete_listing;

    struct map lists; /* struct op_id, as text -> struct stored_list */
    struct list queue, passes;
    size_t queued;
    struct census_wait census;
    enum { CENSUS_CURRENT, CENSUS_OUTDATED } census_state;
};

static struct slice id_text(char text[OP_TEXT_SIZE + 1], const struct op_id *id)
{
    op_text(text, id);
    return slice_of(text, OP_TEXT_SIZE);
}

static bool works(const struct garbage_collector *collector)
{
    const struct store_face *face = &collector->face;
    return fs_allows(collector->fs, PROTOCOL_OPEN_FILES) &&
           collector->node.is_first(collector->node.arg) &&
           (face->leftovers == NULL || !face->leftovers->is_hurried) &&
           (face->majority == NULL || face->majority(face->arg));
}

static void list_free(struct stored_list *list)
{
    char text[OP_TEXT_SIZE + 1];
    map_remove(&list->collector->lists, id_text(text, &list->id));
    list->collector->queued -= list->state == LIST_QUEUED;
    list_remove(&list->link);
    garbage_pass_free(&list->pass);
    free(list);
}

/* Frees the lists that no listing since `listing` has shown, except those in a pass. */
static void forget_lists(struct garbage_collector *collector, uint64_t listing)
{
    struct stored_list **gone = base_alloc((collector->lists.count + 1) * sizeof(void *));
    size_t count = 0;
    MAP_VALUES (struct stored_list, list, &collector->lists)
        if (list->listing < listing && list->state != LIST_IN_PASS)
            gone[count++] = list;
    while (count > 0)
        list_free(gone[--count]);
    free((void *)gone);
}

/* ---- passes ---- */

static void start_passes(struct garbage_collector *collector);

static void pass_on_done(struct garbage_pass *pass, int error)
{
    struct stored_list *list = container_of(pass, struct stored_list, pass);
    struct garbage_collector *collector = list->collector;
    list_remove(&list->link);
    list->state = error == 0 ? LIST_KEPT : LIST_UNREAD;
    list->predates_work = list->predates_work && error < 0;
    list->idle_tick = error == 0 ? 0 : collector->tick + RETRY_TICKS;
    if (error == 0 && pass->kept_count == 0)
        list_free(list);
    else /* its files may have been closed meanwhile */
        collector->census_state = CENSUS_OUTDATED;
    start_passes(collector);
}

static bool may_start_pass(const struct garbage_collector *collector)
{
    size_t count = 0, young = 0;
    LIST_ITEMS (const struct stored_list, list, &collector->passes, link) {
        count++;
        young += list->idle_tick == collector->tick;
    }
    return young < PASSES_AT_ONCE && count < PASSES_MAX && !reclaim_is_behind(collector->fs);
}

static void start_passes(struct garbage_collector *collector)
{
    while (!list_empty(&collector->queue) && works(collector) && may_start_pass(collector)) {
        struct stored_list *list = container_of(collector->queue.next, struct stored_list, link);
        list_remove(&list->link);
        collector->queued--;
        list->state = LIST_IN_PASS;
        list->idle_tick = collector->tick;
        list_push_back(&collector->passes, &list->link);
        garbage_pass_start(&list->pass);
    }
}

/* ---- the census ---- */

static bool is_all_kept(const struct garbage_pass *pass)
{
    for (size_t i = 0; i < pass->kept_count; i++)
        if (!census_keeps(pass->census, &pass->kept[i].file, pass->kept[i].versions))
            return false;
    return true;
}

static void ask_census(struct garbage_collector *collector)
{
    const struct open_census *census = collector->face.census;
    uint64_t made_ns = UINT64_MAX;
    if (census_is_awaited(&collector->census) || collector->census_state == CENSUS_CURRENT)
        return;
    MAP_VALUES (const struct stored_list, list, &collector->lists)
        if (!census_covers(census, list->found_ns))
            made_ns = min_u64(made_ns, list->found_ns);
    collector->census_state = CENSUS_CURRENT;
    census_ask(collector->face.census, &collector->census, made_ns == UINT64_MAX ? 0 : made_ns);
}

static void census_on_read(struct census_wait *wait, int error)
{
    struct garbage_collector *collector = container_of(wait, struct garbage_collector, census);
    if (error < 0) {
        collector->census_state = CENSUS_OUTDATED;
        return;
    }
    MAP_VALUES (struct stored_list, list, &collector->lists) {
        if (list->state == LIST_QUEUED || list->state == LIST_IN_PASS ||
            (list->state == LIST_KEPT && is_all_kept(&list->pass)))
            continue;
        if (!census_covers(collector->face.census, list->found_ns) ||
            list->idle_tick > collector->tick) {
            collector->census_state = CENSUS_OUTDATED;
            continue;
        }
        list->state = LIST_QUEUED;
        list_push_back(&collector->queue, &list->link);
        collector->queued++;
    }
    start_passes(collector);
}

/* ---- the open lists of sessions that have ended ---- */

struct question {
    struct garbage_collector *collector;
    struct session session;
};

static void open_list_on_deleted(void *arg, const struct toystore_result *result)
{
    struct garbage_collector *collector = arg;
    (void)result; /* the next census shows whether it is gone */
    collector->census_state = CENSUS_OUTDATED;
}

static void question_on_answer(void *arg, const struct toystore_result *result)
{
    struct question question = *(struct question *)arg;
    struct garbage_collector *collector = question.collector;
    char text[PART_KEY_SIZE_MAX];
    size_t count;
    const struct census_list *open = census_lists(collector->face.census, &count);
    free(arg);
    for (size_t i = 0; result->status == TOYSTORE_OK && i < count; i++) {
        if (session_compare(&open[i].id.session, &question.session) != 0)
            continue;
        struct toystore_request request =
            reclaim_put_of(key_part(text, KEY_OPEN_LISTS, &open[i].id, NULL), slice_of(NULL, 0));
        fs_submit(collector->fs, &request, open_list_on_deleted, collector);
    }
}

/* Storage nodes retire a session of no known member only after uninterrupted questions. */
static void ask_about_sessions(struct garbage_collector *collector)
{
    size_t count;
    const struct census_list *open = census_lists(collector->face.census, &count);
    for (size_t i = 0; i < count; i++) {
        const struct session *session = &open[i].id.session;
        if ((i > 0 && session_compare(&open[i - 1].id.session, session) == 0) ||
            collector->node.is_alive(collector->node.arg, session))
            continue;
        struct toystore_request request = {.type = TOYSTORE_ENDED,
                                           .op = op_to_public((struct op_id){.session = *session})};
        fs_submit(collector->fs, &request, question_on_answer,
                  base_copy(&(struct question){collector, *session}, sizeof(struct question)));
    }
}

/* ---- the signal and the listing ---- */

static void reader_on_list(struct list_reader *reader, struct op_id id, struct toystore_op version)
{
    struct garbage_collector *collector = container_of(reader, struct garbage_collector, reader);
    char text[OP_TEXT_SIZE + 1];
    struct stored_list *list = map_get(&collector->lists, id_text(text, &id));
    (void)version; /* a list only ever loses items */
    if (list == NULL) {
        list = base_alloc(sizeof *list);
        *list = (struct stored_list){.collector = collector,
                                     .id = id,
                                     .found_ns = fs_clock_ns(collector->fs),
                                     .predates_work = collector->complete_listing == 0};
        list->pass = (struct garbage_pass){
            .fs = collector->fs, .census = collector->face.census, .id = id, .done = pass_on_done};
        map_put(&collector->lists, id_text(text, &id), list);
    }
    list->listing = collector->listings;
}

static void reader_on_done(struct list_reader *reader, int error)
{
    struct garbage_collector *collector = container_of(reader, struct garbage_collector, reader);
    collector->requests--;
    collector->complete_listing = error == 0 ? collector->listings : 0;
    if (error < 0)
        collector->look_tick = 0;
    else
        forget_lists(collector, collector->listings);
    if (collector->lists.count > 0)
        collector->census_state = CENSUS_OUTDATED;
    ask_census(collector);
}

static void signal_on_read(void *arg, const struct toystore_result *result)
{
    struct garbage_collector *collector = arg;
    bool is_found = result->status == TOYSTORE_OK && result->version_count > 0;
    bool has_changed = is_found && !op_equal(&result->versions->op, &collector->signal);
    if (!has_changed && collector->tick < collector->look_tick) {
        collector->requests--;
        return;
    }
    if (is_found)
        collector->signal = result->versions->op;
    if (collector->tick >= collector->look_tick) { /* a census finds the lists of ended sessions */
        collector->look_tick = collector->tick + LOOK_TICKS;
        collector->census_state = CENSUS_OUTDATED;
    }
    collector->listings++;
    list_reader_start(&collector->reader);
}

static void collector_on_tick(void *arg)
{
    struct garbage_collector *collector = arg;
    collector->timer = collector->face.after(collector->face.arg, TICK_MS, collector_on_tick, arg);
    collector->tick++;
    if (!works(collector)) {
        forget_lists(collector, UINT64_MAX);
        collector->look_tick = collector->complete_listing = 0;
        return;
    }
    if (collector->requests == 0 && collector->queued < QUEUE_ENOUGH) {
        collector->requests++;
        fs_get(collector->fs, slice_str(KEY_RECLAIM_SIGNAL), 1, signal_on_read, collector);
    }
    ask_census(collector);
    ask_about_sessions(collector);
    start_passes(collector);
}

/* ---- entry points ---- */

struct garbage_collector *garbage_collector_new(const struct store_face *face,
                                                struct collector_node node)
{
    struct garbage_collector *collector = base_alloc(sizeof *collector);
    struct fs_config config = {.face = *face, .guest = true};
    config.face.census = NULL;
    config.face.leftovers = NULL; /* what fails stays in its list */
    *collector = (struct garbage_collector){.face = *face, .fs = fs_new(&config), .node = node};
    collector->reader = (struct list_reader){.face = &collector->face,
                                             .prefix = KEY_GARBAGE_LISTS,
                                             .on_list = reader_on_list,
                                             .done = reader_on_done};
    collector->census.done = census_on_read;
    list_init(&collector->queue);
    list_init(&collector->passes);
    collector->timer = face->after(face->arg, TICK_MS, collector_on_tick, collector);
    return collector;
}

void garbage_collector_free(struct garbage_collector *collector)
{
    if (collector == NULL)
        return;
    collector->face.cancel(collector->face.arg, collector->timer);
    census_cancel(&collector->census);
    fs_free(collector->fs);
    LIST_ITEMS (struct stored_list, list, &collector->passes, link)
        list_free(list);
    forget_lists(collector, UINT64_MAX);
    map_free(&collector->lists);
    free(collector);
}

bool garbage_collector_kept_bytes(const struct garbage_collector *collector, uint64_t *ret)
{
    *ret = 0;
    if (collector == NULL || collector->complete_listing == 0)
        return false;
    MAP_VALUES (const struct stored_list, list, &collector->lists) {
        if (list->predates_work)
            return false;
        for (size_t i = 0; i < list->pass.kept_count; i++)
            *ret += list->pass.kept[i].bytes;
    }
    return true;
}
