/* versions_cursor: a depth-first walk over the tree of a bucket's version lists. It keeps one page
 * of names, and the paths of the directories that are still to be read. */
#include "vfs/versions/versions.h"

#include "vfs/vfs_priv.h"

#include <stdlib.h>

struct texts {
    char **items;
    size_t count, capacity;
};

struct versions_cursor {
    /* References to the bucket and to its tree of version lists, which is NULL until looked up. */
    struct vfs_node *bucket, *tree;
    struct texts directories, keys;
    char *directory; /* path of the directory that is being listed, or NULL */
    uint64_t after;
    struct vfs_call *call; /* the versions_cursor_next() call in progress */
};

static char *texts_add(struct texts *texts, const char *directory, const char *name)
{
    struct buf path = {0};
    ARRAY_RESERVE(texts->items, texts->count, texts->capacity, 16);
    buf_append(&path, directory, strlen(directory));
    buf_append(&path, "/", path.size > 0);
    buf_append(&path, name, strlen(name));
    texts->items[texts->count] = base_string(buf_slice(&path));
    buf_free(&path);
    return texts->items[texts->count++];
}

static void texts_free(struct texts *texts)
{
    while (texts->count > 0)
        free(texts->items[--texts->count]);
    free((void *)texts->items);
}

struct versions_cursor *versions_cursor_new(struct vfs_node *bucket, const char *directory)
{
    struct versions_cursor *cursor = base_alloc(sizeof *cursor);
    cursor->bucket = vfs_node_ref(bucket);
    texts_add(&cursor->directories, "", directory);
    return cursor;
}

void versions_cursor_free(struct versions_cursor *cursor)
{
    if (cursor == NULL)
        return;
    vfs_node_unref(cursor->tree);
    vfs_node_unref(cursor->bucket);
    texts_free(&cursor->directories);
    texts_free(&cursor->keys);
    free(cursor->directory);
    free(cursor);
}

static void cursor_fail(struct versions_cursor *cursor, const struct vfs_result *result)
{
    cursor->call->result.why = vfs_text(cursor->call, slice_str(result->why));
    vfs_finish(cursor->call, result->error);
}

static void cursor_step(struct versions_cursor *cursor);

static void cursor_on_page(void *arg, const struct vfs_result *page)
{
    struct versions_cursor *cursor = arg;
    if (page->error < 0 && page->error != -ENOENT) { /* -ENOENT: it has just been pruned */
        cursor_fail(cursor, page);
        return;
    }
    for (size_t i = 0; page->error == 0 && i < page->count; i++) {
        const struct vfs_entry *entry = &page->entries[i];
        if (S_ISDIR(entry->attr.st_mode))
            texts_add(&cursor->directories, cursor->directory, entry->name);
        else
            annex_list_name_decode(texts_add(&cursor->keys, cursor->directory, entry->name));
    }
    cursor->after = page->error == 0 ? page->next : 0;
    if (cursor->after == 0) {
        free(cursor->directory);
        cursor->directory = NULL;
    }
    cursor_step(cursor);
}

static void cursor_on_tree(void *arg, const struct vfs_result *found)
{
    struct versions_cursor *cursor = arg;
    cursor->tree = vfs_node_ref(found->node);
    if (found->error == 0)
        cursor_step(cursor);
    else if (found->error == -ENOENT)
        vfs_finish(cursor->call, 0);
    else
        cursor_fail(cursor, found);
}

static void cursor_step(struct versions_cursor *cursor)
{
    struct vfs_call *call = cursor->call;
    if (cursor->keys.count > 0) {
        char *key = cursor->keys.items[--cursor->keys.count];
        call->result.bytes = slice_str(vfs_text(call, slice_str(key)));
        free(key);
        vfs_finish(call, 0);
    } else if (cursor->tree == NULL) {
        versions_tree(cursor->bucket, cursor_on_tree, cursor);
    } else if (cursor->directory || cursor->directories.count > 0) {
        if (cursor->directory == NULL)
            cursor->directory = cursor->directories.items[--cursor->directories.count];
        vfs_list(call->vfs, (struct vfs_path){.at = cursor->tree, .text = cursor->directory},
                 cursor->after, VFS_LIST_NAMES, cursor_on_page, cursor);
    } else {
        vfs_finish(call, 0);
    }
}

struct cursor_call {
    struct vfs_call call;
    struct versions_cursor *cursor;
};

static void cursor_start(struct vfs_call *call)
{
    cursor_step(container_of(call, struct cursor_call, call)->cursor);
}

void versions_cursor_next(struct versions_cursor *cursor, vfs_done_fn *done, void *arg)
{
    struct cursor_call *next = base_alloc(sizeof *next);
    vfs_call_init(&next->call, NULL, cursor->bucket->vfs, (struct vfs_path){0}, done, arg);
    next->cursor = cursor;
    next->call.result.bytes = slice_str("");
    cursor->call = &next->call;
    vfs_call_start(&next->call, cursor_start);
}
