/* cluster_open_files: see cluster_open_files.h. It runs one round at a time. A round in which no
 * waiter needs a grace period starts with the listing. */
#include "fs/core/open/cluster_open_files.h"

#include "fs/core/open/open_file_list_scan.h"
#include "fs/core/open/garbage_collector_wakeup.h"
#include "fs/core/store/fs_priv.h"

#include <stdlib.h>

#define MS UINT64_C(1000000)

enum { READS_AT_ONCE = 16, RECENT_MS = CENSUS_READ_AFTER_MS + 1000 };

struct census_lists {
    struct census_list *items; /* the members' lists of open files, sorted by id */
    size_t count, capacity;
};

struct open_census {
    struct store_face face;
    struct list waiting; /* callers that wait for a later round */
    struct list served;  /* callers that the current round will answer */
    bool is_in_round;
    uint64_t timer;
    uint64_t signal_ns; /* when this round has sent its signal */
    uint64_t ripe_ns;   /* the grace period of all garbage made up to this time has passed */

    struct list_reader reader;
    uint64_t listing_ns;       /* when this round's listing began */
    struct census_lists found; /* the lists of open files that this round has found */
    size_t next, reading; /* index of the next list in `found` to read; number of gets in flight */
    int error;

    struct census_lists last;
    bool is_complete;    /* true if the last round has read all lists of open files */
    uint64_t listed_ns;  /* when the listing that produced `last` began */
    uint64_t covered_ns; /* value of `ripe_ns` when `last` was listed */
};

struct list_read {
    struct open_census *census;
    struct census_list *list;
};

static void round_begin(void *arg);

static uint64_t now_ns(const struct open_census *census)
{
    return census->face.now_ns(census->face.arg);
}

static void set_timer(struct open_census *census, uint64_t ms, void (*fire)(void *arg))
{
    if (census->timer != 0)
        census->face.cancel(census->face.arg, census->timer);
    census->timer = census->face.after(census->face.arg, (unsigned)ms, fire, census);
}

static void lists_free(struct census_lists *lists)
{
    for (size_t i = 0; i < lists->count; i++)
        free(lists->items[i].items);
    free(lists->items);
    *lists = (struct census_lists){0};
}

static int compare_lists(const void *a, const void *b)
{
    return op_id_compare(&((const struct census_list *)a)->id,
                         &((const struct census_list *)b)->id);
}

static int compare_items(const void *a, const void *b)
{
    return op_id_compare(&((const struct open_item *)a)->file,
                         &((const struct open_item *)b)->file);
}

/* ---- the end of a round ---- */

static void round_end(struct open_census *census, int error)
{
    /* A waiter that asks again joins `waiting`, and one that cancels leaves `served`. */
    for (struct list *link; (link = list_pop_front(&census->served)) != NULL;) {
        struct census_wait *wait = container_of(link, struct census_wait, link);
        wait->done(wait, error);
    }
    census->is_in_round = false;
    if (!list_empty(&census->waiting))
        set_timer(census, 0, round_begin);
}

static void serve_up_to(struct open_census *census, uint64_t made_ns)
{
    LIST_ITEMS (struct census_wait, wait, &census->waiting, link) {
        if (wait->made_ns > made_ns)
            continue;
        list_remove(&wait->link);
        list_push_back(&census->served, &wait->link);
    }
}

/* ---- reading the lists ---- */

static bool list_decode(struct census_list *list, struct slice value)
{
    struct open_list stored;
    if (!open_list_decode(value, &stored) || stored.files.count > value.size)
        return false;
    struct cursor cursor = cursor_of(stored.files.items);
    list->items = base_alloc((stored.files.count + 1) * sizeof *list->items);
    while (list->count < stored.files.count && open_item_read(&cursor, &list->items[list->count]))
        list->count++;
    qsort(list->items, list->count, sizeof *list->items, compare_items);
    return list->count == stored.files.count;
}

static void read_lists(struct open_census *census);

