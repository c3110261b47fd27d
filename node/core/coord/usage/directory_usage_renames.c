/* directory_usage_renames: finds the directories that a walk has missed because they were
 * renamed meanwhile.
 *
 * Each rename writes the directory's location record before it deletes the old name, and a move
 * also writes one for each new ancestor that has none
 * (protocol/directory-rename.md#location-records). The logs of changed names
 * (protocol/change-notification.md#logs-of-changed-names) show which of these records have changed
 * since the count began; after a gap in the logs, all of them are examined. A directory was missed
 * if the walk has read its new parent, but not the directory. The walk continues with those, and
 * the logs are then read again. */
#include "core/coord/usage/directory_usage_totals.h"

/* Only a tree that gains renamed directories all the time needs more. */
enum { CATCH_UPS_MAX = 16 };

static struct sum_task *add_task(struct census *census, enum sum_task_kind kind, struct slice text)
{
    struct sum_place place = {.size = text.size};
    return census_add_task(census, kind, blob_copy(BYTES_OF(place)), blob_copy(text));
}

/* ---- which location records have changed ---- */

void census_add_log_task(struct census *census)
{
    add_task(census, TASK_LOG, blob_slice(census->log_position));
}

bool census_next_changes(struct census *census)
{
    if (census->phase == CENSUS_LOCATIONS && census->has_log_gap) {
        census->has_log_gap = false;
        add_task(census, TASK_LOCATIONS, slice_of(NULL, 0));
        return true;
    }
    if (census->phase == CENSUS_LOCATIONS || !census->is_log_due)
        return false;
    census->is_log_due = false;
    census_add_log_task(census);
    return true;
}

void census_take_changes(struct census *census, struct sum_task *task)
{
    struct slice files = blob_slice(task->reply);
    for (size_t at = 0; at < files.size; at += sizeof(struct sum_directory_id))
        SORTER_ADD(&census->relocated, slice_of(files.data + at, sizeof(struct sum_directory_id)),
                   slice_of(NULL, 0));
    if (task->kind == TASK_LOG) {
        /* If the first request has failed, the next one shows a gap. */
        census->has_log_gap |= task->has_more && census->phase != CENSUS_START;
        blob_unref(&census->log_position);
        census->log_position = blob_ref(task->after_name);
    }
    task->done = task->kind == TASK_LOG || !task->has_more;
}

bool census_next_relocated(struct census *census)
{
    struct sorter_record record, next;
    struct sum_directory_id id;
    if (!sorter_next(&census->relocated, &record))
        return false;
    sorter_value_take(record.key, &id, sizeof id);
    while (sorter_peek(&census->relocated, &next) && slice_equal(next.key, BYTES_OF(id)))
        sorter_pop(&census->relocated);
    add_task(census, TASK_LOCATE, BYTES_OF(id));
    return true;
}

/* ---- which of their directories were missed ---- */

void census_take_arrival(struct census *census, struct slice arrival)
{
    struct sum_arrival head;
    if (arrival.size == 0)
        return;
    struct slice rest = sorter_value_take(arrival, &head, sizeof head);
    struct hash128 parent = key_token(key_parent(slice_of(rest.data, head.key_size)));
    SORTER_ADD(&census->arrivals, BYTES_OF(parent), arrival);
}

typedef void arrival_fn(struct census *census, struct sorter *out, struct slice arrival,
                        const struct sum_place *visited);

/* Calls `each` for every record of `arrivals`, whose keys are the tokens of prefixes, with the
 * place at which the walk has first read that prefix, or NULL. Reading a sorter consumes it, so
 * this copies that of the directories. */
static void join_with_visited(struct census *census, struct sorter *arrivals, arrival_fn *each,
                              struct sorter *out)
{
    struct sorter visited = census->directories;
    struct sorter_record arrival, amount;
    struct hash128 token = {0};
    struct sum_place place = {0};
    sorter_init(&census->directories, &census->scratch);
    sorter_seal(&visited);
    sorter_seal(arrivals);
    for (;;) {
        bool has_arrival = sorter_peek(arrivals, &arrival);
        if (sorter_peek(&visited, &amount) &&
            (!has_arrival || slice_compare(amount.key, arrival.key) <= 0)) {
            if (!slice_equal(amount.key, BYTES_OF(token)))
                place = census_place_of_amount(amount.value);
            sorter_value_take(amount.key, &token, sizeof token);
            SORTER_ADD(&census->directories, amount.key, amount.value);
            sorter_pop(&visited);
        } else if (has_arrival) {
            each(census, out, arrival.value,
                 slice_equal(arrival.key, BYTES_OF(token)) ? &place : NULL);
            sorter_pop(arrivals);
        } else {
            break;
        }
    }
    sorter_clear(&visited);
    sorter_clear(arrivals);
}

static void keep_if_parent_is_read(struct census *census, struct sorter *out, struct slice arrival,
                                   const struct sum_place *parent)
{
    struct sum_arrival head;
    (void)census;
    if (parent == NULL)
        return;
    struct slice rest = sorter_value_take(arrival, &head, sizeof head);
    struct hash128 own = key_token(slice_of(rest.data + head.key_size, rest.size - head.key_size));
    SORTER_ADD(out, BYTES_OF(own), BYTES_OF(*parent), arrival);
}

static void queue_if_unread(struct census *census, struct sorter *out, struct slice value,
                            const struct sum_place *own)
{
    struct sum_place parent;
    struct sum_arrival head;
    (void)out;
    if (own != NULL)
        return;
    struct slice rest =
        sorter_value_take(sorter_value_take(value, &parent, sizeof parent), &head, sizeof head);
    census_queue_subdirectory(census, &parent, key_name(slice_of(rest.data, head.key_size)),
                              slice_of(rest.data + head.key_size, rest.size - head.key_size),
                              head.flags);
}

bool census_catch_up(struct census *census)
{
    struct sorter inside;
    sorter_clear(&census->relocated);
    if (census_sorter_is_empty(&census->arrivals) || census->catch_ups++ == CATCH_UPS_MAX)
        return false;
    sorter_init(&inside, &census->scratch);
    join_with_visited(census, &census->arrivals, keep_if_parent_is_read, &inside);
    if (!census_sorter_is_empty(&inside))
        join_with_visited(census, &inside, queue_if_unread, NULL);
    sorter_clear(&inside);
    return census_enter_level(census);
}
