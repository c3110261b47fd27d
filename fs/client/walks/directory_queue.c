/* A queue of directories; see directory_queue.h. */
#include "client/walks/directory_queue.h"

#include "vfs/versions/version_store_maintenance.h"

#include <stdio.h>
#include <stdlib.h>

enum { HELD_MAX = 16384 };

void directory_queue_init(struct directory_queue *queue)
{
    *queue = (struct directory_queue){0};
    temporary_file_init(&queue->file, NULL);
    scratch_init(&queue->scratch, SCRATCH_BUFFER_SIZE);
    queue->scratch.file = &queue->file.file;
}

void directory_queue_free(struct directory_queue *queue)
{
    for (struct vfs_node *node; fifo_pop(&queue->held, (void *)&node, sizeof(struct vfs_node *));)
        vfs_node_unref(node);
    fifo_free(&queue->held);
    scratch_array_free(&queue->scratch, &queue->paths);
    scratch_free(&queue->scratch);
    temporary_file_close(&queue->file);
}

void directory_queue_push(struct directory_queue *queue, struct vfs_node *directory)
{
    if (queue->held.count < HELD_MAX && queue->next_path == queue->paths.size) {
        *(struct vfs_node **)fifo_push(&queue->held, sizeof(struct vfs_node *)) =
            vfs_node_ref(directory);
        return;
    }
    char *path = versions_path_between(NULL, directory);
    size_t size = strlen(path) + 1;
    scratch_append(&queue->scratch, &queue->paths, &size, sizeof size);
    scratch_append(&queue->scratch, &queue->paths, path, size);
    free(path);
}

static struct vfs_node *look_up_next(struct directory_queue *queue, struct store_io *io)
{
    struct vfs_node *node = NULL;
    struct reply reply = {0};
    struct buf path = {0};
    size_t size;
    scratch_read(&queue->scratch, &queue->paths, queue->next_path, &size, sizeof size);
    const char *text = (const char *)scratch_read_buf(&queue->scratch, &queue->paths,
                                                      queue->next_path + sizeof size, size, &path)
                           .data;
    queue->next_path += sizeof size + size;
    scratch_discard(&queue->scratch, &queue->paths, queue->next_path);
    if (queue->scratch.error == 0) {
        vfs_stat(io->vfs, (struct vfs_path){.text = text}, reply_store, &reply);
        if (store_io_wait(io, &reply) == 0 && S_ISDIR(reply.attr.st_mode))
            node = vfs_node_ref(reply.node);
        else
            snprintf(queue->problem, sizeof queue->problem,
                     "a directory was moved or became unreadable during the search; try again");
    }
    reply_clear(&reply);
    buf_free(&path);
    return node;
}

struct vfs_node *directory_queue_pop(struct directory_queue *queue, struct store_io *io)
{
    struct vfs_node *node = NULL;
    if (!store_io_failed(io))
        fifo_pop(&queue->held, (void *)&node, sizeof(struct vfs_node *));
    while (node == NULL && queue->next_path < queue->paths.size && queue->scratch.error == 0 &&
           !store_io_failed(io))
        node = look_up_next(queue, io);
    if (queue->scratch.error != 0)
        scratch_explain(&queue->scratch, queue->problem, sizeof queue->problem);
    return node;
}