static void list_on_read(void *arg, const struct toystore_result *result)
{
    struct list_read read = *(struct list_read *)arg;
    bool is_found = result->status == TOYSTORE_OK && result->version_count == 1;
    free(arg);
    if (is_found && !result->sloppy && list_decode(read.list, slice_from(result->versions->value)))
        read.list->version = result->versions->op;
    else if (result->status != TOYSTORE_NOT_FOUND || result->sloppy)
        read.census->error = result->status == TOYSTORE_OK ? -EIO : error_of(result);
    read.census->reading--;
    read_lists(read.census);
}

/* Takes the entries over from the last round, if the list has not changed. */
static bool list_reuse(const struct open_census *census, struct census_list *list)
{
    const struct census_lists *last = &census->last;
    const struct census_list *known =
        last->count > 0 ? bsearch(list, last->items, last->count, sizeof *list, compare_lists)
                        : NULL;
    if (known == NULL || !op_equal(&known->version, &list->version))
        return false;
    list->items = base_copy(known->items, (known->count + 1) * sizeof *known->items);
    list->count = known->count;
    return true;
}

static void list_read(struct open_census *census, struct census_list *list)
{
    char text[PART_KEY_SIZE_MAX];
    struct toystore_request request = {
        .type = TOYSTORE_GET, .key = key_part(text, KEY_OPEN_LISTS, &list->id, NULL), .strict = 1};
    struct list_read *read = base_copy(&(struct list_read){census, list}, sizeof *read);
    list->version = (struct toystore_op){0};
    int error = census->error < 0
                    ? census->error
                    : census->face.submit(census->face.arg, &request, list_on_read, read);
    if (error < 0) {
        census->error = error;
        free(read);
    } else {
        census->reading++;
    }
}

static void read_lists(struct open_census *census)
{
    while (census->reading < READS_AT_ONCE && census->next < census->found.count) {
        struct census_list *list = &census->found.items[census->next++];
        if (!list_reuse(census, list))
            list_read(census, list);
    }
    if (census->reading > 0)
        return;
    lists_free(&census->last);
    census->last = census->found;
    census->found = (struct census_lists){0};
    census->is_complete = census->error == 0;
    census->covered_ns = census->ripe_ns;
    census->listed_ns = census->listing_ns;
    round_end(census, census->error);
}

static void reader_on_list(struct list_reader *reader, struct op_id id, struct toystore_op version)
{
    struct census_lists *found = &container_of(reader, struct open_census, reader)->found;
    ARRAY_RESERVE(found->items, found->count, found->capacity, 16);
    found->items[found->count++] = (struct census_list){.id = id, .version = version};
}

static void reader_on_done(struct list_reader *reader, int error)
{
    struct open_census *census = container_of(reader, struct open_census, reader);
    struct census_lists *found = &census->found;
    if (found->count > 0)
        qsort(found->items, found->count, sizeof *found->items, compare_lists);
    census->next = 0;
    census->error = error;
    read_lists(census);
}

static void start_listing(struct open_census *census)
{
    serve_up_to(census, census->ripe_ns);
    census->listing_ns = now_ns(census);
    census->reader = (struct list_reader){.face = &census->face,
                                          .prefix = KEY_OPEN_LISTS,
                                          .on_list = reader_on_list,
                                          .done = reader_on_done};
    list_reader_start(&census->reader);
}

/* ---- the grace period ---- */

static void pause_on_end(void *arg)
{
    struct open_census *census = arg;
    census->timer = 0;
    census->ripe_ns = census->signal_ns - CENSUS_SIGNAL_AFTER_MS * MS;
    start_listing(census);
}

static void signal_fail(struct open_census *census, int error)
{
    serve_up_to(census, census->signal_ns - CENSUS_SIGNAL_AFTER_MS * MS);
    round_end(census, error);
}

static void signal_on_put(void *arg, const struct toystore_result *result)
{
    if (result->status == TOYSTORE_OK)
        set_timer(arg, CENSUS_READ_AFTER_MS, pause_on_end);
    else
        signal_fail(arg, error_of(result));
}

