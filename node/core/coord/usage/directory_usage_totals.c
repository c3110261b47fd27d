/* directory_usage_totals: the phases of a directory usage count, and its tasks; see
 * directory_usage_totals.h. */
#include "core/coord/usage/directory_usage_totals.h"

#include <stdlib.h>

#define SORTERS_OF(census)                                                                         \
    {&(census)->level,       &(census)->next_level, &(census)->entries,                            \
     &(census)->directories, &(census)->files,      &(census)->twins,                              \
     &(census)->lines,       &(census)->relocated,  &(census)->arrivals}

/* ---- tasks ---- */

struct sum_task *census_add_task(struct census *census, enum sum_task_kind kind, struct blob *items,
                                 struct blob *text)
{
    struct sum_task *task = base_alloc(sizeof *task);
    *task = (struct sum_task){.kind = kind, .items = items, .text = text};
    list_push_back(&census->tasks, &task->link);
    return task;
}

void sum_task_free(struct sum_task *task)
{
    list_remove(&task->link);
    blob_unref(&task->items);
    blob_unref(&task->text);
    blob_unref(&task->after_name);
    blob_unref(&task->partitions);
    blob_unref(&task->reply);
    blob_unref(&task->arrival);
    free(task);
}

size_t sum_task_count(const struct sum_task *task)
{
    return task->items->size /
           (task->kind == TASK_FILES ? sizeof(struct sum_file) : sizeof(struct sum_place));
}

struct sum_file sum_task_file(const struct sum_task *task, size_t index)
{
    struct sum_file file;
    memcpy(&file, task->items->data + index * sizeof file, sizeof file);
    return file;
}

struct sum_place sum_task_place(const struct sum_task *task, size_t index, struct slice *ret_text)
{
    struct sum_place place;
    memcpy(&place, task->items->data + index * sizeof place, sizeof place);
    *ret_text = slice_of(task->text->data + place.at, place.size);
    return place;
}

/* ---- phases ---- */

/* Returns false if the reply is malformed. */
static bool take_reply(struct census *census, struct sum_task *task)
{
    if (task->kind == TASK_DIRECTORIES)
        return census_take_directories(census, task);
    if (task->kind == TASK_FILES)
        return census_take_files(census, task);
    census_take_arrival(census, blob_slice(task->arrival));
    if (task->kind == TASK_LOOKUP)
        census_take_entry(census, task);
    else if (task->kind == TASK_LOCATE)
        task->done++;
    else
        census_take_changes(census, task);
    return true;
}

/* Counts the tasks' replies, frees the finished tasks, and returns the number of the others. */
static size_t take_replies(struct census *census)
{
    size_t left = 0;
    LIST_ITEMS (struct sum_task, task, &census->tasks, link) {
        if (task->reply != NULL && !take_reply(census, task))
            census->phase = CENSUS_MALFORMED;
        blob_unref(&task->reply);
        if (task->done == sum_task_count(task))
            sum_task_free(task);
        else
            left++;
    }
    return left;
}

static bool add_task(struct census *census, size_t count)
{
    switch (census->phase) {
    case CENSUS_DIRECTORIES:
        return count < CENSUS_BATCHES && census_next_directories(census);
    case CENSUS_ENTRIES:
        return count < CENSUS_LOOKUPS && census_next_entry(census);
    case CENSUS_RELOCATED:
        return count < CENSUS_LOOKUPS && census_next_relocated(census);
    case CENSUS_FILES:
        return count < CENSUS_BATCHES && census_next_files(census);
    default:
        return census_next_changes(census);
    }
}

static enum census_phase next_phase(struct census *census)
{
    switch (census->phase) {
    case CENSUS_START:
        return CENSUS_DIRECTORIES;
    case CENSUS_DIRECTORIES:
        sorter_seal(&census->entries);
        return CENSUS_ENTRIES;
    case CENSUS_ENTRIES:
        census->is_log_due = !census_descend(census);
        return census->is_log_due ? CENSUS_LOG : CENSUS_DIRECTORIES;
    case CENSUS_LOG:
        return CENSUS_LOCATIONS;
    case CENSUS_LOCATIONS:
        sorter_seal(&census->relocated);
        return CENSUS_RELOCATED;
    case CENSUS_RELOCATED:
        if (census_catch_up(census))
            return CENSUS_DIRECTORIES;
        census_count_directories(census);
        sorter_seal(&census->files);
        return CENSUS_FILES;
    default:
        sorter_clear(&census->files);
        census_count_twins(census);
        census_encode_result(census);
        return CENSUS_COMPLETE;
    }
}

void census_advance(struct census *census)
{
    size_t count = take_replies(census);
    while (census->phase < CENSUS_COMPLETE && census->scratch.error == 0) {
        if (add_task(census, count))
            count++;
        else if (count == 0)
            census->phase = next_phase(census);
        else
            return;
    }
}

/* ---- beginning and end ---- */

size_t census_buffered_bytes(const struct census *census)
{
    const struct sorter *sorters[] = SORTERS_OF(census);
    size_t bytes = 0;
    for (size_t i = 0; i < ARRAY_COUNT(sorters); i++)
        bytes += sorters[i]->records.size;
    return bytes;
}

void census_init(struct census *census, struct slice prefix, size_t lines_wanted,
                 size_t buffer_size)
{
    *census = (struct census){.lines_wanted = min_size(lines_wanted, CENSUS_LINES_MAX),
                              .is_log_due = true};
    struct sorter *sorters[] = SORTERS_OF(census);
    list_init(&census->tasks);
    scratch_init(&census->scratch, buffer_size);
    for (size_t i = 0; i < ARRAY_COUNT(sorters); i++)
        sorter_init(sorters[i], &census->scratch);
    census_begin_walk(census, prefix);
}

void census_free(struct census *census)
{
    struct sorter *sorters[] = SORTERS_OF(census);
    LIST_EACH(link, &census->tasks)
    sum_task_free(sum_task_of(link));
    for (size_t i = 0; i < ARRAY_COUNT(sorters); i++)
        sorter_clear(sorters[i]);
    scratch_free(&census->scratch);
    blob_unref(&census->log_position);
    buf_free(&census->result);
    free(census->cached_lines);
}
