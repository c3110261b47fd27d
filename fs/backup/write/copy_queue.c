/* The read-ahead of a backup; see copy_queue.h. */
#include "backup/write/copy_queue.h"

#include "vfs/vfs_snapshot_exclusion.h"

#include <stdlib.h>

struct open_directory {
    struct vfs_node *node;
    int error; /* negative errno of the lookup, if `node` is NULL */
};

static void close_directories(struct copy_queue *queue, size_t depth)
{
    while (queue->depth > depth)
        vfs_node_unref(queue->directories[--queue->depth].node);
}

static void push_directory(struct copy_queue *queue, struct vfs_node *node, int error)
{
    ARRAY_RESERVE(queue->directories, queue->depth, queue->capacity, 8);
    queue->directories[queue->depth++] = (struct open_directory){vfs_node_ref(node), error};
}

void copy_entry_look_up(struct copy_entry *entry)
{
    struct vfs_path path = {.at = entry->parent, .text = path_last_name(entry->path)};
    reply_clear(&entry->found);
    vfs_stat(vfs_of(path.at), path, reply_store, &entry->found);
}

/* Queues the changed entry at the cursor, and starts its lookup. Its ancestors count as changed
 * too, so they are already in queue->directories. */
static void start_entry(struct copy_queue *queue)
{
    const struct row_cursor *at = &queue->cursor;
    struct open_directory parent = {0};
    close_directories(queue, at->depth - 1);
    assert(queue->depth == at->depth - 1);
    if (queue->depth > 0)
        parent = queue->directories[queue->depth - 1];
    if (parent.error < 0 && parent.error != -ENOENT) {
        push_directory(queue, NULL, parent.error);
        return;
    }
    struct copy_entry *entry = &queue->entries[queue->started++ % COPY_QUEUE_SIZE];
    *entry = (struct copy_entry){.path = base_string(slice_str(at->path)),
                                 .row = *at->row,
                                 .position = at->position,
                                 .parent = vfs_node_ref(parent.node)};
    if (parent.error < 0)
        reply_store(&entry->found, &(struct vfs_result){.error = -ENOENT, .why = strerror(ENOENT)});
    else if (entry->row.is_directory)
        tree_scan_open(queue->scan, &entry->row, &entry->found);
    else
        copy_entry_look_up(entry);
    if (entry->row.is_directory)
        push_directory(queue, entry->found.node, entry->found.error);
}

static void release_entries(struct copy_queue *queue, uint64_t end)
{
    for (; queue->released < end; queue->released++) {
        struct copy_entry *entry = &queue->entries[queue->released % COPY_QUEUE_SIZE];
        store_io_run(queue->scan->io, &entry->found.done);
        reply_clear(&entry->found);
        vfs_node_unref(entry->parent);
        free(entry->path);
    }
}

struct copy_entry *copy_queue_next(struct copy_queue *queue)
{
    release_entries(queue, queue->taken);
    while (queue->started < queue->taken + COPY_QUEUE_SIZE && !store_io_failed(queue->scan->io) &&
           row_cursor_next(&queue->cursor)) {
        queue->vanished += queue->cursor.row->mark == ROW_VANISHED;
        if (queue->cursor.row->mark == ROW_CHANGED)
            start_entry(queue);
    }
    return queue->taken < queue->started ? &queue->entries[queue->taken++ % COPY_QUEUE_SIZE] : NULL;
}

void copy_queue_end(struct copy_queue *queue)
{
    release_entries(queue, queue->started);
    close_directories(queue, 0);
    free(queue->directories);
    row_cursor_end(&queue->cursor);
}