/* The put is durable like an announcement, so that a slow disk delays both. */
static void put_signal(struct open_census *census)
{
    struct toystore_request request = signal_request();
    request.durable = true;
    census->signal_ns = now_ns(census);
    int error = census->face.submit(census->face.arg, &request, signal_on_put, census);
    if (error < 0)
        signal_fail(census, error);
}

/* Starts a round for the oldest garbage, or waits until that is old enough. Waiters that need no
 * grace period share that round if it is due, so that they cannot hold it up. */
static void round_begin(void *arg)
{
    struct open_census *census = arg;
    uint64_t due_ns = UINT64_MAX, now = now_ns(census);
    bool has_ripe = false;
    census->timer = 0;
    LIST_ITEMS (const struct census_wait, wait, &census->waiting, link) {
        if (wait->made_ns <= census->ripe_ns)
            has_ripe = true;
        else
            due_ns = min_u64(due_ns, wait->made_ns + CENSUS_SIGNAL_AFTER_MS * MS);
    }
    census->is_in_round = due_ns <= now || has_ripe;
    if (due_ns <= now)
        put_signal(census);
    else if (has_ripe)
        start_listing(census);
    else if (due_ns != UINT64_MAX)
        set_timer(census, (due_ns - now) / MS + 1, round_begin);
}

/* ---- entry points ---- */

struct open_census *open_census_new(const struct store_face *face)
{
    struct open_census *census = base_alloc(sizeof *census);
    census->face = *face;
    list_init(&census->waiting);
    list_init(&census->served);
    return census;
}

void open_census_free(struct open_census *census)
{
    if (census == NULL)
        return;
    if (census->timer != 0)
        census->face.cancel(census->face.arg, census->timer);
    while (list_pop_front(&census->waiting) != NULL || list_pop_front(&census->served) != NULL)
        continue;
    lists_free(&census->found);
    lists_free(&census->last);
    free(census);
}

void census_ask(struct open_census *census, struct census_wait *wait, uint64_t made_ns)
{
    assert(!census_is_awaited(wait));
    wait->made_ns = made_ns;
    list_push_back(&census->waiting, &wait->link);
    if (!census->is_in_round)
        set_timer(census, 0, round_begin);
}

bool census_covers(const struct open_census *census, uint64_t made_ns)
{
    return census->is_complete && made_ns <= census->covered_ns;
}

bool census_is_recent(const struct open_census *census)
{
    return census->is_complete && now_ns(census) - census->listed_ns < RECENT_MS * MS;
}

const struct census_list *census_lists(const struct open_census *census, size_t *ret_count)
{
    *ret_count = census->last.count;
    return census->last.items;
}

/* Returns the index of the list's first entry of `file`, or of the first one after it. */
static size_t find_file(const struct census_list *list, const struct op_id *file)
{
    size_t low = 0, high = list->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (op_id_compare(&list->items[middle].file, file) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static bool has_file_at(const struct census_list *list, size_t index, const struct op_id *file)
{
    return index < list->count && op_id_equal(&list->items[index].file, file);
}

bool census_list_keeps(const struct census_list *list, const struct op_id *file,
                       struct replaced_versions replaced)
{
    for (size_t i = find_file(list, file); has_file_at(list, i, file); i++)
        if (open_item_keeps(list->items[i].version, replaced))
            return true;
    return false;
}

bool census_has_other_version(const struct open_census *census, const struct op_id *file,
                              uint32_t version)
{
    for (size_t i = 0; i < census->last.count; i++) {
        const struct census_list *list = &census->last.items[i];
        for (size_t j = find_file(list, file); has_file_at(list, j, file); j++)
            if (list->items[j].version != version && list->items[j].version != OPEN_EVERY_VERSION)
                return true;
    }
    return false;
}

bool census_keeps(const struct open_census *census, const struct op_id *file,
                  struct replaced_versions replaced)
{
    for (size_t i = 0; i < census->last.count; i++)
        if (census_list_keeps(&census->last.items[i], file, replaced))
            return true;
    return false;
}
